package certapi

import (
	"crypto/x509"
	"encoding/pem"
	"reflect"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap/route"
	"muster/node/network/ingress/certs"
	"muster/node/secrets"
	"muster/node/secrets/routesecret"
)

// fakeSecrets is locked for the names that it lacks.
type fakeSecrets map[string]string

func (f fakeSecrets) ValueForAdmin(name string) ([]byte, error) {
	if f[name] == "" {
		return nil, secrets.ErrLocked
	}
	return []byte(f[name]), nil
}

func TestOnlyLockedPasswordsStayInUse(t *testing.T) {
	const line = "alice:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC\n"
	store := fakeSecrets{"/good": "# comment\n" + line, "/bad": "x", "/unused": line}
	routes := []route.Route{{Host: "a.test", Certificate: route.SecretCertificate}}
	routes[0].CertificateSecret = "/locked"
	for _, name := range []string{"/good", "/bad", "/locked"} {
		routes = append(routes, route.Route{Options: route.Options{PasswordSecret: name}})
	}
	got := certs.NewSecrets()
	readSecrets(store, []services.NetworkDefinition{{Routes: routes}}, got)

	_, bad := routesecret.ParsePasswords([]byte("x"))
	want := certs.NewSecrets()
	want.AddPasswords("/good", line)
	want.FailPasswords("/bad", unusable("/bad", bad), false)
	want.FailPasswords("/locked", secrets.ErrLocked, true)
	want.FailCertificate("a.test", secrets.ErrLocked)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCertificateForAnotherHostIsNotSent(t *testing.T) {
	pair, err := certs.SelfSigned() // names no host
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	value := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	value = append(value, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	certificate, err := routesecret.ParseCertificate(value)
	if err != nil {
		t.Fatal(err)
	}

	got := certs.NewSecrets()
	addCertificate(fakeSecrets{"/tls": string(value)}, "/tls", []string{"a.test"}, got)
	want := certs.NewSecrets()
	want.FailCertificate("a.test", unusable("/tls", certificate.CheckHost("a.test")))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
