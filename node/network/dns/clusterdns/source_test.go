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
