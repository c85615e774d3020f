package engine

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAvoidedEndpointIsProbedOnlyAfterThePeerHasUsedIt(t *testing.T) {
	private := netip.MustParseAddrPort("192.168.1.2:5055")
	public := netip.MustParseAddrPort("203.0.113.2:5055")
	p := &peer{tunnel: &Tunnel{cfg: Config{Avoid: netip.Addr.IsPrivate}}}
	shop := &member{Endpoints: []netip.AddrPort{private, public}}
	p.tunnel.members.Store(&members{byKey: map[Key]*member{p.key: shop}})

	if got := p.candidates(); !slices.Equal(got, []netip.AddrPort{public}) {
		t.Errorf("candidates() = %v, want only %v", got, public)
	}
	p.path.handleRequest(probe{}, private, p.path.lastRound)
	if got := p.candidates(); !slices.Contains(got, private) {
		t.Errorf("after a probe from %v: candidates() = %v", private, got)
	}
}
