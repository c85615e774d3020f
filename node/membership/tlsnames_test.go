package membership

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/feature/featuretest"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

func TestConfinedMemberGetsOnlyApprovedAndUnusedTLSNames(t *testing.T) {
	log, d := featuretest.NewLog(), directory.New("self", time.Second)
	for name, role := range map[string]string{
		"office": "any", "down": "any", "shop1": "worker", "shop2": "worker", "edge1": "gateway", "edge2": "gateway",
	} {
		m := AdmitMember(identity.PeerID(name), name, nil).GetAdmitMember()
		m.Role, m.Assignment = &role, &registry.Assignment{Labels: map[string]string{
			"tls-name": "public.test", "tls-name.2": "Till.test", "tls-name.3": "api.example", "tls-name.4": "office",
			"tls-name.5": "down", "tls-name.6": "master.mesos", "tls-domain": "shops.test", "site": "future.test",
		}}
		log.State.PutMember(m)
	}
	addMember(t, d, "office", "", "10.0.0.1")
	term, names := featuretest.Leading(t, log).Current(), &tlsNames{directory: d}
	expect := func(peer, requested, want string) {
		t.Helper()
		got, err := names.claim(t.Context(), term, peer, strings.Fields(requested))
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s requests %q: got %q, %v; want %q", peer, requested, got, err, want)
		}
	}
	expect("office", "api.example 10.9.0.1 localhost", "api.example 10.9.0.1 localhost")
	expect("edge1", "public.test", "public.test")
	expect("edge2", "public.test api.example", "public.test")
	expect("shop1", "future.test shop1.test shop3 shop3.shops.test shop1.shops.test", "shop1.shops.test")
	expect("shop1", "shop1 till.test 10.1.0.1", "shop1 till.test 10.1.0.1")

	names = &tlsNames{directory: d} // as on a new leader
	expect("shop2", "API.example ::ffff:10.9.0.1 10.0.0.1 down master.mesos public.test till.test shop2 localhost",
		"shop2 localhost")
	addMember(t, d, "shop2", "till.test", "10.2.0.1")
	expect("shop1", "till.test 10.2.0.1", "till.test")
	expect("shop2", "10.1.0.1", "10.1.0.1") // shop1 no longer uses it
	expect("down", "till.test", "till.test")
	expect("shop1", "till.test", "")

	if got := names.listGranted(term); !slices.Contains(got, "api.example") || slices.Contains(got, "future.test") {
		t.Errorf("the granted names are %q", got)
	}

	log.State.MarkRemoved([]string{"office"})
	names = &tlsNames{directory: d}
	expect("shop1", "office api.example", "office api.example")
	term.Read(func(s *registry.State) {
		if stored := s.Entry(tlsNamesStore, "office"); stored != nil {
			t.Errorf("a removed member still has the names %q", stored)
		}
	})

	log.State.MarkRemoved([]string{"down"})
	expect("shop1", "shop1", "shop1")
	term.Read(func(s *registry.State) {
		if s.Entry(tlsNamesStore, "down") != nil || names.byPeer["down"] != nil {
			t.Error("a member that was removed during the term still has names")
		}
	})
}

func TestDottedMemberNameNeedsApproval(t *testing.T) {
	const name = "mail.corp.example"
	for _, c := range []struct {
		role, label, value string
		want               bool
	}{
		{"worker", "", "", false}, {"any", "", "", true},
		{"worker", tlsNameLabel, name, true}, {"worker", tlsDomainLabel, "corp.example", true},
		{"worker", tlsDomainLabel, "orp.example", false},
	} {
		log, m := featuretest.NewLog(), AdmitMember("peer", name, nil).GetAdmitMember()
		m.Role, m.Assignment = &c.role, &registry.Assignment{Labels: map[string]string{c.label: c.value}}
		log.State.PutMember(m)
		names := &tlsNames{directory: directory.New("self", time.Second)}
		got, err := names.claim(t.Context(), featuretest.Leading(t, log).Current(), "peer", []string{name})
		if err != nil || (len(got) == 1) != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
		if reported := findUnapprovedNames(log.State); reported != nil {
			t.Errorf("%+v: got the problems %v in a cluster that is not secured", c, reported)
		}
		log.State.MarkSecured()
		if reported := findUnapprovedNames(log.State); (reported == nil) != c.want {
			t.Errorf("%+v: got the problems %v", c, reported)
		}
	}
}
