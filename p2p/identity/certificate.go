package identity

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
)

const (
	maxCertificate = 4 << 10 // maximum size of an encoded certificate in bytes
	MaxName        = 253     // maximum length of a node or cluster name in bytes

	// ClockSkew is how far a certificate's start time is backdated, to allow for slow clocks.
	ClockSkew = 24 * time.Hour

	// DefaultValidity is the lifetime of a membership certificate. Access is revoked by removing the member, not by
	// waiting for its certificate to expire. See expiry.go.
	DefaultValidity = 365 * 24 * time.Hour
)

// Context strings that are included in signatures. Each document type has its own string, so that a signature for one
// type is never valid for another.
const (
	authorityContext    = "muster authority 1\x00"
	membershipContext   = "muster membership 1\x00"
	announcementContext = "muster announcement 1\x00"
)

// signed is a document with its signature. The signature covers the exact bytes of Body, so verification needs no
// re-encoding.
type signed struct {
	Body      []byte `json:"body"`
	Signature []byte `json:"signature"`
}

func sign(key ed25519.PrivateKey, context string, body any) ([]byte, error) {
	raw, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	sig := ed25519.Sign(key, append([]byte(context), raw...))
	return json.Marshal(signed{Body: raw, Signature: sig})
}

// Verify reports whether signature is a valid signature of message by key.
type Verify = func(key ed25519.PublicKey, message, signature []byte) bool

func (s signed) verify(key ed25519.PublicKey, context string) bool {
	return s.verifyBy(ed25519.Verify, key, context)
}

func (s signed) verifyBy(verify Verify, key ed25519.PublicKey, context string) bool {
	return len(key) == ed25519.PublicKeySize && verify(key, append([]byte(context), s.Body...), s.Signature)
}

// decodeSigned decodes a signed document into body without verifying the signature. This is needed for a CA
// certificate, which contains the key that verifies it.
func decodeSigned(raw []byte, limit int, body any) (signed, error) {
	var s signed
	if len(raw) > limit {
		return s, fmt.Errorf("signed document of %d bytes exceeds the limit of %d bytes", len(raw), limit)
	}
	if err := json.Unmarshal(raw, &s); err != nil {
		return s, err
	}
	return s, json.Unmarshal(s.Body, body)
}

// Certificate states that a peer is a member of a cluster.
type Certificate struct {
	Cluster   string    `json:"cluster"`
	Peer      PeerID    `json:"peer"`
	Name      string    `json:"name"`
	Role      string    `json:"role,omitempty"`    // node role, as named in the replicated state; "" is unrestricted
	Secured   bool      `json:"secured,omitempty"` // the cluster was secured when the certificate was issued
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`

	Signer uint64 `json:"-"` // number of the CA that signed the certificate
}

// Issued returns when the certificate was signed, and the number of the CA that signed it.
func (c *Certificate) Issued() (at time.Time, by uint64) { return c.NotBefore.Add(ClockSkew), c.Signer }

// Check returns an error if the certificate is for another peer or has expired. It accepts a certificate whose start
// time is in the future, because the local clock may be behind. This is common on machines without a battery-backed
// clock.
func (c *Certificate) Check(peer PeerID, now time.Time) error {
	switch {
	case c.Peer != peer:
		return fmt.Errorf("%w: it is for %s", ErrNotMember, c.Peer)
	case now.After(c.NotAfter):
		return fmt.Errorf("%w: it expired %s", ErrNotMember, c.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// SignCertificate issues a membership certificate with the cluster's CA. The start time is backdated by ClockSkew.
func SignCertificate(caCertificate, caKey []byte, peer PeerID, name, role string, validity time.Duration) ([]byte, error) {
	return CA{CACertificate: caCertificate, CAKey: caKey, Validity: validity}.IssueCertificate(peer, name, role)
}

// IssueCertificate signs a certificate for a member.
func (a CA) IssueCertificate(peer PeerID, name, role string) ([]byte, error) {
	caKey, validity := a.CAKey, a.Validity
	if _, err := peer.PublicKey(); err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	if err := CheckName(name); err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	ca, err := parseAuthority(a.CACertificate)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	if len(caKey) != ed25519.PrivateKeySize || !ed25519.PrivateKey(caKey).Public().(ed25519.PublicKey).Equal(ed25519.PublicKey(ca.PublicKey)) {
		return nil, errors.New("sign certificate: the key does not belong to the CA")
	}
	if validity == 0 {
		validity = DefaultValidity
	}
	now := time.Now().UTC().Truncate(time.Second)
	if now.Before(ca.Created) {
		now = ca.Created // the local clock is behind, so use the CA's creation time
	}
	return sign(caKey, membershipContext, Certificate{
		Cluster: ca.cluster(), Peer: peer, Name: name, Role: role, Secured: a.Secured,
		NotBefore: now.Add(-ClockSkew), NotAfter: now.Add(validity),
	})
}

// CheckName returns an error unless a node or cluster name is printable and has a valid length.
func CheckName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("name is %d bytes long, must be 1 to %d", len(name), MaxName)
	}
	if strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return fmt.Errorf("name %q contains non-printable characters", name)
	}
	return nil
}
