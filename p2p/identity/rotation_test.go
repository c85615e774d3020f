package identity_test

import (
	"strings"
	"testing"

	"muster/p2p/identity"
)

// Once a new CA has been introduced, an attacker with the old CA's key must not be able to introduce a different CA.
func TestOnlyFirstSuccessorCAIsTrusted(t *testing.T) {
	dir := t.TempDir()
	f, err := identity.Init(dir, identity.InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	old := identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey}
	next, introduced, err := old.NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	rival, second, err := old.NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // twice, as when retrying after a crash
		if err := identity.ApplyHandover(dir, introduced); err != nil {
			t.Fatal(err)
		}
	}
	if err := identity.ApplyHandover(dir, second); err == nil || !strings.Contains(err.Error(), "a different CA with the same number") {
		t.Errorf("conflicting CA: got %v, want an error", err)
	}
	for name, c := range map[string]struct {
		a    identity.CA
		want bool
	}{"the old": {old, true}, "the next": {next, true}, "the rival": {rival, false}} {
		if got, err := identity.TrustsCA(dir, c.a); got != c.want || err != nil {
			t.Errorf("TrustsCA(%s CA) = %v, %v; want %v", name, got, err, c.want)
		}
	}
	if next.Generation() != 1 || next.Fingerprint() == old.Fingerprint() {
		t.Errorf("the new CA has number %d and fingerprint %s, want number 1 and a new fingerprint",
			next.Generation(), next.Fingerprint())
	}
}
