package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"testing"
	"time"
)

func TestCertificateIsBoundToPeerAndValidityPeriod(t *testing.T) {
	dir := t.TempDir()
	f, err := Init(dir, InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	id, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, own, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	good := Certificate{Cluster: f.ClusterID, Peer: f.Peer, Name: "v", NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour)}
	for name, c := range map[string]struct {
		edit func(*Certificate)
		key  ed25519.PrivateKey
		ok   bool
	}{
		"good":                 {func(*Certificate) {}, f.CAKey, true},
		"expired":              {func(c *Certificate) { c.NotAfter = now.Add(-time.Minute) }, f.CAKey, false},
		"this clock is behind": {func(c *Certificate) { c.NotBefore = now.Add(time.Minute) }, f.CAKey, true},
		"of another cluster":   {func(c *Certificate) { c.Cluster = "other" }, f.CAKey, false},
		"of another peer":      {func(c *Certificate) { c.Peer = "other" }, f.CAKey, false},
		"self-signed":          {func(*Certificate) {}, own, false},
	} {
		signed := good
		c.edit(&signed)
		raw, err := sign(c.key, membershipContext, signed)
		if err != nil {
			t.Fatal(err)
		}
		got, err := id.Verify(raw)
		if err == nil {
			err = got.Check(f.Peer, now)
		}
		if (err == nil) != c.ok || err != nil && !errors.Is(err, ErrNotMember) {
			t.Errorf("%s: checking the certificate returned %v, want valid = %v", name, err, c.ok)
		}
	}
}

func TestInstallRejectsExpiredCertificate(t *testing.T) {
	dir := t.TempDir()
	p, err := Prepare(dir)
	if err != nil {
		t.Fatal(err)
	}
	ca, key, err := newAuthority(InitConfig{Cluster: "c"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := SignCertificate(ca, key, p, "n", "", -time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := Install(dir, Membership{CACertificate: ca, Certificate: c}); !errors.Is(err, ErrNotMember) {
		t.Errorf("Install() with an expired certificate returned %v, want ErrNotMember", err)
	}
}

func TestRotationKeepsTheEdition(t *testing.T) {
	ca, key, err := newAuthority(InitConfig{Cluster: "c"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	next, _, err := CA{CACertificate: ca, CAKey: key}.NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := parseAuthority(next.CACertificate); err != nil || got.Edition != 3 {
		t.Errorf("got %+v, %v", got, err)
	}
}
