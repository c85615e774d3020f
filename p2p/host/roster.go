package host

import (
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

const (
	maxRejectedPeers       = 1024             // maximum number of rejected peers that are tracked
	rejectionLogInterval   = time.Minute      // a rejected peer is logged at most once per interval
	rejectionTTL           = 2 * time.Second  // how long a rejection is cached before the handshake is retried
	maxMembers             = 1 << 16          // maximum number of cached certificates
	handshakeTimeout       = 10 * time.Second // timeout for one exchange of certificates
	unauthenticatedTimeout = 30 * time.Second // connections without a certificate are closed after this time
)

// roster tracks the peers whose certificates were verified and the peers that were rejected.
type roster struct {
	id         *identity.Identity
	mu         sync.Mutex
	members    map[peer.ID]*identity.Certificate
	ids        map[identity.PeerID]peer.ID   // decoded IDs of the members, because decoding is slow
	handshakes map[peer.ID]string            // ID of the connection on which each peer's handshake completed
	pending    map[peer.ID]*pendingHandshake // handshakes in progress
	rejected   map[peer.ID]rejection
	processes  map[peer.ID]processes
	refusing   map[identity.PeerID]error // errors returned by the members that reject this node
	removed    map[identity.PeerID]bool

	duplicateAt map[peer.ID]bool // peers that have rejected this process as a clone
}

type pendingHandshake struct {
	done chan struct{}
	err  error // set before done is closed
}

type rejection struct {
	err   error
	since time.Time
}

func newRoster(id *identity.Identity) *roster {
	return &roster{
		id:      id,
		members: map[peer.ID]*identity.Certificate{}, ids: map[identity.PeerID]peer.ID{}, handshakes: map[peer.ID]string{},
		pending: map[peer.ID]*pendingHandshake{}, rejected: map[peer.ID]rejection{}, processes: map[peer.ID]processes{}, refusing: map[identity.PeerID]error{}, removed: map[identity.PeerID]bool{},
		duplicateAt: map[peer.ID]bool{},
	}
}

// member reports whether the peer has a known certificate that is valid now.
func (r *roster) member(p peer.ID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.valid(p, now)
}

func (r *roster) valid(p peer.ID, now time.Time) bool {
	c := r.members[p]
	oldest, _ := r.id.TrustedCARange()
	return c != nil && !r.removed[c.Peer] && c.Signer >= oldest && r.id.CheckPeer(c, c.Peer, now) == nil
}

// certificate returns the peer's certificate, or nil if it has none that is valid now.
func (r *roster) certificate(p peer.ID, now time.Time) *identity.Certificate {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.valid(p, now) {
		return nil
	}
	return r.members[p]
}

func (r *roster) handshakeDone(p peer.ID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.handshakes[p] != "" && r.valid(p, now)
}

// connectedMembers returns the members with a completed handshake.
func (r *roster) connectedMembers(now time.Time) map[identity.PeerID]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[identity.PeerID]bool, len(r.handshakes))
	for p, conn := range r.handshakes {
		if conn != "" && r.valid(p, now) {
			all[r.members[p].Peer] = true
		}
	}
	return all
}

// admit stores a verified certificate.
func (r *roster) admit(p peer.ID, c *identity.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.members) >= maxMembers {
		for old := range r.members {
			if r.handshakes[old] == "" {
				r.evict(r.members[old].Peer)
				break
			}
		}
	}
	r.members[p], r.ids[c.Peer] = c, p
	delete(r.rejected, p)
}

// evict deletes a peer's certificate and processes. The caller must hold r.mu.
func (r *roster) evict(p identity.PeerID) {
	delete(r.members, r.ids[p])
	delete(r.processes, r.ids[p])
	delete(r.ids, p)
}

// evictIdle deletes a peer's certificate, unless the peer has a connection with a completed handshake.
func (r *roster) evictIdle(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.members[p]; c != nil && r.handshakes[p] == "" {
		r.evict(c.Peer)
	}
}

// idOf returns the libp2p ID of a peer that has presented a certificate, and "" for any other peer.
func (r *roster) idOf(p identity.PeerID) peer.ID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids[p]
}

// renewed replaces a member's stored certificate with c if c is newer.
func (r *roster) renewed(c *identity.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.ids[c.Peer]
	if old := r.members[p]; old != nil && (c.NotAfter.After(old.NotAfter) || c.Signer > old.Signer) {
		r.members[p] = c
	}
}

// completeHandshake records a completed handshake with a peer. It returns false if a handshake was already recorded.
func (r *roster) completeHandshake(p peer.ID, conn string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	news := r.handshakes[p] == ""
	if news {
		r.handshakes[p] = conn
		delete(r.refusing, identity.PeerOf(p))
	}
	return news
}

// dropHandshake deletes the peer's handshake if it was made on connection conn. It reports whether a handshake was
// deleted.
func (r *roster) dropHandshake(p peer.ID, conn string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.handshakes[p] != conn {
		return false
	}
	delete(r.handshakes, p)
	return true
}

// handshakeConn returns the ID of the connection on which the peer's handshake completed, or "" if there is none.
func (r *roster) handshakeConn(p peer.ID) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.handshakes[p]
}

// reject records that this node rejected a peer.
func (r *roster) reject(p peer.ID, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.rejected) >= maxRejectedPeers {
		for old := range r.rejected {
			delete(r.rejected, old)
			break
		}
	}
	r.rejected[p] = rejection{err: err, since: now}
}

// recentRejection returns the cached reason for rejecting a peer, if any. The cache avoids repeating the verification
// for a peer that keeps retrying.
func (r *roster) recentRejection(p peer.ID, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s, ok := r.rejected[p]; ok && now.Sub(s.since) < rejectionTTL {
		return s.err
	}
	return nil
}

// lastRejection returns why this node has rejected a peer, or nil if it has admitted the peer since.
func (r *roster) lastRejection(p peer.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rejected[p].err
}

// refusedBy records that a peer rejects this node. The next completed handshake clears the record.
func (r *roster) refusedBy(p peer.ID, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.refusing) < maxRejectedPeers {
		r.refusing[identity.PeerOf(p)] = err
	}
	if errors.Is(err, ErrDuplicateIdentity) && len(r.duplicateAt) < maxRejectedPeers {
		r.duplicateAt[p] = true
	}
}

// refusal returns the error with which a peer rejected this node, or nil if it has not.
func (r *roster) refusal(p identity.PeerID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusing[p]
}

// anyRefusalIs reports whether some peer rejects this node with the error target.
func (r *roster) anyRefusalIs(target error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, err := range r.refusing {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// remove replaces the set of removed members, and returns the newly removed members.
func (r *roster) remove(all []identity.PeerID) (fresh []identity.PeerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[identity.PeerID]bool, len(all))
	for _, p := range all {
		next[p] = true
		if !r.removed[p] {
			fresh = append(fresh, p)
			r.evict(p)
		}
	}
	r.removed = next
	return fresh
}

func (r *roster) isRemoved(p identity.PeerID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.removed[p]
}
