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
	MaxNames  = 4 // maximum number of DNS names of the cluster
	maxTerm   = 1 << 62

	// MaxTermJump is the maximum amount by which an announced term may exceed the known term. An election raises the
	// term by one, and a recovery raises it to the next million.
	MaxTermJump = 1 << 32

	takeoverGrace = 6 * time.Second // how long a node is assumed to still lead after its last announcement
)

// Reasons for rejecting a leadership announcement.
var (
	ErrTakeover = errors.New("the sender is not a voter under the current leader, which is still alive")
	ErrTermJump = errors.New("its term is too far ahead of the current term")
)

// Leadership describes the current leader, its term and the voters. The leader announces it to all nodes.
type Leadership struct {
	Term    uint64            `json:"term"`
	Leader  identity.PeerID   `json:"leader"`
	Voters  []identity.PeerID `json:"voters"` // the Raft voters, including the leader
	Removed []identity.PeerID `json:"-"`      // removed members, which all nodes must reject; input to Announce
	// RemovedSum is the digest of Removed. Nodes whose list has a different digest fetch the list from a peer.
	RemovedSum []byte `json:"removed_sum,omitempty"`
	// UsersSum is the digest of the API users. Nodes whose copy has a different digest fetch them from the leader.
	UsersSum []byte `json:"users_sum,omitempty"`
	// Names lists the DNS names of the cluster, at which any voter may be found.
	Names []string `json:"names,omitempty"`

	// Warrant is the CA's signed statement that Leader leads in this term. See Authority.SignLeaderProof.
	Warrant []byte `json:"warrant,omitempty"`

	Epoch   uint64 `json:"epoch,omitempty"`   // increases with each recovery from quorum loss
	Mandate []byte `json:"mandate,omitempty"` // the CA's signed statement that authorizes the epoch

	// State of a CA rotation. See Authority.NewSuccessor and Authority.Retire.
	Handover   []byte `json:"handover,omitempty"`   // signed document that introduces the newest CA
	Issuing    uint64 `json:"issuing,omitempty"`    // number of the CA that currently issues certificates
	Retirement []byte `json:"retirement,omitempty"` // signed document that retires all older CAs
}

// leaderState is what a Directory knows about the leader.
type leaderState struct {
	leading            *Announcement   // latest leadership announcement
	leadershipRevision uint64          // directory revision at the last leadership change
	leaderSince        time.Time       // when this node learned of the current leader
	admittedBy         identity.PeerID // see AdmittedBy
	clusterNames       []string        // see ClusterNames
	led                bool            // whether the cluster had a working leader when the watchers were last notified
	leadsUntil         time.Time       // the leader's last claim to lead is valid until this time
}

// Check verifies that the leadership is signed by its leader, that the leader is one of the voters, and that all fields
// are within their limits.
func (l *Leadership) Check(signer identity.PeerID) error {
	switch {
	case l.Leader != signer:
		return fmt.Errorf("leadership announcement is signed by %s, not by the leader %.64q", signer, l.Leader)
	case !slices.Contains(l.Voters, l.Leader):
		return errors.New("leadership announcement names a leader that is not a voter")
	case len(l.Voters) > MaxVoters || max(len(l.RemovedSum), len(l.UsersSum)) > sha256.Size:
		return fmt.Errorf("leadership announcement lists more than %d voters, or has an oversized digest", MaxVoters)
	case len(l.Names) > MaxNames || slices.ContainsFunc(l.Names, func(name string) bool { return len(name) > maxLabel }):
		return fmt.Errorf("leadership announcement exceeds the limit of %d DNS names of %d bytes", MaxNames, maxLabel)
	case l.Term > maxTerm:
		return fmt.Errorf("leadership announcement has term %d, which is too large", l.Term)
	}
	for _, p := range l.Voters {
		if len(p) > maxLabel {
			return fmt.Errorf("leadership announcement has an invalid peer ID of %d bytes", len(p))
		}
	}
	return nil
}

// Clone returns a copy with its own Voters and Names slices.
func (l Leadership) Clone() Leadership {
	l.Voters = slices.Clone(l.Voters)
	l.Names = slices.Clone(l.Names)
	return l
}

// Equal reports whether two leaderships are the same.
func (l Leadership) Equal(o Leadership) bool {
	return l.Term == o.Term && l.Leader == o.Leader && slices.Equal(l.Voters, o.Voters) && l.Epoch == o.Epoch &&
		slices.Equal(l.Names, o.Names) &&
		bytes.Equal(l.RemovedSum, o.RemovedSum) && bytes.Equal(l.UsersSum, o.UsersSum) && bytes.Equal(l.Warrant, o.Warrant) &&
		l.Issuing == o.Issuing && bytes.Equal(l.Mandate, o.Mandate) && bytes.Equal(l.Handover, o.Handover) && bytes.Equal(l.Retirement, o.Retirement)
}

// Leadership returns the latest known leadership, or false if none is known yet.
func (d *Directory) Leadership() (Leadership, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		return Leadership{}, false
	}
	return d.leading.Leadership.Clone(), true
}

// applyLeadership accepts a leadership announcement if it is newer than the known announcement. It compares the epoch
// first, then the term, and then the sequence number. While the known leader is alive, only one of the known voters can
// replace it.
func (d *Directory) applyLeadership(a *Announcement, now time.Time) (bool, error) {
	l, known := a.Leadership, d.leading
	if l.Epoch < d.epoch {
		return false, fmt.Errorf("rejected leader %s in epoch %d: %w", l.Leader.Short(), l.Epoch, ErrStale)
	}
	if known == nil || l.Epoch > known.Leadership.Epoch {
		return d.setLeadership(a, now)
	}
	k := known.Leadership
	switch {
	case l.Term < k.Term, l.Term == k.Term && (l.Leader != k.Leader || a.Sequence <= known.Sequence):
		return false, fmt.Errorf("rejected leader %s in term %d: %w", l.Leader.Short(), l.Term, ErrStale)
	case l.Term > k.Term && a.Peer != d.self && !slices.Contains(k.Voters, l.Leader) &&
		d.aliveNow(k.Leader, now) && now.Before(d.leadsUntil):
		return false, fmt.Errorf("rejected leader %s in term %d: %w", l.Leader.Short(), l.Term, ErrTakeover)
	case l.Term > k.Term && l.Term-k.Term > MaxTermJump:
		return false, fmt.Errorf("rejected leader %s in term %d (the current term is %d): %w",
			l.Leader.Short(), l.Term, k.Term, ErrTermJump)
	}
	return d.setLeadership(a, now)
}

func (d *Directory) setLeadership(a *Announcement, now time.Time) (bool, error) {
	news := d.leading == nil || !d.leading.Leadership.Equal(*a.Leadership) || !sameCertificate(d.leading, a)
	if d.leading == nil || d.leading.Peer != a.Peer {
		d.leaderSince = now
	}
	d.leading, d.leadsUntil, d.epoch, d.voters = a, now.Add(takeoverGrace), a.Leadership.Epoch, a.Leadership.Voters
	d.clusterNames = a.Leadership.Names
	if e := d.entries[a.Peer]; e != nil { // only direct contact shows whether the leader is alive
		e.report = unreported
		d.updateLiveness(a.Peer, e, now)
	}
	if news {
		d.leadershipRevision = d.notifyChanged(a.Peer)
	}
	return news, nil
}

// ConfirmLeader records that a peer's heartbeat says that the peer is still the leader. The claim expires together with
// the heartbeat.
func (d *Directory) ConfirmLeader(p identity.PeerID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if e := d.entries[p]; e != nil && d.leading != nil && d.leading.Peer == p {
		d.leadsUntil = e.until
		d.updateLed(now)
	}
}

// HasLiveLeader reports whether the cluster has a working leader. This is true if this node is the last announced
// leader, or if that leader is alive and its heartbeats still claim leadership. The claim matters because a leader that
// has lost its quorum keeps sending heartbeats.
func (d *Directory) HasLiveLeader(now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.updateLed(now)
	return d.led
}

// updateLed notifies the watchers if the result of HasLiveLeader has changed. The caller must hold d.mu.
//
// Readers call it too. The result depends on the time, so a reader can see a brief lapse that UpdateLiveness misses. If
// that lapse were not recorded, its end would be no change, and the reader would wait forever.
func (d *Directory) updateLed(now time.Time) {
	led := d.leader() == d.self || d.aliveNow(d.leader(), now) && now.Before(d.leadsUntil)
	if led != d.led {
		d.led = led
		d.notifyChanged(d.leader())
	}
}

// Leader returns the node that last announced itself as the leader, or "" if there is none.
func (d *Directory) Leader() identity.PeerID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leader()
}

func (d *Directory) leader() identity.PeerID {
	if d.leading == nil {
		return ""
	}
	return d.leading.Peer
}

// IsVoter reports whether a node is one of the last known voters.
func (d *Directory) IsVoter(p identity.PeerID) bool { return slices.Contains(d.LastVoters(), p) }

func (d *Directory) aliveNow(p identity.PeerID, now time.Time) bool {
	e := d.entries[p]
	return p == d.self || e != nil && d.entryAlive(e, now)
}

// LastVoters returns the last known voters, which may have been restored from before a restart.
func (d *Directory) LastVoters() []identity.PeerID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.voters
}

// ClusterNames returns the last known DNS names of the cluster, which may have been restored from before a restart. The
// caller must not modify them.
func (d *Directory) ClusterNames() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.clusterNames
}
