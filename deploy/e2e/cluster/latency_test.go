package cluster

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
	"muster/offers/mesos"
)

// farMachines creates machines with the given round-trip times between them and 1% packet loss.
func farMachines(t *testing.T, trip func(i, j int) time.Duration, names ...string) []*e2e.Machine {
	t.Helper()
	return machinesOver(t, hosts.NewWAN(0, 0.01), trip, names...)
}

func machinesOver(t *testing.T, distance *hosts.WAN, trip func(i, j int) time.Duration, names ...string) (all []*e2e.Machine) {
	t.Helper()
	dir := t.TempDir()
	t.Cleanup(func() {
		if err := distance.Close(); err != nil {
			t.Error(err)
		}
	})
	for i, name := range names {
		m := e2e.NewUnpluggedMachine(t, dir, name, fmt.Sprintf("198.18.0.%d", i+1))
		for j, other := range all {
			distance.SetDelay(netip.MustParseAddr(m.Address), netip.MustParseAddr(other.Address), trip(j, i)/2)
		}
		if err := distance.Connect(m.Host, m.Address+"/24"); err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
	e2e.FormCluster(t, all)
	e2e.Await(t, "three voters", func() bool { return len(all[0].Members().Voters()) == 3 })
	return all
}

func TestLeaderIsStableWithHighLatency_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	trips := []time.Duration{50 * time.Millisecond, 200 * time.Millisecond, 400 * time.Millisecond}
	all := farMachines(t, func(i, j int) time.Duration { return trips[i+j-1] }, "koeln", "lagos", "perth")
	lastingTerm(t, all[0], 40*time.Second)
	dies := e2e.AwaitLeader(t, all)
	rest := e2e.AllBut(all, dies)
	f := e2e.Subscribe(t, rest[0].Node, client.Protobuf, nil)
	before := f.Launch(rest[1].Name, "before", 1, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, before...)
	dies.Node.Kill()
	f.AwaitOffered(dies.Name, false)
	e2e.AwaitLeader(t, rest)
	f.AwaitState(mesos.TaskState_TASK_FINISHED, f.Launch(rest[1].Name, "after", 1, "true")...)
	f.AwaitState(mesos.TaskState_TASK_RUNNING, before...)
}

// Large operations succeed over high-latency links, even if they need many round trips or exceed the timeout for small
// requests.
func TestOperationsSucceedWithHighLatency_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := farMachines(t, func(int, int) time.Duration { return 400 * time.Millisecond }, "koeln", "lagos", "perth")
	lastingTerm(t, all[0], 10*time.Second)
	leader := e2e.AwaitLeader(t, all)
	nodes, err := e2e.AllBut(all, leader)[0].Node.Client(client.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	large := client.Variable{Name: "large", Version: "1", Value: make([]byte, 900<<10)}
	e2e.AwaitFor(t, 4*e2e.Timeout, "a large entry to be committed through a follower", func() bool {
		return nodes.StoreVariable(t.Context(), "/far", large, "") == nil
	})

	var token struct{ Token string }
	e2e.Await(t, "a token to be created", func() bool {
		out, err := leader.TryAsRoot("token", "create", "-o", "json")
		return err == nil && json.Unmarshal(out, &token) == nil
	})
	moved := e2e.AllBut(all, leader)[0]
	moved.Node.Kill()
	e2e.Await(t, "a member to find the others through this node", func() bool {
		_, err := moved.TryAsRoot("join", token.Token)
		return err == nil
	})
}

// In a cluster that spans two sites, a node at the leader's site becomes a voter in place of a voter at the remote
// site.
func TestVotersNearEachOtherArePreferred_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	names := []string{"koeln-1", "koeln-2", "lagos-1", "lagos-2", "koeln-3"}
	site := func(name string) string { return strings.TrimRight(name, "-123") }
	all := farMachines(t, func(i, j int) time.Duration {
		if site(names[i]) == site(names[j]) {
			return 0
		}
		return 100 * time.Millisecond
	}, names...)
	e2e.AwaitFor(t, 6*e2e.Timeout, "all nodes other than the leader to become voters", func() bool {
		m, err := all[0].Node.Members(t.Context())
		return err == nil && m.LeaderName() != "" && !slices.ContainsFunc(m.Nodes, func(n testbed.Member) bool {
			return site(n.Name) == site(m.LeaderName()) && n.Role != "leader" && n.Role != "voter"
		})
	})
}

// On 0.5 Mbit/s links, large transfers complete through any node and do not block other traffic.
func TestLargeTransfersShareSlowLink_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	lines := hosts.NewWAN(0, 0.01)
	all := machinesOver(t, lines, func(int, int) time.Duration { return 200 * time.Millisecond }, "koeln", "lagos", "perth")
	term := lastingTerm(t, all[0], 10*time.Second)
	follower := e2e.AllBut(all, e2e.AwaitLeader(t, all))[0]
	lines.LimitRate(64 << 10)
	nodes, err := follower.Node.Client(client.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()

	large := client.Variable{Name: "large", Version: "1", Value: make([]byte, 900<<10)}
	_, _ = rand.Read(large.Value) // rand.Read never fails
	key, saved := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "saved")
	e2e.CLI(t, "cluster", "snapshot", "key", key)
	done := make(chan error, 1)
	go func() {
		err := nodes.StoreVariable(t.Context(), "/far", large, "")
		if err == nil {
			_, err = follower.TryAsRoot("cluster", "snapshot", "save", saved, "--key", key)
		}
		done <- err
	}()
	for len(done) == 0 {
		if _, err := nodes.Variables(t.Context(), "/small"); err != nil {
			t.Fatalf("a concurrent small read failed: %v", err)
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(saved); err != nil || info.Size() < int64(len(large.Value)) {
		t.Errorf("the snapshot is too small to contain the variable: %v, %v", info, err)
	}
	if now := follower.Members().Term; now != term {
		t.Errorf("the Raft term changed from %d to %d, want no election", term, now)
	}
}

// lastingTerm waits for a Raft term that lasts for the given duration, and returns it. The first terms can be short,
// because the voters have not measured their latency yet.
func lastingTerm(t *testing.T, asked *e2e.Machine, long time.Duration) (term uint64) {
	t.Helper()
	since := time.Now()
	e2e.AwaitFor(t, 3*e2e.Timeout, "a term that lasts for "+long.String(), func() bool {
		m, err := asked.Node.Members(t.Context())
		if err != nil || m.Term != term {
			term, since = m.Term, time.Now()
		}
		return time.Since(since) > long
	})
	return term
}
