package secure

import (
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
	"time"
)

// Authority certifies nodes to HTTP clients. Its key follows from that of the cluster's
// authority, so each leader has the same and nothing more is to be kept. It is of another
// kind, for browsers and older Java know no Ed25519.
type Authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Validity is how long a node's certificate counts. Nodes renew them long before.
const Validity = 90 * 24 * time.Hour

// Roots count from long ago: the clocks of machines without a battery start there.
var (
	rootFrom  = time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
	rootUntil = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
)

// NewAuthority derives the authority from the private key of the cluster's, of which number
// counts the changes.
func NewAuthority(cluster string, number uint64, key []byte) (*Authority, error) {
	if len(key) == 0 {
		return nil, errors.New("this node does not hold the authority's key")
	}
	a := &Authority{}
	for i := byte(0); a.key == nil; i++ { // not each number of 32 bytes is a key: one in 2^32 is not
		scalar, err := hkdf.Key(sha256.New, key, nil, "muster: authority of HTTP certificates "+string('0'+rune(i)), 32)
		if err != nil {
			return nil, err
		}
		a.key, _ = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar)
	}
	name := "muster cluster " + cluster
	if number > 0 {
		name = fmt.Sprintf("%s, authority %d", name, number)
	}
	public, err := x509.MarshalPKIXPublicKey(&a.key.PublicKey)
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(public)
	root := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(id[:16]), SubjectKeyId: id[:20],
		Subject: pkix.Name{CommonName: name}, NotBefore: rootFrom, NotAfter: rootUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	// Without a random source the signature is deterministic (RFC 6979), so every leader makes the same bytes.
	raw, err := x509.CreateCertificate(nil, root, root, &a.key.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	a.certificate, err = x509.ParseCertificate(raw)
	return a, err
}

// PEM is what clients trust nodes by.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw})
}

const maxNames = 64 // of one node

const maxHostName = 253 // characters

var hostNameForm = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?$`)

func isHostName(name string) bool { return len(name) <= maxHostName && hostNameForm.MatchString(name) }

// Names are those of a list that a certificate can hold, each once.
func Names(list []string) (out []string) {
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

// Certify signs a certificate for a node's public key, in PKIX form, and the names and IP
// addresses that clients call it by.
func (a *Authority) Certify(public []byte, names []string, now time.Time) ([]byte, error) {
	key, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("public key: %w", err)
	}
	if len(names) == 0 || len(names) > maxNames {
		return nil, fmt.Errorf("%d names, not 1 to %d", len(names), maxNames)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	leaf := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: names[0]},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.Add(Validity), // clocks differ
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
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
