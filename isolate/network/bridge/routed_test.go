package bridge_test

import (
	"net/netip"
	"testing"

	"muster/isolate/network/bridge"
)

func TestPreferredAddressMustBeFreeAndBelongToTheNode(t *testing.T) {
	h := newHost(t)
	block := []netip.Prefix{netip.MustParsePrefix("10.77.1.0/24")}
	h.must(h.SetCluster(bridge.Cluster{Gateway: netip.MustParseAddr("10.77.1.1"), Blocks: block, Ranges: block}))
	for _, c := range []struct{ id, preferred, want string }{
		{"free", "10.77.1.9", "10.77.1.9"},
		{"held", "10.77.1.9", "10.77.1.2"},
		{"foreign", "10.77.2.9", "10.77.1.3"},
	} {
		lease, err := h.LeasePreferred(c.id, "musterx"+c.id, nil, netip.MustParseAddr(c.preferred))
		h.must(err)
		if got := lease.Address.Addr().String(); got != c.want {
			t.Errorf("%s: got %s, want %s", c.id, got, c.want)
		}
	}
}
