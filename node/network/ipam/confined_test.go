package ipam

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
)

// securedState has the confined members shop and till, and the trusted members office and cloud. Only office has
// registered.
func securedState(t *testing.T) (*State, *netmap.Node) {
	s := load(t, nil, "")
	for name, confined := range map[string]bool{"shop": true, "till": true, "office": false, "cloud": false} {
		s.SetMember(netmap.NodeID(name), Member{Name: name, Confined: confined})
	}
	r := report("office")
	r.Hostname, r.Site = "db.corp", "hq"
	return s, register(t, s, r, "192.168.1.10")
}

func TestConfinedNodeCannotTakeOverAnotherNode(t *testing.T) {
	for _, hostname := range []string{"DB.corp.", "office", "cloud", "till"} {
		s, office := securedState(t)
		r := report("shop")
		r.Name, r.Hostname, r.Site, r.Holds = "office", hostname, "hq", office.Blocks
		r.Endpoints = []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:53")}
		if err := s.Register("shop", r, netip.MustParseAddr("203.0.113.9")); err != nil {
			t.Fatal(err)
		}
		n := s.Nodes()["shop"]
		if n.Name != "shop" || n.Hostname != "" || n.Site == "hq" || !n.Unverified || n.Blocks[0] == office.Blocks[0] ||
			n.Endpoints[0].Addr().IsLoopback() {
			t.Errorf("with the host name %q, a claim was accepted: %+v", hostname, n)
		}
	}
}

func TestConfinedNodeKeepsVerifiedAddressAndFirstHostname(t *testing.T) {
	s, _ := securedState(t)
	r := report("shop")
	r.Hostname, r.Site, r.Machine, r.Endpoints = "shop.corp", "hq", netip.MustParseAddr("192.168.1.11"), nil
	for _, observed := range []string{"192.168.1.11", "", "203.0.113.9"} { // leaders at different sites
		if n := register(t, s, r, observed); n.Unverified || n.Site != "hq" || n.Hostname != r.Hostname {
			t.Errorf("seen from %q: got %+v", observed, n)
		}
	}
	r.Hostname, r.Machine = "mail.corp", r.Machine.Next()
	err := s.Register("shop", r, netip.Addr{})
	if n := s.Nodes()["shop"]; err == nil || n.Hostname != "shop.corp" || !n.Unverified {
		t.Errorf("after changing the host name and address: got %+v, %v", n, err)
	}
}

func TestConfinedNodesShareASiteOnlyBehindTheSameRouter(t *testing.T) {
	for router, want := range map[string]bool{"203.0.113.9": true, "203.0.113.10": false, "": false} {
		s, _ := securedState(t)
		shop, till := report("shop"), report("till")
		shop.Site, till.Site = "north", "north"
		register(t, s, shop, "203.0.113.9")
		register(t, s, till, router)
		if nodes := s.Nodes(); (nodes["shop"].Site == nodes["till"].Site) != want {
			t.Errorf("behind %q: the sites are %q and %q", router, nodes["shop"].Site, nodes["till"].Site)
		}
	}
}

func TestConfirmedSiteSpansTwoUplinks(t *testing.T) {
	for label, want := range map[string]bool{"north": true, "south": false, "": false} {
		s, _ := securedState(t)
		s.SetMember("shop", Member{Name: "shop", Confined: true, Site: "north"})
		s.SetMember("till", Member{Name: "till", Confined: true, Site: label})
		shop, till := report("shop"), report("till")
		shop.Site, till.Site = "north", "north"
		register(t, s, shop, "203.0.113.9")
		register(t, s, till, "203.0.113.10")
		if nodes := s.Nodes(); (nodes["shop"].Site == nodes["till"].Site) != want {
			t.Errorf("label %q: the sites are %q and %q", label, nodes["shop"].Site, nodes["till"].Site)
		}
	}
}

func TestRoutesOfConfinedNodeCannotStopAllocation(t *testing.T) {
	s, _ := securedState(t)
	register(t, s, report("shop", "0.0.0.0/1", "128.0.0.0/1"), "")
	register(t, s, report("cloud"), "")
}

func TestConfinedNodeHasTheAcceptedHostnameOfItsAgent(t *testing.T) {
	s, _ := securedState(t)
	s.SetMember("shop", Member{Name: "shop", Confined: true, Hostname: "old.corp"})
	r := report("shop")
	for _, r.Hostname = range []string{"old.corp", "new.corp"} {
		if n := register(t, s, r, ""); n.Hostname != "old.corp" {
			t.Errorf("got the host name %q before it was accepted", n.Hostname)
		}
	}
	for accepted, want := range map[string]string{"new.corp": "new.corp", "db.corp": ""} {
		s.SetMember("shop", Member{Name: "shop", Confined: true, Hostname: accepted})
		if got := s.Nodes()["shop"].Hostname; got != want {
			t.Errorf("after accepting %q: got %q, want %q", accepted, got, want)
		}
	}
}
