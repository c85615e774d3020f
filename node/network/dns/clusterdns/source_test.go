package clusterdns

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/p2p/directory"
)

func TestConfinedNodeCannotAnnounceLocalOrClusterAddresses(t *testing.T) {
	ranges := netmap.Ranges{Tasks: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")}}
	for address, want := range map[string]bool{"192.168.1.2": true, "127.0.0.1": false, "10.213.0.2": false} {
		d := directory.Node{Confined: true, Addresses: []string{"/ip4/" + address + "/tcp/5055"}}
		if got := plausibleAddress(d, netip.MustParseAddr("192.168.1.1"), ranges); got.IsValid() != want {
			t.Errorf("%s: got %s", address, got)
		}
	}
}

func TestMachinesAreListedOnlyAfterAChange(t *testing.T) {
	var cache machineCache
	listed := 0
	for _, in := range []machineInputs{{version: 1}, {version: 1}, {version: 2}, {version: 2, leader: "a"}} {
		cache.get(in, func() []directory.Node {
			listed++
			return nil
		})
	}
	if listed != 3 {
		t.Errorf("the directory was listed %d times, want 3", listed)
	}
}

func TestMachinesAreCheckedAgainstNewRanges(t *testing.T) {
	var cache machineCache
	nodes := func() []directory.Node {
		return []directory.Node{{Alive: true, Confined: true, Addresses: []string{"/ip4/10.213.0.2/tcp/5055"}}}
	}
	before := cache.get(machineInputs{}, nodes).alive[0].Address
	ranges := netmap.Ranges{Tasks: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")}}
	after := cache.get(machineInputs{ranges: ranges}, nodes).alive[0].Address
	if !before.IsValid() || after.IsValid() {
		t.Errorf("the node has the address %v, and %v once that is a task's; want none then", before, after)
	}
}

func TestConfinedNodeGetsOnlyAnAcceptedHostName(t *testing.T) {
	list := newMachineList(machineInputs{}, []directory.Node{{
		Peer: "p", Name: "worker", Alive: true, Confined: true, Addresses: []string{"/ip4/192.168.1.2/tcp/5055"},
		Labels: map[string]string{directory.HostLabel: "Driver"},
	}})
	for accepted, want := range map[string]bool{"Driver": true, "other": false} {
		m := &netmap.Map{Nodes: map[netmap.NodeID]*netmap.Node{"p": {Hostname: accepted}}}
		if got := list.findHosts(map[string]bool{"driver": true}, m); got["driver"].IsValid() != want {
			t.Errorf("with the host name %q in the map, got %v", accepted, got)
		}
	}
}
