package ipam

import (
	"net/netip"
	"testing"
)

func TestNodesWithTheSameAddressShareNoSite(t *testing.T) {
	s := load(t, nil, "")
	for name, ip := range map[string]string{"a": "10.0.2.15", "b": "10.0.2.15", "c": "10.0.2.16", "d": "10.0.2.17"} {
		r := report(name)
		r.LAN, r.Machine = "virtual", netip.MustParseAddr(ip)
		register(t, s, r, "")
	}
	n := s.Nodes()
	if a, b, c, d := n["a"].Site, n["b"].Site, n["c"].Site, n["d"].Site; a == b || a == c || b == c || c != d {
		t.Errorf("got the sites %q, want only the last two to be equal", []string{a, b, c, d})
	}
}

func TestConfinedNodeCannotMoveAnotherOutOfItsSite(t *testing.T) {
	const office, till, shop = "192.168.1.10", "192.168.1.11", "192.168.1.12"
	for _, c := range []struct{ claimed, observed string }{{office, shop}, {office, office}, {till, shop}} {
		s, _ := securedState(t)
		r := report("till")
		r.Site, r.Machine = "hq", netip.MustParseAddr(till)
		register(t, s, r, till)
		r = report("shop")
		r.Site, r.Machine = "hq", netip.MustParseAddr(c.claimed)
		r.Endpoints = []netip.AddrPort{netip.MustParseAddrPort(shop + ":5055")}
		register(t, s, r, c.observed)
		if n := s.Nodes(); n["office"].Site != "hq" || n["till"].Site != "hq" || n["shop"].Site == "hq" {
			t.Errorf("%+v: got the sites %q, %q and %q", c, n["office"].Site, n["till"].Site, n["shop"].Site)
		}
	}
}

func TestOfflineNodeDoesNotMoveItsReplacementOutOfTheSite(t *testing.T) {
	s := load(t, nil, "")
	for _, name := range []string{"old", "new"} {
		r := report(name)
		r.Site, r.Machine = "hq", netip.MustParseAddr("192.168.1.10")
		register(t, s, r, "")
	}
	s.SetMember("old", Member{Offline: true})
	if n := s.Nodes(); n["new"].Site != "hq" || n["old"].Site == "hq" {
		t.Errorf("the new node is at %q and the old one at %q, want only the new one at hq", n["new"].Site, n["old"].Site)
	}
}
