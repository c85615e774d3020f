package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/node/netmap/route"
)

// File is the name of the file in which an ingress node stores its certificate Bundle.
const File = "certificates.json"

// Bundle holds the certificates and password files of an ingress node.
type Bundle struct {
	Thumbprint string `json:"thumbprint,omitempty"` // thumbprint of the ACME account key; not secret
	// PEM holds each certificate chain together with its private key. Map keys start with the certificate's source,
	// such as "acme/".
	PEM map[string]string `json:"pem,omitempty"`
	// Passwords holds the htpasswd files of the routes, by the name of their secret. Nodes store it in PasswordsFile.
	Passwords map[string]string `json:"passwords,omitempty"`
	// Failures explains the missing entries. Nodes do not store it.
	Failures map[string]Failure `json:"failures,omitempty"`
}

// Certificate is a parsed certificate chain with its private key.
type Certificate struct {
	tls.Certificate
	Source route.CertificateSource
}

// Set is a collection of parsed certificates, indexed by host name. It is immutable, and the zero value is empty.
type Set struct {
	Thumbprint string
	byName     map[string][]*Certificate // by DNS name, which may be a wildcard; most recently issued first
}

// Load reads the certificates in dir. If there is no file yet, it returns an empty set.
func Load(dir string) (*Set, error) {
	b, err := readBundle(dir)
	return b.parse(), err
}

func readBundle(dir string) (b Bundle, err error) {
	data, err := os.ReadFile(filepath.Join(dir, File))
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &b)
	}
	if err != nil {
		return Bundle{}, fmt.Errorf("read ingress certificates: %w", err)
	}
	return b, nil
}

// parse converts a Bundle to a Set. It skips entries that cannot be parsed, and their hosts are later reported as
// having no certificate.
func (b Bundle) parse() *Set {
	s := &Set{Thumbprint: b.Thumbprint, byName: map[string][]*Certificate{}}
	parsed := map[string]tls.Certificate{} // thousands of hosts may share the certificate of a secret
	for key, text := range b.PEM {
		pair, found := parsed[text]
		if !found {
			pair, _ = parsePair(text) // returns the zero value with an error
			parsed[text] = pair
		}
		if pair.Leaf == nil {
			continue
		}
		source, host, _ := strings.Cut(key, "/")
		c := &Certificate{pair, route.CertificateSource(source)}
		names := pair.Leaf.DNSNames
		if c.Source == route.SecretCertificate { // its other names may belong to other users
			names = []string{host}
		}
		for _, name := range names {
			name = strings.ToLower(name)
			s.byName[name] = append(s.byName[name], c)
		}
	}
	for _, list := range s.byName {
		slices.SortFunc(list, func(a, b *Certificate) int { return b.Leaf.NotBefore.Compare(a.Leaf.NotBefore) })
	}
	return s
}

func parsePair(text string) (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(text), []byte(text))
}

// Select returns the certificate for a host, or nil if there is none. It prefers currently valid certificates. An
// expired or not yet valid certificate is returned only as a last resort.
func (s *Set) Select(host string, source route.CertificateSource) *Certificate {
	auto := []route.CertificateSource{route.FileCertificate, route.ACMECertificate, route.ClusterCertificate}
	switch source {
	case route.AutoCertificate, "":
		return s.selectFrom(host, auto...)
	case route.SecretCertificate: // the host's earlier certificate serves until the secret has arrived
		return s.selectFrom(host, slices.Insert(auto, 0, source)...)
	}
	return s.selectFrom(host, source)
}

func (s *Set) selectFrom(host string, sources ...route.CertificateSource) *Certificate {
	_, parent, _ := strings.Cut(host, ".")
	candidates, now := slices.Concat(s.byName[host], s.byName["*."+parent]), time.Now()
	var invalid *Certificate
	for _, source := range sources {
		for _, c := range candidates {
			switch {
			case c.Source != source:
			case now.After(c.Leaf.NotBefore) && now.Before(c.Leaf.NotAfter):
				return c
			case invalid == nil:
				invalid = c
			}
		}
	}
	return invalid
}

// SelfSigned returns a new certificate that no client trusts.
func SelfSigned() (*tls.Certificate, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "muster ingress: no certificate for this host"},
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(10, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// encodePair returns a chain and its private key in PEM form.
func encodePair(chain [][]byte, key any) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}
	var text []byte
	for _, c := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
	}
	return string(append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})...)), nil
}

// renewalDue reports whether less than a third of a certificate's lifetime is left.
func renewalDue(leaf *x509.Certificate, now time.Time) bool {
	return leaf.NotAfter.Sub(now) < leaf.NotAfter.Sub(leaf.NotBefore)/3
}
