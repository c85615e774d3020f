package tlscert

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"
)

// CA is the CA for the nodes' HTTP certificates. Its key is derived from the cluster's CA key, so every leader
// computes the same key and nothing else has to be stored. It uses ECDSA because browsers and older Java versions do
// not support Ed25519.
type CA struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Validity is the lifetime of a node's certificate. Nodes renew it long before it expires.
const Validity = 90 * 24 * time.Hour

// The root certificate's validity starts far in the past, because machines without a battery-backed clock boot with an
// old date.
var (
	rootFrom  = time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
	rootUntil = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
)

// NewCA derives the CA from the cluster's private CA key. number is the number of CA rotations so far.
func NewCA(cluster string, number uint64, key []byte) (*CA, error) {
	if len(key) == 0 {
		return nil, errors.New("this node does not have the CA's private key")
	}
	private, id, err := deriveKey(key, "muster: authority of HTTP certificates ")
	if err != nil {
		return nil, err
	}
	name := "muster cluster " + cluster
	if number > 0 {
		name = fmt.Sprintf("%s, authority %d", name, number)
	}
	certificate, err := selfSign(&x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(id[:16]), SubjectKeyId: id[:20],
		Subject: pkix.Name{CommonName: name}, NotBefore: rootFrom, NotAfter: rootUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, private)
	return &CA{certificate: certificate, key: private}, err
}

// deriveKey returns the key for a purpose, and the digest of its public key.
func deriveKey(secret []byte, purpose string) (key *ecdsa.PrivateKey, id [sha256.Size]byte, _ error) {
	for i := byte(0); key == nil; i++ { // retry, because one in 2^32 scalars is not a valid key
		scalar, err := hkdf.Key(sha256.New, secret, nil, purpose+string('0'+rune(i)), 32)
		if err != nil {
			return nil, id, err
		}
		key, _ = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	return key, sha256.Sum256(public), err
}

// selfSign signs without a random source. The signature is then deterministic (RFC 6979), so every leader produces an
// identical certificate.
func selfSign(root *x509.Certificate, key *ecdsa.PrivateKey) (*x509.Certificate, error) {
	raw, err := x509.CreateCertificate(nil, root, root, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(raw)
}

// CACache caches the results of NewCA, which costs more than issuing a certificate. It gains one entry per CA
// rotation. The zero value is ready for concurrent use.
type CACache struct{ cache sync.Map }

// Get returns the result of NewCA for the same arguments, from the cache if possible.
func (c *CACache) Get(cluster string, number uint64, key []byte) (*CA, error) {
	id := sha256.Sum256(fmt.Appendln(nil, cluster, number, key))
	if a, ok := c.cache.Load(id); ok {
		return a.(*CA), nil
	}
	a, err := NewCA(cluster, number, key)
	if err == nil {
		c.cache.Store(id, a)
	}
	return a, err
}

// PEM returns the CA certificate that clients need to verify nodes.
func (a *CA) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw})
}

// DER returns the CA certificate in the form from which its fingerprint is computed.
func (a *CA) DER() []byte { return a.certificate.Raw }

const maxNames = 64 // maximum number of names per certificate

const maxHostName = 253 // maximum length of a host name

var hostNameForm = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?$`)

func isHostName(name string) bool { return len(name) <= maxHostName && hostNameForm.MatchString(name) }

// ValidNames returns the entries of list that are valid in a certificate, without duplicates and limited to maxNames.
func ValidNames(list []string) (out []string) {
	for _, name := range list {
		if ip, err := netip.ParseAddr(name); err == nil {
			name = ip.WithZone("").String()
		} else if !isHostName(name) {
			continue
		}
		if !slices.Contains(out, name) && len(out) < maxNames {
			out = append(out, name)
		}
	}
	return out
}

// IssueForNode issues a certificate for a node's public key, in PKIX form, and for the given host names and IP
// addresses.
func (a *CA) IssueForNode(public []byte, names []string, now time.Time) ([]byte, error) {
	key, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("public key: %w", err)
	}
	if len(names) == 0 || len(names) > maxNames {
		return nil, fmt.Errorf("a certificate needs 1 to %d names, but %d were given", maxNames, len(names))
	}
	leaf := newLeaf(names[0], now)
	for _, name := range names {
		if ip, err := netip.ParseAddr(name); err == nil {
			leaf.IPAddresses = append(leaf.IPAddresses, ip.WithZone("").AsSlice())
		} else if isHostName(name) {
			leaf.DNSNames = append(leaf.DNSNames, name)
		} else {
			return nil, fmt.Errorf("%q is neither a host name nor an IP address", name)
		}
	}
	return x509.CreateCertificate(rand.Reader, leaf, a.certificate, key, a.key)
}

// IsIssuerOf reports whether a certificate names this CA as its issuer. It does not verify the signature.
func (a *CA) IsIssuerOf(leaf *x509.Certificate) bool {
	return bytes.Equal(leaf.AuthorityKeyId, a.certificate.SubjectKeyId)
}

// newLeaf returns the template of a server certificate. CreateCertificate gives it a random serial number.
func newLeaf(name string, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.Add(Validity), // backdated to allow for clock skew
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
}
