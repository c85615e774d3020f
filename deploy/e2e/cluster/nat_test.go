package cluster

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// resourcesOf returns the flag that gives b-1 the only agent that is large enough for runAcrossSites.
func resourcesOf(m *e2e.Machine) string {
	if m.Name == "b-1" {
		return "--resources=cpus:4;mem:512;disk:512"
	}
	return "--resources=cpus:1;mem:512;disk:512"
}

// formWithoutMDNS creates a cluster on the first machine and joins the others to it.
func formWithoutMDNS(all []*e2e.Machine, args ...string) {
	all[0].InitCluster()
	for i, m := range all {
		if i > 0 {
			m.Join(all[0], "--no-mdns")
		}
		m.Start(append([]string{"--no-mdns", resourcesOf(m)}, args...)...)
	}
}

// public creates a cluster of machines that are directly attached to the simulated internet.
func public(t *testing.T, args []string, names ...string) (all []*e2e.Machine, addresses []netip.Addr) {
	t.Helper()
	all = e2e.NewMachines(t, names...)
	for _, m := range all {
		addresses = append(addresses, netip.MustParseAddr(m.Address))
	}
	formWithoutMDNS(all, args...)
	awaitMembers(t, all, slices.Sorted(slices.Values(names))...)
	return all, addresses
}

// Two sites use the same private addresses, behind NATs that block incoming connections.
func TestSitesBehindNATAreOneCluster(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	public := []*e2e.Machine{e2e.NewUnpluggedMachine(t, dir, "public1", ""), e2e.NewUnpluggedMachine(t, dir, "public2", "")}
	for i, h := range public {
		h.Plug("eth0", fmt.Sprintf("198.18.0.%d/24", i+1), "", nil, "wan")
	}
	site := func(name, address string, n int) (hosts []*e2e.Machine) {
		r := e2e.NewRouter(t, dir, name, address)
		for i := range n {
			h := e2e.NewUnpluggedMachine(t, dir, fmt.Sprintf("%s-%d", name, i+1), "")
			h.Plug("eth0", fmt.Sprintf("192.168.1.%d/24", i+2), "192.168.1.1", r, "lan")
			hosts = append(hosts, h)
		}
		return hosts
	}
	a, b := site("a", "198.18.0.11/24", 2), site("b", "198.18.0.12/24", 1)
	all := slices.Concat(a, b, public)

	first := public[0]
	formWithoutMDNS(slices.Concat(public, a, b))
	awaitMembers(t, all, "a-1", "a-2", "b-1", "public1", "public2")
	runAcrossSites(t, a[0])

	e2e.Await(t, "a quorum that tolerates one failure", func() bool { return len(first.Members().Voters()) == 3 })
	first.Node.Kill()
	rest := slices.DeleteFunc(all, func(h *e2e.Machine) bool { return h == first })
	awaitMembers(t, rest, "a-1", "a-2", "b-1", "public2")
	runAcrossSites(t, a[1])
}

// Two sites with port-preserving NATs connect directly by hole punching. A site behind a symmetric NAT keeps using the
// relay.
func TestSitesBehindNATPunchThrough_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	public := e2e.NewUnpluggedMachine(t, dir, "public", "")
	public.Plug("eth0", "198.18.0.1/24", "", nil, "wan")
	all := []*e2e.Machine{public}
	for i, name := range []string{"a", "b", "c"} {
		address := fmt.Sprintf("198.18.0.%d/24", i+11)
		r := e2e.NewRouter
		if name == "c" {
			r = func(t *testing.T, dir, name, address string) *hosts.Host {
				h, err := hosts.SymmetricRouter(dir, name, address, "wan")
				return e2e.AdoptHost(t, h, err)
			}
		}
		h := e2e.NewUnpluggedMachine(t, dir, name+"-1", "")
		h.Plug("eth0", "192.168.1.2/24", "192.168.1.1", r(t, dir, name, address), "lan")
		all = append(all, h)
	}
	formWithoutMDNS(all)
	awaitMembers(t, all, "a-1", "b-1", "c-1", "public")
	e2e.Await(t, "a direct connection", func() bool { return connectionTo(all[1], "b-1") == "direct" && connectionTo(all[2], "a-1") == "direct" })
	for _, h := range all[1:3] {
		if via := connectionTo(h, "c-1"); via != "relay" {
			t.Errorf("%s is connected to c-1 via %q, want relay", h.Name, via)
		}
	}
	awaitMembers(t, all, "a-1", "b-1", "c-1", "public")
}

// When the leader's site is partitioned from another site, the two sites connect through a third site that can reach
// both.
func TestPartitionedSitesConnectThroughRelay_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all, addresses := public(t, nil, "a-1", "b-1", "c-1")
	all[0].PartitionFrom(addresses[1])
	e2e.Await(t, "a relayed connection", func() bool { return connectionTo(all[0], "b-1") == "relay" })
	awaitMembers(t, all, "a-1", "b-1", "c-1")
	runAcrossSites(t, all[0])
}

// A leader that can reach only a few nodes hands leadership to another voter. The test configures all nodes as publicly
// reachable, so that they use no relays.
func TestPoorlyConnectedLeaderTransfersLeadership_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all, addresses := public(t, []string{"--reachability", "public", "--heartbeat", "300ms"}, "a-1", "a-2", "b-1", "b-2", "b-3")
	// leader returns the index of the leader in all, or -1.
	leader := func(m testbed.Members) int {
		return slices.IndexFunc(all, func(h *e2e.Machine) bool { return h.Name == m.LeaderName() })
	}
	var lost []netip.Addr
	var from, hub int // indexes of the leader and of the voter that stays connected to the leader
	e2e.Await(t, "three voters", func() bool {
		m := all[0].Members()
		from = leader(m)
		hub = slices.IndexFunc(all, func(h *e2e.Machine) bool { return from >= 0 && h != all[from] && slices.Contains(m.Voters(), h.Name) })
		return len(m.Voters()) == 3 && hub >= 0
	})
	for i, a := range addresses {
		if i != from && i != hub {
			lost = append(lost, a)
		}
	}
	all[from].PartitionFrom(lost...)
	e2e.Await(t, "all nodes to agree on a leader", func() bool {
		return !slices.ContainsFunc(all, func(h *e2e.Machine) bool { return leader(h.Members()) != hub })
	})
	runAcrossSites(t, all[hub])
}

// With mDNS, nodes find each other even if the addresses that they know are out of date. A new node can join, and a
// member without stored peers can reconnect.
func TestMembersDiscoverEachOtherByMDNS_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	a, b := e2e.NewUnpluggedMachine(t, dir, "a-1", ""), e2e.NewUnpluggedMachine(t, dir, "b-1", "")
	a.Plug("eth0", "198.18.0.1/24", "", nil, "wan")
	b.Plug("eth0", "198.18.0.2/24", "", nil, "wan")
	founded := a.InitCluster()
	// The first node changes its address before any peer has connected.
	if err := a.SetAddress("eth0", "198.18.0.3/24"); err != nil {
		t.Fatal(err)
	}
	a.Start(resourcesOf(a))
	b.JoinWithToken(a, founded.Token)
	b.Start(resourcesOf(b))
	awaitMembers(t, []*e2e.Machine{a, b}, "a-1", "b-1")
	b.Node.Kill()
	a.Node.Kill()
	if err := a.SetAddress("eth0", "198.18.0.4/24"); err != nil {
		t.Fatal(err)
	}
	if err := b.SetAddress("eth0", "198.18.0.5/24"); err != nil {
		t.Fatal(err)
	}
	a.Start(resourcesOf(a))
	b.Start(resourcesOf(b))
	awaitMembers(t, []*e2e.Machine{a, b}, "a-1", "b-1")
	// Both addresses change while the daemons run. libp2p checks its addresses once a minute.
	if err := a.SetAddress("eth0", "198.18.0.6/24"); err != nil {
		t.Fatal(err)
	}
	if err := b.SetAddress("eth0", "198.18.0.7/24"); err != nil {
		t.Fatal(err)
	}
	moved := time.Now()
	e2e.Await(t, "50 seconds to pass after the move", func() bool { return time.Since(moved) > 50*time.Second })
	for _, h := range []*e2e.Machine{a, b} {
		e2e.Await(t, h.Name+" to notice", func() bool { return strings.Contains(h.LogTail(), "node addresses changed") })
	}
	awaitMembers(t, []*e2e.Machine{a, b}, "a-1", "b-1")
}

// connectionTo returns the kind of connection that the host has to the named node.
func connectionTo(h *e2e.Machine, name string) string {
	out, err := h.TryCLI("status", "-o", "json")
	if err != nil {
		return err.Error()
	}
	var view struct{ Nodes []struct{ Name, Via string } }
	if err := json.Unmarshal(out, &view); err != nil {
		return err.Error()
	}
	for _, n := range view.Nodes {
		if n.Name == name {
			return n.Via
		}
	}
	return ""
}

// awaitMembers waits until every host sees exactly the named nodes.
func awaitMembers(t *testing.T, all []*e2e.Machine, names ...string) {
	t.Helper()
	for _, h := range all {
		h.AwaitMembers(names)
	}
}

// runAcrossSites submits a task on one host, and makes the task so large that it fits only on a host at the other site.
func runAcrossSites(t *testing.T, from *e2e.Machine) {
	t.Helper()
	out := from.CLI("run", "--cpus", "3", "--mem", "32", "-o", "json", "--", "true")
	if !strings.Contains(string(out), `"host":"b-1"`) || !strings.Contains(string(out), "TASK_FINISHED") {
		t.Errorf("%s", out)
	}
}
