package certapi

import (
	"testing"

	"muster/node/feature/featuretest"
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
