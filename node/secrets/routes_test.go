package secrets

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/secrets/catalog"
)

func (c *cluster) newCertificate(host string, validFor time.Duration) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.check(err)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(validFor)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.check(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	c.check(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func TestValueThatWouldBreakARouteIsRejected(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/shop/tls", "not a certificate")
	c.set(s, "/shop/tls", c.newCertificate("a.test", time.Hour))
	use := catalog.RouteUse{Field: catalog.CertificateField, Host: "a.test"}
	c.uses = []catalog.Use{
		{Service: "/shop/web", Kind: catalog.Secret, Name: "/shop/tls", Routes: []catalog.RouteUse{use}},
	}

	value := func(text string) catalog.Content { return catalog.Value([]byte(text)) }
	otherHost := value(c.newCertificate("b.test", time.Hour))
	for _, test := range []struct {
		request catalog.SetRequest
		want    string
	}{
		{catalog.SetRequest{Files: value("x")}, "service /shop/web uses secret /shop/tls as the certificateSecret"},
		{catalog.SetRequest{Files: value("x"), NoRestart: true}, "no certificate"},
		{catalog.SetRequest{Files: value("x"), Stage: true}, "no certificate"},
		{catalog.SetRequest{Version: 1}, "no certificate"},
		{catalog.SetRequest{Files: otherHost}, "not for a.test"},
		{catalog.SetRequest{Files: value(c.newCertificate("a.test", -time.Hour))}, "expired"},
		{catalog.SetRequest{Files: value(c.newCertificate("a.test", time.Hour))}, "<nil>"},
		{catalog.SetRequest{Scope: &catalog.Scope{Group: "/"}}, "<nil>"},
		{catalog.SetRequest{Files: otherHost, Stage: true}, "<nil>"}, // the release may change the host too
		{catalog.SetRequest{Version: 1, NoRestart: true}, "<nil>"},   // its undo may remove the route
	} {
		_, err := s.Set(t.Context(), catalog.Secret, "/shop/tls", test.request, true)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}

	c.check(s.CheckForRoute("/shop/tls", 0, use))
	if err := s.CheckForRoute("/shop/tls", 1, use); err == nil {
		t.Error("a version without a certificate is usable")
	}
	if err := s.CheckForRoute("/shop/tls", 0, catalog.RouteUse{Field: catalog.PasswordField}); err == nil {
		t.Error("a certificate is usable as a password file")
	}
	if err := c.start("locked").CheckForRoute("/shop/tls", 0, use); !errors.Is(err, ErrLocked) {
		t.Errorf("a leader without the key got %v", err)
	}
}
