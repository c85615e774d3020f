package identity

import (
	"testing"
	"time"
)

// A member without the CA key must not be able to depose the leader by claiming a new epoch.
func TestEpochRequiresMandateFromCA(t *testing.T) {
	dir := t.TempDir()
	f, err := Init(dir, InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	id, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	ours := CA{CACertificate: f.CACertificate, CAKey: f.CAKey}
	mandateOf := func(a CA, epoch uint64) []byte {
		t.Helper()
		m, err := a.SignEpochProof(epoch, id.Peer)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	otherCA, otherKey, err := newAuthority(InitConfig{Cluster: "other"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		epoch   uint64
		mandate []byte
		ok      bool
	}{
		"no epoch":                        {0, nil, true},
		"signed":                          {3, mandateOf(ours, 3), true},
		"no mandate":                      {3, nil, false},
		"of another epoch":                {4, mandateOf(ours, 3), false},
		"of another cluster":              {3, mandateOf(CA{CACertificate: otherCA, CAKey: otherKey}, 3), false},
		"signed by a member":              {3, mandateOf(CA{CACertificate: f.CACertificate, CAKey: id.Key}, 3), false},
		"garbage":                         {3, []byte("{"), false},
		"a certificate used as a mandate": {3, id.Credential(), false},
	} {
		if err := id.CheckEpochProof(c.mandate, c.epoch); (err == nil) != c.ok {
			t.Errorf("%s: CheckMandate() returned %v, want valid = %v", name, err, c.ok)
		}
	}
}
