package e2e

import (
	"fmt"
	"slices"
	"testing"

	"muster/deploy/testbed/hosts"
)

// InternetGateway is the test's own address on the bridge that simulates the internet. All sites use it as their
// default gateway, so that the test can capture any packet that leaks from a site.
const InternetGateway = "198.18.0.254"

// CreateInternet creates the bridge that connects all routers and public hosts, in the test's network namespace.
func CreateInternet(t *testing.T) {
	t.Helper()
	if err := hosts.Bridge("wan", ""); err != nil {
		t.Fatal(err)
	}
}

// NewRouter creates a NAT router with the given public address.
func NewRouter(t *testing.T, dir, name, address string) *hosts.Host {
	t.Helper()
	h, err := hosts.Router(dir, name, address, "wan")
	return AdoptHost(t, h, err)
}

// AdoptHost takes the results of a constructor of package hosts, and releases the host when the test ends.
func AdoptHost(t *testing.T, h *hosts.Host, err error) *hosts.Host {
	t.Helper()
	NoError(t, err)
	t.Cleanup(func() { NoError(t, h.Release()) })
	return h
}

// NewMachines creates the simulated internet, and machines on it whose addresses are numbered from 198.18.0.1.
func NewMachines(t *testing.T, names ...string) (all []*Machine) {
	t.Helper()
	dir := t.TempDir()
	CreateInternet(t)
	for i, name := range names {
		all = append(all, NewMachine(t, dir, name, fmt.Sprintf("198.18.0.%d", i+1)))
	}
	return all
}

// StartMachines creates a secured cluster of new machines. args are extra daemon arguments.
func StartMachines(t *testing.T, args []string, names ...string) []*Machine {
	t.Helper()
	all := NewMachines(t, names...)
	FormCluster(t, all, args...)
	return all
}

// StartUnsecuredMachines is like StartMachines, for tests of clusters that are not secured.
func StartUnsecuredMachines(t *testing.T, args []string, names ...string) []*Machine {
	t.Helper()
	all := NewMachines(t, names...)
	_, err := all[0].Node.Init(t.Context(), false)
	NoError(t, err)
	joinAll(all, args)
	return all
}

// FormCluster creates a secured cluster on the first machine and joins the others to it.
func FormCluster(t *testing.T, all []*Machine, args ...string) {
	t.Helper()
	all[0].InitCluster()
	joinAll(all, args)
}

func joinAll(all []*Machine, args []string) {
	for i, m := range all {
		if i > 0 {
			m.Join(all[0])
		}
		m.Start(slices.Concat(args, m.Args)...)
	}
}

// AwaitLeader waits until all machines agree on a leader and all agents are registered with it.
func AwaitLeader(t *testing.T, all []*Machine) (leader *Machine) {
	t.Helper()
	Await(t, "the machines to settle", func() bool {
		for _, m := range all {
			members, err := m.Node.Members(t.Context())
			at := slices.IndexFunc(all, func(m *Machine) bool { return m.Name == members.LeaderName() })
			if err != nil || at < 0 || leader != nil && leader != all[at] {
				leader = nil
				return false
			}
			leader = all[at]
		}
		n, err := leader.Node.Metric(t.Context(), "master/slaves_active")
		return err == nil && int(n) == len(all)
	})
	return leader
}

// AllBut returns the machines other than one.
func AllBut(all []*Machine, one *Machine) []*Machine {
	return slices.DeleteFunc(slices.Clone(all), func(m *Machine) bool { return m == one })
}
