package tlscert

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/durable"
)

// ErrNotIssued means that the cluster has not issued a certificate to this node yet.
var ErrNotIssued = errors.New("this node has no TLS certificate yet: the leader normally issues one within seconds")

// NodeCertificate holds the certificate that the cluster has issued to a node. It is stored on disk, because there may
// be no leader when the daemon restarts.
type NodeCertificate struct {
	dir    string
	issued chan struct{} // closed once current is set

	mu      sync.Mutex
	current *tls.Certificate
	request []byte // identifies the request for which the current certificate was issued
	roots   []byte
	pending *ecdsa.PrivateKey // the key for which a certificate has been requested

	wasValid bool          // current was valid when it was set, and Lapsed has not reported it since
	replaced chan struct{} // closed when current is replaced; nil unless Lapsed has reported it
}

const (
	ownFile   = "tls.pem" // holds the request's description, the certificate and the private key
	rootsFile = "ca.pem"

	requestBlock = "MUSTER REQUEST" // PEM type of the request's description

	// A clock before earliestYear has been reset. After a power failure, the leader's may have been reset too, and a
	// renewal would replace a valid certificate with an expired one.
	earliestYear = 2026
)

// LoadStored loads the certificate that is stored in dir, if there is one.
func LoadStored(dir string) (*NodeCertificate, error) {
	i := &NodeCertificate{dir: dir, issued: make(chan struct{})}
	own, err := os.ReadFile(filepath.Join(dir, ownFile))
	if errors.Is(err, fs.ErrNotExist) {
		return i, nil
	}
	if err != nil {
		return nil, err
	}
	if i.roots, err = os.ReadFile(filepath.Join(dir, rootsFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if pair, err := tls.X509KeyPair(own, own); err == nil { // a damaged certificate is requested again
		i.setCurrent(&pair)
		if first, _ := pem.Decode(own); first.Type == requestBlock { // without it, the certificate is requested again
			i.request = first.Bytes
		}
	}
	return i, nil
}

func (i *NodeCertificate) setCurrent(c *tls.Certificate) {
	if i.current == nil {
		close(i.issued)
	}
	if i.replaced != nil {
		close(i.replaced)
		i.replaced = nil
	}
	i.current = c
	i.wasValid = !isInvalid(c.Leaf, time.Now())
}

// Issued returns a channel that is closed once the node has a certificate.
func (i *NodeCertificate) Issued() <-chan struct{} { return i.issued }

// Certificate returns the node's certificate, or ErrNotIssued.
func (i *NodeCertificate) Certificate() (*tls.Certificate, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.current == nil {
		return nil, ErrNotIssued
	}
	return i.current, nil
}

// Roots returns the PEM-encoded CA certificates that clients should trust, or nil if none are known yet.
func (i *NodeCertificate) Roots() []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.roots
}

// NeedsRenewal reports whether a new certificate should be requested. This is the case if the node has no certificate,
// if a third of the certificate's lifetime has passed, or if a leader with a wrong clock has dated it in the future.
func (i *NodeCertificate) NeedsRenewal(now time.Time) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.current == nil || i.roots == nil {
		return true
	}
	return i.current.Leaf.NotAfter.Sub(now) < Validity*2/3 || IsPostdated(i.current.Leaf, now)
}

// Lapsed reports whether a certificate that was valid has become invalid, as it does when a wrong clock is corrected.
// It returns true at most once for each certificate, with a channel that is closed when that one has been replaced.
func (i *NodeCertificate) Lapsed(now time.Time) (replaced <-chan struct{}, lapsed bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.wasValid || !isInvalid(i.current.Leaf, now) {
		return nil, false
	}
	i.wasValid = false
	i.replaced = make(chan struct{})
	return i.replaced, true
}

// IsPostdated reports whether a certificate was issued while the clock was ahead, so that clients reject it.
func IsPostdated(leaf *x509.Certificate, now time.Time) bool {
	return now.Before(leaf.NotBefore) && now.Year() >= earliestYear
}

func isInvalid(leaf *x509.Certificate, now time.Time) bool {
	return now.After(leaf.NotAfter) || IsPostdated(leaf, now)
}

// IssuedFor reports whether the current certificate was issued for the given request, as passed to Install.
func (i *NodeCertificate) IssuedFor(request []byte) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.current != nil && bytes.Equal(i.request, request)
}

// Covers reports whether there is a certificate that is valid for all names.
func (i *NodeCertificate) Covers(names []string) bool {
	c, err := i.Certificate()
	return err == nil && !slices.ContainsFunc(names, func(name string) bool { return c.Leaf.VerifyHostname(name) != nil })
}

// GenerateKey generates the key for the next certificate and returns its public key.
func (i *NodeCertificate) GenerateKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	i.mu.Lock()
	i.pending = key
	i.mu.Unlock()
	return x509.MarshalPKIXPublicKey(&key.PublicKey)
}

// Install stores a newly issued certificate and the CA certificates that clients should trust. The certificate must be
// for the key from the last call to GenerateKey. request is an opaque description of the request, which IssuedFor
// compares later.
func (i *NodeCertificate) Install(certificate, roots, request []byte) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	key, err := x509.MarshalPKCS8PrivateKey(i.pending)
	if err != nil {
		return err
	}
	own := slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: requestBlock, Bytes: request}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	)
	pair, err := tls.X509KeyPair(own, own)
	if err != nil {
		return fmt.Errorf("invalid certificate from the leader: %w", err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(roots) {
		return errors.New("the leader returned no CA certificate")
	}
	if err := os.MkdirAll(i.dir, 0o700); err != nil {
		return err
	}
	if err := durable.WriteFile(filepath.Join(i.dir, rootsFile), roots, 0o644); err != nil {
		return err
	}
	if err := durable.WriteFile(filepath.Join(i.dir, ownFile), own, 0o600); err != nil {
		return err
	}
	i.setCurrent(&pair)
	i.roots, i.request = roots, request
	return nil
}
