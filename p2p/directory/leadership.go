package directory

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/p2p/identity"
)

const (
	MaxVoters = 15
	maxSilent = 128
	maxTerm   = 1 << 62

	// MaxLeap is how far a term may be from the one that is known. Elections raise it by one,
	// and a recovery to the next million.
	MaxLeap = 1 << 32

	takeoverGrace = LeadershipEvery * 3 / 2
)

// Why a leadership is not believed.
var (
	ErrTakeover = errors.New("not a voter of the leadership that is known, whose leader is alive")
	ErrLeap     = errors.New("its term is out of reach of the one that is known")
)

// Leadership is what the leader tells everyone.
type Leadership struct {
	Term    uint64            `json:"term"`
	Leader  identity.PeerID   `json:"leader"`
	Voters  []identity.PeerID `json:"voters"` // the leader among them
	Removed []identity.PeerID `json:"-"`      // former members, whom nobody is to serve: given to Announce
	// Silent are the members that the leader has lately ceased to hear, where not all are
	// connected with each other. Announce fills it in.
	Silent []identity.PeerID `json:"silent,omitempty"`
	// RemovedSum is the digest of the list of Removed, which those ask for who do not have it.
	RemovedSum []byte `json:"removed_sum,omitempty"`

	// Warrant is for this leader in this term, by the cluster's authority: see Authority.Warrant.
	Warrant []byte `json:"warrant,omitempty"`

	Epoch   uint64 `json:"epoch,omitempty"`   // grows with each recovery from the loss of a quorum
	Mandate []byte `json:"mandate,omitempty"` // for that epoch, by the cluster's authority

	// Of the change of the authority, see Authority.Succeed and Retire.
	Handover   []byte `json:"handover,omitempty"`   // to the newest
	Issuing    uint64 `json:"issuing,omitempty"`    // number of the one that makes certificates now
	Retirement []byte `json:"retirement,omitempty"` // of those before the newest
}

// Check: only the leader speaks for a term, and it is one of its voters.
func (l *Leadership) Check(signer identity.PeerID) error {
	switch {
	case l.Leader != signer:
		return fmt.Errorf("leadership: signed by %s, not by its leader %.64q", signer, l.Leader)
	case !slices.Contains(l.Voters, l.Leader):
		return errors.New("leadership: the leader is none of the voters")
	case len(l.Voters) > MaxVoters || len(l.Silent) > maxSilent || len(l.RemovedSum) > sha256.Size:
		return fmt.Errorf("leadership: more than %d voters or %d silent members", MaxVoters, maxSilent)
	case l.Term > maxTerm:
		return fmt.Errorf("leadership: term %d leaves none for the next leader", l.Term)
	}
	for _, p := range slices.Concat(l.Voters, l.Silent) {
		if len(p) > maxLabel {
			return fmt.Errorf("leadership: a peer ID of %d bytes", len(p))
		}
	}
	return nil
}

// Clone shares nothing that a caller may change.
func (l Leadership) Clone() Leadership {
	l.Voters, l.Silent = slices.Clone(l.Voters), slices.Clone(l.Silent)
	return l
}

func (l Leadership) equal(o Leadership) bool {
	return l.Term == o.Term && l.Leader == o.Leader && slices.Equal(l.Voters, o.Voters) && l.Epoch == o.Epoch &&
		bytes.Equal(l.RemovedSum, o.RemovedSum) && bytes.Equal(l.Warrant, o.Warrant) &&
		l.Issuing == o.Issuing && bytes.Equal(l.Mandate, o.Mandate) && bytes.Equal(l.Handover, o.Handover) && bytes.Equal(l.Retirement, o.Retirement)
}

// Leadership is the latest that is known; false as long as none is.
func (d *Directory) Leadership() (Leadership, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		return Leadership{}, false
	}
	return d.leading.Leadership.Clone(), true
}

// applyLeadership: the newer term wins, and within a term its leader's newer
// word; a newer epoch before all.
// A member that was no voter cannot depose a leader that is alive: a new
// leader comes out of the voters that everyone knows, or the old one is gone.
func (d *Directory) applyLeadership(a *Announcement, now time.Time) (bool, error) {
	l, known := a.Leadership, d.leading
	if l.Epoch < d.epoch {
		return false, fmt.Errorf("leadership of %s in epoch %d: %w", l.Leader.Short(), l.Epoch, ErrStale)
	}
	if known == nil || l.Epoch > known.Leadership.Epoch {
		return d.lead(a, now)
	}
	k := known.Leadership
	switch {
	case l.Term < k.Term, l.Term == k.Term && (l.Leader != k.Leader || a.Sequence <= known.Sequence):
		return false, fmt.Errorf("leadership of %s in term %d: %w", l.Leader.Short(), l.Term, ErrStale)
	case l.Term > k.Term && a.Peer != d.self && !slices.Contains(k.Voters, l.Leader) &&
		d.aliveNow(k.Leader, now) && now.Sub(d.heard) < takeoverGrace:
		return false, fmt.Errorf("leadership of %s in term %d: %w", l.Leader.Short(), l.Term, ErrTakeover)
	case l.Term > k.Term && l.Term-k.Term > MaxLeap:
		return false, fmt.Errorf("leadership of %s in term %d after %d: %w", l.Leader.Short(), l.Term, k.Term, ErrLeap)
	}
	return d.lead(a, now)
}

func (d *Directory) lead(a *Announcement, now time.Time) (bool, error) {
	news := d.leading == nil || !d.leading.Leadership.equal(*a.Leadership)
	var before []identity.PeerID
	if d.leading != nil {
		before = d.leading.Leadership.Silent
	}
	missed := d.miss(before, a.Leadership.Silent, now)
	d.leading, d.heard, d.epoch, d.voters = a, now, a.Leadership.Epoch, a.Leadership.Voters
	if news {
		d.led = a.Sequence
	}
	if news || missed {
		d.tell()
	}
	return news, nil
}

func (d *Directory) aliveNow(p identity.PeerID, now time.Time) bool {
	e := d.entries[p]
	return p == d.self || e != nil && d.judged(e, now)
}

// LastVoters are those that this node last heard of, maybe before it was started.
func (d *Directory) LastVoters() []identity.PeerID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.voters
}
