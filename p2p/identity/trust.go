package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// TrustStore is the set of CAs that a node trusts. It is immutable; changes create a new TrustStore.
type TrustStore struct {
	cluster         string
	known           []*authority   // trusted CAs, oldest first; never empty
	handover        []byte         // signed document that introduced the newest CA; sent to peers that lack it
	retired         *authority     // most recently retired CA, or nil
	retirement      []byte         // signed document in which a newer CA retired the previous CA
	verified        *verifiedCache // cache of signatures that were verified against the trusted CAs
	verifySignature Verify         // verifies signatures
}

const maxVerified = 1 << 14

// verifiedCache caches the results of signature checks. It helps because every announcement repeats its signer's
// certificate, and every leadership announcement repeats the CA's proof of leadership (the warrant).
type verifiedCache struct {
	warrant atomic.Pointer[[]byte] // most recently verified warrant

	mu  sync.Mutex
	all map[[sha256.Size]byte]*Certificate
}

func (c *verifiedCache) get(sum [sha256.Size]byte) *Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[sum]
}

func (c *verifiedCache) add(sum [sha256.Size]byte, good *Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil || len(c.all) >= maxVerified {
		c.all = map[[sha256.Size]byte]*Certificate{}
	}
	c.all[sum] = good
}

// trustIn returns a TrustStore with a single CA.
func trustIn(caCertificate []byte) (*TrustStore, error) {
	a, err := parseAuthority(caCertificate)
	if err != nil {
		return nil, err
	}
	return &TrustStore{cluster: a.cluster(), known: []*authority{a}, verified: new(verifiedCache), verifySignature: ed25519.Verify}, nil
}

// trustOf builds the TrustStore from a stored membership.
func trustOf(m Membership) (*TrustStore, error) {
	t, err := trustIn(m.CACertificate)
	if err != nil {
		return nil, err
	}
	for _, raw := range m.Authorities {
		a, err := parseAuthority(raw)
		if err != nil {
			return nil, err
		}
		if a.cluster() != t.cluster {
			return nil, fmt.Errorf("CA certificate %d belongs to cluster %q, not %q", a.Number, a.cluster(), t.cluster)
		}
		t.known = append(t.known, a)
	}
	slices.SortFunc(t.known, func(a, b *authority) int { return int(a.Number) - int(b.Number) })
	t.handover, t.retirement = m.Handover, m.Retirement
	if len(m.Retired) > 0 {
		if t.retired, err = parseAuthority(m.Retired); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (t *TrustStore) newest() *authority { return t.known[len(t.known)-1] }
func (t *TrustStore) oldest() *authority { return t.known[0] }

// byNumber returns the trusted CA with the given number, or nil.
func (t *TrustStore) byNumber(number uint64) *authority {
	for _, a := range t.known {
		if a.Number == number {
			return a
		}
	}
	return nil
}

// signer returns the trusted CA that signed a document. It tries the newest CA first.
func (t *TrustStore) signer(s signed, context string) (*authority, bool) {
	for _, a := range slices.Backward(t.known) {
		if s.verifyBy(t.verifySignature, a.PublicKey, context) {
			return a, true
		}
	}
	return nil, false
}

// verify decodes a certificate and checks that a trusted CA signed it. Use Certificate.Check to check its peer and
// expiry.
func (t *TrustStore) verify(raw []byte) (*Certificate, error) {
	if len(raw) == 0 {
		return nil, ErrNotMember
	}
	sum := sha256.Sum256(raw)
	if c := t.verified.get(sum); c != nil {
		return c, nil
	}
	c := new(Certificate)
	s, err := decodeSigned(raw, maxCertificate, c)
	if err != nil {
		return nil, fmt.Errorf("%w: malformed", ErrNotMember)
	}
	by, ok := t.signer(s, membershipContext)
	switch {
	case !ok && t.retired != nil && s.verify(t.retired.PublicKey, membershipContext):
		return nil, ErrRetired
	case !ok:
		return nil, fmt.Errorf("%w: not signed by this cluster", ErrNotMember)
	case c.Cluster != t.cluster:
		return nil, fmt.Errorf("%w: it is for cluster %q", ErrNotMember, c.Cluster)
	}
	c.Signer = by.Number
	t.verified.add(sum, c)
	return c, nil
}
