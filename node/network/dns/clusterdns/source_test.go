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
