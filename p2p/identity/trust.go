package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Trust is which authorities a node believes. It is replaced, never modified.
type Trust struct {
	cluster    string
	known      []*authority // oldest first, never empty
	handover   []byte       // by which the newest came, for who has not heard of it
	retired    *authority   // the last that was believed once, nil if none was
	retirement []byte       // by which it went
	checked    *checked     // certificates of those that are believed
	genuine    Verify       // checks signatures
}

const maxChecked = 1 << 14

// checked are certificates whose signatures were found good: each announcement brings its
// signer's again, and each of a leader its warrant.
type checked struct {
	warrant atomic.Pointer[[]byte] // the last

	mu  sync.Mutex
	all map[[sha256.Size]byte]*Certificate
}

func (c *checked) get(sum [sha256.Size]byte) *Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[sum]
}

func (c *checked) add(sum [sha256.Size]byte, good *Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil || len(c.all) >= maxChecked {
		c.all = map[[sha256.Size]byte]*Certificate{}
	}
	c.all[sum] = good
}

// trustIn believes one authority.
func trustIn(caCertificate []byte) (*Trust, error) {
	a, err := parseAuthority(caCertificate)
	if err != nil {
		return nil, err
	}
	return &Trust{cluster: a.cluster(), known: []*authority{a}, checked: new(checked), genuine: ed25519.Verify}, nil
}

// trustOf is what a stored membership tells.
func trustOf(m Membership) (*Trust, error) {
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
			return nil, fmt.Errorf("authority certificate %d is of cluster %q, not of %q", a.Number, a.cluster(), t.cluster)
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

func (t *Trust) newest() *authority { return t.known[len(t.known)-1] }
func (t *Trust) oldest() *authority { return t.known[0] }

// of is the authority of a number, nil if it is not believed.
func (t *Trust) of(number uint64) *authority {
	for _, a := range t.known {
		if a.Number == number {
			return a
		}
	}
	return nil
}

// signer is the authority that signed a document, the newest first.
func (t *Trust) signer(s signed, context string) (*authority, bool) {
	for _, a := range slices.Backward(t.known) {
		if s.verifyBy(t.genuine, a.PublicKey, context) {
			return a, true
		}
	}
	return nil, false
}

// verify checks who signed a certificate; Certificate.Check says whether it holds now.
func (t *Trust) verify(raw []byte) (*Certificate, error) {
	if len(raw) == 0 {
		return nil, ErrNotMember
	}
	sum := sha256.Sum256(raw)
	if c := t.checked.get(sum); c != nil {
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
	t.checked.add(sum, c)
	return c, nil
}
