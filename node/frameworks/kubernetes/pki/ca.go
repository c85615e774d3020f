package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"time"
)

const (
	// CALifetime is how long a CA is valid. It is long because a cluster's CAs are never replaced.
	CALifetime = 30 * 365 * 24 * time.Hour
	// Lifetime is how long the certificates of the control plane and the nodes are valid.
	Lifetime = 90 * 24 * time.Hour

	clockSkew = time.Hour // how long before its creation a node's certificate becomes valid
)

// distantPast is the start of all other certificates, so that they work even if the issuer's clock was ahead. Nodes need
// a real start, from which they compute when to renew.
var distantPast = time.Unix(0, 0)

// AdminGroup is the Kubernetes group whose members bypass authorization.
const AdminGroup = "system:masters"

// CA is a certificate authority.
type CA struct {
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// Identity is the subject of a certificate. Every certificate is valid for client authentication.
type Identity struct {
	User   string
	Groups []string
	Hosts  []string // DNS names and IP addresses for which the certificate is also valid as a server's
}

// GenerateCA returns the certificate and private key of a new CA, in PEM.
func GenerateCA(name string) ([]byte, error) {
	return withNewKey(func(key crypto.Signer) ([]byte, error) {
		template := newTemplate(pkix.Name{CommonName: name}, distantPast, CALifetime)
		template.IsCA = true
		template.KeyUsage |= x509.KeyUsageCertSign
		return (&CA{template, key}).create(template, key.Public())
	})
}

// ParseCA parses a result of GenerateCA.
func ParseCA(bundle []byte) (*CA, error) {
	pair, err := tls.X509KeyPair(bundle, bundle)
	if err != nil {
		return nil, fmt.Errorf("parse CA: %w", err)
	}
	return &CA{pair.Leaf, pair.PrivateKey}, nil
}

// Certificate returns the CA's certificate in PEM.
func (ca *CA) Certificate() []byte { return encodeCertificate(ca.cert.Raw) }

// Issue returns a certificate followed by its new private key, in PEM.
func (ca *CA) Issue(id Identity, lifetime time.Duration) ([]byte, error) {
	return withNewKey(func(key crypto.Signer) ([]byte, error) { return ca.sign(id, key.Public(), distantPast, lifetime) })
}

// TLSConfig returns a configuration for either side of a mutually authenticated connection. Its key exists only in
// memory, so its certificate lasts as long as the CA and needs no renewal.
func (ca *CA) TLSConfig(id Identity) (*tls.Config, error) {
	bundle, err := ca.Issue(id, CALifetime)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(bundle, bundle)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(ca.cert)
	return &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: pool,
		ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}

func (ca *CA) sign(id Identity, key crypto.PublicKey, start time.Time, lifetime time.Duration) ([]byte, error) {
	template := newTemplate(pkix.Name{CommonName: id.User, Organization: id.Groups}, start, lifetime)
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if len(id.Hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range id.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return ca.create(template, key)
}

func (ca *CA) create(template *x509.Certificate, key crypto.PublicKey) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, key, ca.key)
	if err != nil {
		return nil, fmt.Errorf("create the certificate of %s: %w", template.Subject.CommonName, err)
	}
	return encodeCertificate(der), nil
}

func newTemplate(subject pkix.Name, start time.Time, lifetime time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject: subject, NotBefore: start, NotAfter: time.Now().Add(lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
}
