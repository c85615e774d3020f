package e2e

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// host is a network namespace and the daemon that runs in it.
type host struct {
	*hosts.Host
	t        *testing.T
	name     string
	dir, log string
	args     []string // extra daemon arguments
	mdns     bool     // enables mDNS discovery
	cmd      *exec.Cmd
}

// newHost creates an unconnected host, which is released when the test ends.
func newHost(t *testing.T, dir, name string) *host {
	t.Helper()
	h, err := hosts.New(dir, name)
	return keep(t, h, err, dir)
}

// router creates a NAT router with the given public address.
func router(t *testing.T, dir, name, address string) *host {
	t.Helper()
	h, err := hosts.Router(dir, name, address, "wan")
	return keep(t, h, err, dir)
}

func keep(t *testing.T, h *hosts.Host, err error, dir string) *host {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := h.Release(); err != nil {
			t.Error(err)
		}
	})
	return &host{Host: h, t: t, name: h.Name, dir: filepath.Join(dir, h.Name), log: filepath.Join(dir, h.Name+".log")}
}

// wan creates the bridge that connects all routers and public hosts, in the test's network namespace.
func wan(t *testing.T) {
	t.Helper()
	if err := hosts.Bridge("wan", ""); err != nil {
		t.Fatal(err)
	}
}

// plug connects the host to a bridge; see hosts.Host.ConnectToBridge. If the parameter at is nil, the bridge is in the
// test's own namespace.
func (h *host) plug(device, cidr, via string, at *host, bridge string) {
	h.t.Helper()
	var there *hosts.Host
	if at != nil {
		there = at.Host
	}
	if err := h.ConnectToBridge(device, cidr, via, there, bridge); err != nil {
		h.t.Fatal(err)
	}
}

// muster runs a muster command on the host.
func (h *host) muster(args ...string) (out []byte, err error) {
	err = h.Do(func() error {
		out, err = cluster.Run(h.t.Context(), binary, args...)
		return err
	})
	return out, err
}

func (h *host) must(args ...string) []byte {
	h.t.Helper()
	out, err := h.muster(args...)
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", h.name, err, h.tail())
	}
	return out
}

func (h *host) tail() string {
	text, err := os.ReadFile(h.log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}

// start starts the daemon. Test cleanup stops it.
func (h *host) start(cpus int) {
	h.t.Helper()
	log, err := os.Create(h.log)
	if err != nil {
		h.t.Fatal(err)
	}
	defer log.Close()
	h.cmd = exec.Command(binary, append([]string{"daemon", "--dir", h.dir, "--name", h.name, "--hostname", h.name, fmt.Sprintf("--no-mdns=%t", !h.mdns),
		"--resources", fmt.Sprintf("cpus:%d;mem:512;disk:512", cpus)}, h.args...)...)
	h.cmd.Stdout, h.cmd.Stderr = log, log
	h.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := h.Do(h.cmd.Start); err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() {
		if h.cmd != nil {
			_ = h.cmd.Process.Signal(syscall.SIGTERM)
			_ = h.cmd.Wait()
		}
		if _, err := command("purge", "--dir", h.dir); err != nil {
			h.t.Error(err)
		}
		if h.t.Failed() {
			h.t.Logf("log of %s:\n%s", h.name, h.tail())
		}
	})
}

// kill simulates a daemon crash.
func (h *host) kill() {
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait()
	h.cmd = nil
}

// members returns the host's view of the membership, which is empty if the daemon does not respond.
func (h *host) members(args ...string) (m cluster.Members) {
	if out, err := h.muster(append([]string{"nodes", "-o", "json"}, args...)...); err != nil || json.Unmarshal(out, &m) != nil {
		return cluster.Members{}
	}
	return m
}

// sees reports whether the host knows a leader and considers exactly the named nodes alive.
func (h *host) sees(names []string, args ...string) bool {
	m := h.members(args...)
	var alive []string
	for _, n := range m.Nodes {
		if n.Alive {
			alive = append(alive, n.Name)
		}
	}
	slices.Sort(alive)
	return slices.Contains(alive, m.LeaderName()) && slices.Equal(alive, names)
}

// Two sites use the same private addresses, behind NATs that block incoming connections.
func TestSitesBehindNATAreOneCluster(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	wan(t)
	public := []*host{newHost(t, dir, "public1"), newHost(t, dir, "public2")}
	for i, h := range public {
		h.plug("eth0", fmt.Sprintf("198.18.0.%d/24", i+1), "", nil, "wan")
	}
	site := func(name, address string, n int) (hosts []*host) {
		r := router(t, dir, name, address)
		for i := range n {
			h := newHost(t, dir, fmt.Sprintf("%s-%d", name, i+1))
			h.plug("eth0", fmt.Sprintf("192.168.1.%d/24", i+2), "192.168.1.1", r, "lan")
			hosts = append(hosts, h)
		}
		return hosts
	}
	a, b := site("a", "198.18.0.11/24", 2), site("b", "198.18.0.12/24", 1)
	all := slices.Concat(a, b, public)

	first := public[0]
	var founded struct{ Token string }
	parse(t, first.must("init", "--dir", first.dir, "--name", first.name, "-o", "json"), &founded)
	first.start(1)
	for _, h := range slices.Concat(public[1:], a, b) {
		h.must("join", founded.Token, "--dir", h.dir, "--name", h.name, "--no-mdns")
		cpus := 1
		if h == b[0] {
			cpus = 4
		}
		h.start(cpus)
	}
	awaitMembers(t, all, "a-1", "a-2", "b-1", "public1", "public2")
	runAcrossSites(t, a[0])

	await(t, "a quorum that tolerates one failure", func() bool { return len(first.members().Voters()) == 3 })
	first.kill()
	rest := slices.DeleteFunc(all, func(h *host) bool { return h == first })
	awaitMembers(t, rest, "a-1", "a-2", "b-1", "public2")
	runAcrossSites(t, a[1])
}

// Two sites with port-preserving NATs connect directly by hole punching. A site behind a symmetric NAT keeps using the
// relay.
func TestSitesBehindNATPunchThrough_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	wan(t)
	public := newHost(t, dir, "public")
	public.plug("eth0", "198.18.0.1/24", "", nil, "wan")
	all := []*host{public}
	for i, name := range []string{"a", "b", "c"} {
		address := fmt.Sprintf("198.18.0.%d/24", i+11)
		r := router
		if name == "c" {
			r = func(t *testing.T, dir, name, address string) *host {
				h, err := hosts.SymmetricRouter(dir, name, address, "wan")
				return keep(t, h, err, dir)
			}
		}
		h := newHost(t, dir, name+"-1")
		h.plug("eth0", "192.168.1.2/24", "192.168.1.1", r(t, dir, name, address), "lan")
		all = append(all, h)
	}
	var founded struct{ Token string }
	parse(t, public.must("init", "--dir", public.dir, "--name", public.name, "-o", "json"), &founded)
	public.start(1)
	for _, h := range all[1:] {
		h.must("join", founded.Token, "--dir", h.dir, "--name", h.name, "--no-mdns")
		h.start(1)
	}
	awaitMembers(t, all, "a-1", "b-1", "c-1", "public")
	await(t, "a direct connection", func() bool { return all[1].via("b-1") == "direct" && all[2].via("a-1") == "direct" })
	for _, h := range all[1:3] {
		if via := h.via("c-1"); via != "relay" {
			t.Errorf("%s is connected to c-1 via %q, want relay", h.name, via)
		}
	}
	awaitMembers(t, all, "a-1", "b-1", "c-1", "public")
}

// public creates a cluster of hosts that are directly attached to the simulated internet. Their addresses are numbered
// from 1.
func public(t *testing.T, args []string, names ...string) (all []*host, addresses []netip.Addr) {
	t.Helper()
	dir := t.TempDir()
	wan(t)
	var founded struct{ Token string }
	for i, name := range names {
		h := newHost(t, dir, name)
		h.args = args
		address := netip.AddrFrom4([4]byte{198, 18, 0, byte(i + 1)})
		h.plug("eth0", address.String()+"/24", "", nil, "wan")
		cpus := 1
		if i == 0 {
			parse(t, h.must("init", "--dir", h.dir, "--name", h.name, "-o", "json"), &founded)
		} else {
			h.must("join", founded.Token, "--dir", h.dir, "--name", h.name, "--no-mdns")
		}
		if name == "b-1" {
			cpus = 4
		}
		h.start(cpus)
		all, addresses = append(all, h), append(addresses, address)
	}
	slices.Sort(names)
	awaitMembers(t, all, names...)
	return all, addresses
}

// cut partitions the host from the given addresses in both directions.
func (h *host) cut(others ...netip.Addr) {
	h.t.Helper()
	if err := h.Partition(others, others); err != nil {
		h.t.Fatal(err)
	}
}

// When the leader's site is partitioned from another site, the two sites connect through a third site that can reach
// both.
func TestPartitionedSitesConnectThroughRelay_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all, addresses := public(t, nil, "a-1", "b-1", "c-1")
	all[0].cut(addresses[1])
	await(t, "a relayed connection", func() bool { return all[0].via("b-1") == "relay" })
	awaitMembers(t, all, "a-1", "b-1", "c-1")
	runAcrossSites(t, all[0])
}

// A leader that can reach only a few nodes hands leadership to another voter. The test configures all nodes as publicly
// reachable, so that they use no relays.
func TestPoorlyConnectedLeaderTransfersLeadership_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all, addresses := public(t, []string{"--reachability", "public", "--heartbeat", "300ms"}, "a-1", "a-2", "b-1", "b-2", "b-3")
	// leader returns the index of the leader in all, or -1.
	leader := func(m cluster.Members) int {
		return slices.IndexFunc(all, func(h *host) bool { return h.name == m.LeaderName() })
	}
	var lost []netip.Addr
	var from, hub int // indexes of the leader and of the voter that stays connected to the leader
	await(t, "three voters", func() bool {
		m := all[0].members()
		from = leader(m)
		hub = slices.IndexFunc(all, func(h *host) bool { return from >= 0 && h != all[from] && slices.Contains(m.Voters(), h.name) })
		return len(m.Voters()) == 3 && hub >= 0
	})
	for i, a := range addresses {
		if i != from && i != hub {
			lost = append(lost, a)
		}
	}
	all[from].cut(lost...)
	await(t, "all nodes to agree on a leader", func() bool {
		return !slices.ContainsFunc(all, func(h *host) bool { return leader(h.members()) != hub })
	})
	runAcrossSites(t, all[hub])
}

// With mDNS, nodes find each other even if the addresses that they know are out of date. A new node can join, and a
// member without stored peers can reconnect.
func TestMembersDiscoverEachOtherByMDNS_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	wan(t)
	a, b := newHost(t, dir, "a-1"), newHost(t, dir, "b-1")
	a.mdns, b.mdns = true, true
	a.plug("eth0", "198.18.0.1/24", "", nil, "wan")
	b.plug("eth0", "198.18.0.2/24", "", nil, "wan")
	var founded struct{ Token string }
	parse(t, a.must("init", "--dir", a.dir, "--name", a.name, "-o", "json"), &founded)
	// The first node changes its address before any peer has connected.
	if err := a.SetAddress("eth0", "198.18.0.3/24"); err != nil {
		t.Fatal(err)
	}
	a.start(1)
	b.must("join", founded.Token, "--dir", b.dir, "--name", b.name)
	b.start(4)
	awaitMembers(t, []*host{a, b}, "a-1", "b-1")
	b.kill()
	a.kill()
	if err := a.SetAddress("eth0", "198.18.0.4/24"); err != nil {
		t.Fatal(err)
	}
	if err := b.SetAddress("eth0", "198.18.0.5/24"); err != nil {
		t.Fatal(err)
	}
	a.start(1)
	b.start(4)
	awaitMembers(t, []*host{a, b}, "a-1", "b-1")
	// Both addresses change while the daemons run. libp2p checks its addresses once a minute.
	if err := a.SetAddress("eth0", "198.18.0.6/24"); err != nil {
		t.Fatal(err)
	}
	if err := b.SetAddress("eth0", "198.18.0.7/24"); err != nil {
		t.Fatal(err)
	}
	moved := time.Now()
	await(t, "50 seconds to pass after the move", func() bool { return time.Since(moved) > 50*time.Second })
	for _, h := range []*host{a, b} {
		await(t, h.name+" to notice", func() bool { return strings.Contains(h.tail(), "node addresses changed") })
	}
	awaitMembers(t, []*host{a, b}, "a-1", "b-1")
}

// via returns the kind of connection that the host has to the named node.
func (h *host) via(name string) string {
	out, err := h.muster("nodes", "-o", "json")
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
func awaitMembers(t *testing.T, all []*host, names ...string) {
	t.Helper()
	for _, h := range all {
		await(t, h.name+" to see "+strings.Join(names, " "), func() bool { return h.sees(names) })
	}
}

// runAcrossSites submits a task on one host, and makes the task so large that it fits only on a host at the other site.
func runAcrossSites(t *testing.T, from *host) {
	t.Helper()
	out := from.must("run", "--cpus", "3", "--mem", "32", "-o", "json", "--", "true")
	if !strings.Contains(string(out), `"host":"b-1"`) || !strings.Contains(string(out), "TASK_FINISHED") {
		t.Errorf("%s", out)
	}
}
