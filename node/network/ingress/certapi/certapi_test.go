package certapi

import (
	"testing"

	"muster/node/feature/featuretest"
	"muster/node/netmap/exposed"
	"muster/offers/registry"
)

func TestKeysNeedRoleAndTrustedLabel(t *testing.T) {
	for _, c := range []struct {
		role, label   string
		secured, want bool
	}{
		{"any", "", true, true},
		{"gateway", "", false, true},
		{"gateway", "", true, false},
		{"gateway", "true", true, true},
		{"worker", "true", false, false},
	} {
		log := featuretest.NewLog()
		if err := log.State.Apply(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{
			PeerId: new("a"), Role: &c.role, Assignment: &registry.Assignment{Labels: map[string]string{TrustedLabel: c.label}},
		}}}); err != nil {
			t.Fatal(err)
		}
		if c.secured {
			log.State.MarkSecured()
		}
		s := &server{terms: featuretest.Terms(log)}
		if got, removed := s.mayHoldKeys("a"), s.mayHoldKeys("removed"); got != c.want || removed {
			t.Errorf("%+v: got %t, and %t for a removed member", c, got, removed)
		}
	}
}

func TestWorkerGetsNoCertificateForIngressHost(t *testing.T) {
	state, record := featuretest.NewLog().State, []byte(`{"routes":[{"host":"a.test"}]}`)
	for _, op := range []*registry.Op{
		{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new("a"), Role: new("worker")}}},
		registry.UpdateEntriesOp(&registry.Entry{Store: new(exposed.Store), Key: new("web"), Value: record}),
	} {
		if err := state.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	if got := WithoutExposedHosts(state, "a", []string{"a.test", "b.test"}); len(got) != 1 || got[0] != "b.test" {
		t.Errorf("got %q", got)
	}
}
