package tlscert

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"net"
	"testing"
	"time"
)

func deriveIngressCA(t *testing.T, secret string, domains ...string) (*CA, *IngressCA) {
	t.Helper()
	cluster, err := NewCA("test", 0, []byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	ingress, err := cluster.DeriveIngressCA(domains)
	if err != nil {
		t.Fatal(err)
	}
	return cluster, ingress
}

// accepts reports whether a client that trusts root accepts whatever the holder of the CA's key signs.
func accepts(t *testing.T, root []byte, ca *IngressCA, name string, usage x509.ExtKeyUsage) bool {
	t.Helper()
	template := newLeaf("leaf", time.Now())
	template.ExtKeyUsage = []x509.ExtKeyUsage{usage}
	if ip := net.ParseIP(name); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{name}
	}
	key, _, err := deriveKey([]byte("leaf"), "")
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: template.ExtKeyUsage})
	return err == nil
}

func TestClientsLimitTheIngressCAToServersInItsDomains(t *testing.T) {
	cluster, ca := deriveIngressCA(t, "key", "example.org", "test")
	for name, want := range map[string]bool{
		"example.org": true, "a.b.example.org": true, "*.example.org": true, "shop.test": true,
		"bank.com": false, "badexample.org": false, "*.org": false, "node1": false, "web.shop.muster": false,
		"192.0.2.1": false, "2001:db8::1": false,
	} {
		if accepts(t, ca.PEM(), ca, name, x509.ExtKeyUsageServerAuth) != want || ca.Permits(name) != want {
			t.Errorf("%s: want accepted and permitted: %t", name, want)
		}
	}
	if accepts(t, ca.PEM(), ca, "shop.test", x509.ExtKeyUsageClientAuth) {
		t.Error("the ingress CA can certify a client")
	}
	if accepts(t, cluster.PEM(), ca, "shop.test", x509.ExtKeyUsageServerAuth) {
		t.Error("a client that trusts only the cluster CA accepts a route's certificate")
	}
	if _, err := cluster.DeriveIngressCA(nil); err == nil {
		t.Error("a CA without constraints was created")
	}
}

func TestIngressCAChangesOnlyWithTheClusterCA(t *testing.T) {
	_, first := deriveIngressCA(t, "key", "test")
	_, restored := deriveIngressCA(t, "key", "test")
	_, extended := deriveIngressCA(t, "key", "lan", "test")
	_, rotated := deriveIngressCA(t, "next key", "test")
	if !bytes.Equal(first.PEM(), restored.PEM()) {
		t.Error("another leader has another certificate")
	}
	if !accepts(t, first.PEM(), extended, "shop.test", x509.ExtKeyUsageServerAuth) {
		t.Error("after a domain was added, clients need a new file for the earlier domains")
	}
	if accepts(t, rotated.PEM(), first, "shop.test", x509.ExtKeyUsageServerAuth) {
		t.Error("the earlier key is valid after a rotation")
	}
}
