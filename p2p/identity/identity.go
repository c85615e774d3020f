package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"muster/isolate/lib/durable"
)

// Files in the identity directory, readable by their owner only.
const (
	keyFile        = "node.key"        // Ed25519 private key, 64 bytes
	membershipFile = "membership.json" // JSON-encoded Membership
)

// Membership holds the credentials that make a node a cluster member. It is written atomically when the node is
// admitted.
type Membership struct {
	CACertificate []byte `json:"ca_certificate"`
	Certificate   []byte `json:"certificate"` // this node's certificate

	// The remaining fields are set during and after a CA rotation.
	Authorities [][]byte `json:"authorities,omitempty"` // certificates of the other trusted CAs
	Handover    []byte   `json:"handover,omitempty"`    // signed document that introduced the newest CA
	Retired     []byte   `json:"retired,omitempty"`     // certificate of the most recently retired CA
	Retirement  []byte   `json:"retirement,omitempty"`
}

// Identity is a node's key and verified membership, as loaded from disk.
type Identity struct {
	dir        string
	Key        ed25519.PrivateKey
	Peer       PeerID
	Cluster    string
	mu         sync.Mutex // serializes changes to the trusted CAs and the certificate, including disk writes
	trust      atomic.Pointer[TrustStore]
	credential atomic.Pointer[credential]

	knowsRemovals func() bool // see AcceptExpiredIf; may be nil
}

// credential is a node's certificate in both encoded and decoded form. A renewal replaces it as a whole.
type credential struct {
	raw []byte
	*Certificate
}

// Prepare creates a node key in dir if there is none, and returns its peer ID.
func Prepare(dir string) (PeerID, error) {
	_, p, err := EnsureKey(dir)
	return p, err
}

// EnsureKey returns the node key in dir and its peer ID, creating the key if necessary.
func EnsureKey(dir string) (ed25519.PrivateKey, PeerID, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, "", fmt.Errorf("identity directory: %w", err)
	}
	path := filepath.Join(dir, keyFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		_, key, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			return nil, "", fmt.Errorf("generate node key: %w", err)
		}
		if err := durable.WriteFile(path, key, 0o600); err != nil {
			return nil, "", fmt.Errorf("store node key: %w", err)
		}
		raw = key
	} else if err != nil {
		return nil, "", fmt.Errorf("read node key: %w", err)
	}
	p, err := keyPeer(raw)
	if err != nil {
		return nil, "", fmt.Errorf("node key %s: %w", path, err)
	}
	return raw, p, nil
}

func keyPeer(raw []byte) (PeerID, error) {
	if len(raw) != ed25519.PrivateKeySize {
		return "", fmt.Errorf("%d bytes, not %d", len(raw), ed25519.PrivateKeySize)
	}
	key, err := crypto.UnmarshalEd25519PrivateKey(raw)
	if err != nil {
		return "", err
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return "", err
	}
	return PeerOf(id), nil
}

// Install verifies that a membership matches the key in dir, and stores it there.
func Install(dir string, m Membership) error {
	key, p, err := EnsureKey(dir)
	if err != nil {
		return err
	}
	id, err := newIdentity(dir, key, p, m)
	if err != nil {
		return fmt.Errorf("install membership: %w", err)
	}
	if err := id.credential.Load().Check(p, time.Now()); err != nil {
		return fmt.Errorf("install membership: %w", err)
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("install membership: %w", err)
	}
	if err := durable.WriteFile(filepath.Join(dir, membershipFile), raw, 0o600); err != nil {
		return fmt.Errorf("install membership: %w", err)
	}
	return nil
}

func newIdentity(dir string, key ed25519.PrivateKey, p PeerID, m Membership) (*Identity, error) {
	t, err := trustOf(m)
	if err != nil {
		return nil, err
	}
	id := &Identity{dir: dir, Key: key, Peer: p, Cluster: t.cluster}
	id.trust.Store(t)
	return id, id.setCertificate(m.Certificate)
}

// Certificate returns this node's certificate.
func (id *Identity) Certificate() *Certificate { return id.credential.Load().Certificate }

// Credential returns this node's certificate in its signed encoding.
func (id *Identity) Credential() []byte { return id.credential.Load().raw }

// TrustedCARange returns the numbers of the oldest and the newest CA that this node trusts.
func (id *Identity) TrustedCARange() (oldest, newest uint64) {
	t := id.trust.Load()
	return t.oldest().Number, t.newest().Number
}

// Verify decodes a certificate and checks that a trusted CA signed it. Use Certificate.Check to check its peer and
// expiry.
func (id *Identity) Verify(certificate []byte) (*Certificate, error) {
	return id.trust.Load().verify(certificate)
}

// SetVerifier replaces the function that verifies signatures. It is meant for simulations.
func (id *Identity) SetVerifier(verify Verify) {
	t := *id.trust.Load()
	t.verifySignature = verify
	id.trust.Store(&t)
}

// ClusterName returns the name that the cluster was given when it was created.
func (id *Identity) ClusterName() string { return id.ca().Name }

// Token builds a join token from a secret and the addresses of members.
func (id *Identity) Token(secret []byte, addresses []string) Token {
	return NewToken(id.ca().raw, secret, addresses)
}

// ca returns the CA that signed this node's certificate.
func (id *Identity) ca() *authority {
	t := id.trust.Load()
	if a := t.byNumber(id.credential.Load().Signer); a != nil {
		return a
	}
	return t.newest()
}

// setCertificate verifies that certificate was issued to this node, and starts using it.
func (id *Identity) setCertificate(certificate []byte) error {
	c, err := id.trust.Load().verify(certificate)
	if err != nil {
		return err
	}
	if c.Peer != id.Peer {
		return fmt.Errorf("%w: the certificate is for peer %s, but this node is %s", ErrNotMember, c.Peer, id.Peer)
	}
	id.credential.Store(&credential{certificate, c})
	return nil
}

// Membership returns this node's membership in the form that is stored on disk.
func (id *Identity) Membership() Membership {
	t, ca := id.trust.Load(), id.ca()
	m := Membership{
		CACertificate: ca.raw, Certificate: id.credential.Load().raw, Handover: t.handover, Retirement: t.retirement,
	}
	for _, a := range t.known {
		if a != ca {
			m.Authorities = append(m.Authorities, a.raw)
		}
	}
	if t.retired != nil {
		m.Retired = t.retired.raw
	}
	return m
}

// Load reads the identity in dir. It returns ErrNoIdentity if the node has not joined a cluster.
func Load(dir string) (*Identity, error) {
	m, err := readMembership(dir)
	if err != nil {
		return nil, err
	}
	key, p, err := EnsureKey(dir)
	if err != nil {
		return nil, err
	}
	id, err := newIdentity(dir, key, p, m)
	if err != nil {
		return nil, fmt.Errorf("membership in %s: %w", dir, err)
	}
	return id, nil
}

// HasMembership reports whether the node in dir is or was a member of a cluster.
func HasMembership(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, membershipFile))
	return err == nil
}

// Expired reports whether the certificate of the node in dir has expired. Such a node may join again with the same key,
// because a member whose list of removed members may be outdated rejects its certificate.
func Expired(dir string, now time.Time) bool {
	id, err := Load(dir)
	return err == nil && now.After(id.credential.Load().NotAfter)
}

// Supersedes reports whether a join token comes from a newer CA of the same cluster than the certificate of the node in
// dir. If so, the node has missed a CA rotation and must join again with its existing key.
func Supersedes(dir string, t Token) bool {
	id, err := Load(dir)
	if err != nil || id.Cluster != t.Cluster() {
		return false
	}
	for _, a := range id.trust.Load().known {
		if digest(a.raw) == t.Digest {
			return a.Number > id.credential.Load().Signer
		}
	}
	return true
}

// LoadMembership returns the stored membership of the node in dir, whether or not the node is running.
func LoadMembership(dir string) (Membership, error) {
	id, err := Load(dir)
	if err != nil {
		return Membership{}, err
	}
	return id.Membership(), nil
}

// LoadCertificate returns the certificate of the node in dir.
func LoadCertificate(dir string) (Certificate, error) {
	id, err := Load(dir)
	if err != nil {
		return Certificate{}, err
	}
	return *id.credential.Load().Certificate, nil
}

func readMembership(dir string) (m Membership, _ error) {
	raw, err := os.ReadFile(filepath.Join(dir, membershipFile))
	if errors.Is(err, fs.ErrNotExist) {
		return m, fmt.Errorf("%w (%s)", ErrNoIdentity, dir)
	}
	if err != nil {
		return m, fmt.Errorf("read membership: %w", err)
	}
	if err := json.Unmarshal(raw, &m); err != nil {
		return m, fmt.Errorf("read membership: %w", err)
	}
	return m, nil
}
