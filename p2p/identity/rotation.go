package identity

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"muster/isolate/lib/durable"
)

// A CA rotation has three steps, which the leader announces. First a new CA is introduced, and members trust both CAs.
// Then the new CA starts issuing certificates. Finally the old CA is retired. Each step is signed by a CA that members
// already trust, so a node cannot introduce a CA merely by claiming to be the leader.
//
// The cluster ID remains the digest of the first CA. Later CA certificates and join tokens contain that ID. The
// alternatives are worse: cross-signed certificates would be twice as large forever, and creating a new cluster would
// stop all tasks.

const (
	handoverContext   = "muster handover 1\x00"
	retirementContext = "muster retirement 1\x00"
	maxTrustedCAs     = 4 // maximum number of CAs that are trusted at the same time
)

var (
	// ErrConflictingCA means that two different CAs claim to be the cluster's next CA.
	ErrConflictingCA = errors.New("a different CA with the same number already exists")
	// ErrNotStored means that a rotation step was not applied because it could not be written to disk.
	ErrNotStored = errors.New("failed to store the CA update")
	// ErrRetired means that a certificate was signed by a CA that is no longer trusted.
	ErrRetired = fmt.Errorf("%w: it was issued by a CA that this cluster has retired; rejoin with a new token for its role (muster token create --role ROLE, muster join)", ErrNotMember)
)

// handover is the document that introduces a new CA. It is signed by the previous CA.
type handover struct {
	Cluster string `json:"cluster"`
	Next    []byte `json:"next"` // certificate of the new CA
}

// retirement is a document that ends the trust in old CAs. It is signed by the new CA and applies to all earlier CAs.
type retirement struct {
	Cluster string `json:"cluster"`
	Number  uint64 `json:"number"` // number of the signing CA
}

// withHandover returns the set of trusted CAs, extended by the new CA from a handover document. It returns t unchanged
// if the new CA is already trusted.
func (t *TrustStore) withHandover(raw []byte) (*TrustStore, error) {
	var h handover
	s, err := decodeSigned(raw, 2*maxCertificate, &h)
	if err != nil {
		return t, fmt.Errorf("CA handover: %w", err)
	}
	by, ok := t.signer(s, handoverContext)
	if !ok || h.Cluster != t.cluster {
		return t, errors.New("CA handover: not signed by a trusted CA")
	}
	next, err := parseAuthority(h.Next)
	if err != nil {
		return t, fmt.Errorf("CA handover: %w", err)
	}
	if next.cluster() != t.cluster || next.Number != by.Number+1 {
		return t, fmt.Errorf("CA handover: CA %d of cluster %.64q is not the successor of CA %d of cluster %q",
			next.Number, next.cluster(), by.Number, t.cluster)
	}
	if known := t.byNumber(next.Number); known != nil {
		if !bytes.Equal(known.raw, next.raw) {
			return t, fmt.Errorf("handover to CA %d: %w", next.Number, ErrConflictingCA)
		}
		return t, nil
	}
	if len(t.known) >= maxTrustedCAs {
		return t, fmt.Errorf("CA handover: cannot trust more than %d CAs at the same time", maxTrustedCAs)
	}
	u := *t
	u.known = append(slices.Clone(t.known), next)
	u.handover = raw
	return &u, nil
}

// withRetirement applies a retirement document. It returns the set of trusted CAs without the CAs that are older than
// the document's signer.
func (t *TrustStore) withRetirement(raw []byte) (*TrustStore, error) {
	var r retirement
	s, err := decodeSigned(raw, maxCertificate, &r)
	if err != nil {
		return t, fmt.Errorf("CA retirement: %w", err)
	}
	by, ok := t.signer(s, retirementContext)
	if !ok || r.Cluster != t.cluster || by.Number != r.Number {
		return t, errors.New("CA retirement: not signed by a trusted CA")
	}
	i := slices.Index(t.known, by)
	if i == 0 {
		return t, nil
	}
	u := *t
	u.known, u.retired, u.retirement, u.verified = slices.Clone(t.known[i:]), t.known[i-1], raw, new(verifiedCache)
	return &u, nil
}

// NewSuccessor creates a successor to this CA. It also returns a handover document, in which this CA vouches for its
// successor.
func (a CA) NewSuccessor() (next CA, introduced []byte, err error) {
	ca, err := parseAuthority(a.CACertificate)
	if err != nil {
		return next, nil, err
	}
	certificate, key, err := mintAuthority(authority{
		Name: ca.Name, Created: time.Now().UTC().Truncate(time.Second), Cluster: ca.cluster(), Number: ca.Number + 1,
		Edition: ca.Edition,
	})
	if err != nil {
		return next, nil, err
	}
	introduced, err = sign(a.CAKey, handoverContext, handover{Cluster: ca.cluster(), Next: certificate})
	return CA{CACertificate: certificate, CAKey: key}, introduced, err
}

// Retire returns a signed document that retires all CAs older than this one.
func (a CA) Retire() ([]byte, error) {
	ca, err := parseAuthority(a.CACertificate)
	if err != nil {
		return nil, err
	}
	return sign(a.CAKey, retirementContext, retirement{Cluster: ca.cluster(), Number: ca.Number})
}

// Generation returns how many CAs the cluster had before this one.
func (a CA) Generation() uint64 {
	var ca authority
	if _, err := decodeSigned(a.CACertificate, maxCertificate, &ca); err != nil {
		return 0
	}
	return ca.Number
}

// Fingerprint returns a short hash by which operators can compare CAs.
func (a CA) Fingerprint() string {
	d := digest(a.CACertificate)
	return hex.EncodeToString(d[:8])
}

// ApplyHandover makes the stopped node in dir trust the new CA from a handover document. The document must be signed by
// a CA that the node already trusts.
func ApplyHandover(dir string, introduced []byte) error {
	id, err := Load(dir)
	if err != nil {
		return err
	}
	_, err = id.ApplyRotation(introduced, nil)
	return err
}

// TrustsCA reports whether the node in dir trusts a CA.
func TrustsCA(dir string, a CA) (bool, error) {
	id, err := Load(dir)
	if err != nil {
		return false, err
	}
	known := id.trust.Load().byNumber(a.Generation())
	return known != nil && bytes.Equal(known.raw, a.CACertificate), nil
}

// ApplyRotation applies a handover document, which introduces a new CA, and a retirement document, which retires old
// CAs. Either may be empty. Both are verified, so they may come from any source. It reports whether the set of trusted
// CAs changed.
//
// If the retirement would invalidate this node's own certificate, it is not applied and ErrRetired is returned. The
// node must then renew its certificate or join the cluster again.
func (id *Identity) ApplyRotation(introduced, retired []byte) (news bool, err error) {
	id.mu.Lock()
	defer id.mu.Unlock()
	t := id.trust.Load()
	next := t
	if len(introduced) > 0 && !bytes.Equal(introduced, t.handover) {
		next, err = next.withHandover(introduced)
	}
	if err == nil && len(retired) > 0 && !bytes.Equal(retired, t.retirement) {
		var later *TrustStore
		if later, err = next.withRetirement(retired); err == nil && later.oldest().Number > id.credential.Load().Signer {
			err = ErrRetired
		} else {
			next = later
		}
	}
	if next == t {
		return false, err
	}
	if serr := id.persistAndApply(next, id.credential.Load().raw); serr != nil {
		return false, fmt.Errorf("%w: %w", ErrNotStored, serr)
	}
	return true, err
}

// Renew verifies and stores a new certificate for this node.
func (id *Identity) Renew(certificate []byte) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.persistAndApply(id.trust.Load(), certificate)
}

// persistAndApply writes the trusted CAs and this node's certificate to disk, and then starts using them.
func (id *Identity) persistAndApply(t *TrustStore, certificate []byte) error {
	next := &Identity{dir: id.dir, Key: id.Key, Peer: id.Peer, Cluster: id.Cluster}
	next.trust.Store(t)
	if err := next.setCertificate(certificate); err != nil {
		return err
	}
	raw, err := json.Marshal(next.Membership())
	if err != nil {
		return err
	}
	if err := durable.WriteFile(filepath.Join(id.dir, membershipFile), raw, 0o600); err != nil {
		return err
	}
	id.trust.Store(t)
	id.credential.Store(next.credential.Load())
	return nil
}
