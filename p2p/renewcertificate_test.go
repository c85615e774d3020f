package p2p_test

import (
	"path/filepath"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

// A member whose certificate expires within seconds gets a new one from the leader and stores it on disk.
func TestCertificateIsRenewedBeforeExpiry(t *testing.T) {
	c := p2ptest.New(t, 2, nil)
	c.Lead(0, 1)
	c.Mesh(0).SetAdmitter(c.Admitter())
	dir := filepath.Join(t.TempDir(), "late")
	peer, err := identity.Prepare(dir)
	if err != nil {
		t.Fatal(err)
	}
	const validity = 6 * time.Second
	f := c.InitResult
	certificate, err := identity.SignCertificate(f.CACertificate, f.CAKey, peer, "late", "worker", validity)
	if err != nil {
		t.Fatal(err)
	}
	if err := identity.Install(dir, identity.Membership{CACertificate: f.CACertificate, Certificate: certificate}); err != nil {
		t.Fatal(err)
	}
	m := run(t, p2p.Config{Dir: dir, Bootstrap: c.Mesh(0).Token().Addresses, NoQUIC: true})
	first := m.Certificate().NotAfter
	for deadline := time.Now().Add(p2ptest.Timeout); m.Certificate().NotAfter.Equal(first); {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for the certificate to be renewed")
		}
		time.Sleep(10 * time.Millisecond) // polling interval; certificates use the real clock
	}
	if got := m.Certificate(); time.Until(got.NotAfter) < identity.DefaultValidity/2 || got.Name != "renewed" {
		t.Errorf("certificate after renewal = %+v, want the name \"renewed\" and a full lifetime", got)
	}
	if kept, err := identity.LoadCertificate(dir); err != nil || !kept.NotAfter.Equal(m.Certificate().NotAfter) {
		t.Errorf("certificate on disk = %+v (error %v), want the renewed one", kept, err)
	}
}
