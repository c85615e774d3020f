package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"muster/deploy/testbed/hosts"
)

// StartReachableMachines creates a cluster of machines that the test can connect to. Each argument list configures the daemon
// of one machine.
func StartReachableMachines(t *testing.T, args ...[]string) (all []*Machine) {
	t.Helper()
	dir := t.TempDir()
	if err := hosts.Bridge("wan", InternetGateway+"/24"); err != nil {
		t.Fatal(err)
	}
	for i := range args {
		m := NewMachine(t, dir, fmt.Sprint("node", i), fmt.Sprint("198.18.0.", i+1))
		m.Args = args[i]
		all = append(all, m)
	}
	FormCluster(t, all)
	AwaitLeader(t, all)
	return all
}

// IngressClient returns an HTTP client that sends all requests to the given machine, whatever their host name. The
// client trusts the given PEM-encoded root certificates.
func IngressClient(t *testing.T, m *Machine, roots []byte) *http.Client {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(roots)
	transport := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: pool},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(m.Address, port))
		},
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: Timeout}
}

// WriteSelfSigned creates a self-signed certificate for a host name and InternetGateway, and returns it. It writes the
// certificate to base.crt and the key to base.key.
func WriteSelfSigned(t *testing.T, base, host string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		DNSNames: []string{host}, IPAddresses: []net.IP{net.ParseIP(InternetGateway)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	if err := errors.Join(err, keyErr, os.WriteFile(base+".crt", certificate, 0o600),
		os.WriteFile(base+".key", private, 0o600)); err != nil {
		t.Fatal(err)
	}
	return certificate
}
