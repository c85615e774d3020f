package host

import (
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

const (
	maxStrangers  = 1024             // refused peers remembered at a time
	strangerQuiet = time.Minute      // a refused peer is logged once in this time
	refusalHolds  = 2 * time.Second  // a refusal is not asked for again in this time
	maxMembers    = 1 << 16          // certificates kept
	greetTimeout  = 3 * time.Second  // of one exchange of certificates
	strangerStays = 30 * time.Second // a connection without certificate is closed after this
)

// roster remembers whose certificates were verified and who was refused.
type roster struct {
	id        *identity.Identity
	mu        sync.Mutex
	members   map[peer.ID]*identity.Certificate
	greeted   map[peer.ID]string    // the connection on which both sides know each other
	greeting  map[peer.ID]*greeting // under way
	strangers map[peer.ID]stranger
	processes map[peer.ID]processes
	refusing  map[peer.ID]error // what members said who turn this node away
	removed   map[identity.PeerID]bool

	duplicateAt map[peer.ID]bool // peers that have rejected this process as a clone
}

type greeting struct {
	done chan struct{}
	err  error // set before done is closed
}

type stranger struct {
	err   error
	since time.Time
}

func newRoster(id *identity.Identity) *roster {
	return &roster{
		id:      id,
		members: map[peer.ID]*identity.Certificate{}, greeted: map[peer.ID]string{},
		greeting: map[peer.ID]*greeting{}, strangers: map[peer.ID]stranger{}, processes: map[peer.ID]processes{}, refusing: map[peer.ID]error{}, removed: map[identity.PeerID]bool{},
		duplicateAt: map[peer.ID]bool{},
	}
}

// member says whether the peer's certificate is known and holds now.
func (r *roster) member(p peer.ID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.valid(p, now)
}

func (r *roster) valid(p peer.ID, now time.Time) bool {
	c := r.members[p]
	oldest, _ := r.id.Authorities()
	return c != nil && !r.removed[c.Peer] && c.Signer >= oldest && c.Check(c.Peer, now) == nil
}

// certificate is nil if it does not hold now.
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
	return r.greeted[p] != "" && r.valid(p, now)
}

// allMet are the members that are met.
func (r *roster) allMet(now time.Time) map[identity.PeerID]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[identity.PeerID]bool, len(r.greeted))
	for p, conn := range r.greeted {
		if conn != "" && r.valid(p, now) {
			all[r.members[p].Peer] = true
		}
	}
	return all
}

// admit notes a verified certificate.
func (r *roster) admit(p peer.ID, c *identity.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.members) >= maxMembers {
		for old := range r.members {
			if r.greeted[old] == "" {
				delete(r.members, old)
				break
			}
		}
	}
	r.members[p] = c
	delete(r.strangers, p)
}

// renewed takes a member's newer certificate in the place of the one it greeted with.
func (r *roster) renewed(c *identity.Certificate) {
	p, err := c.Peer.Decode()
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.members[p]; old != nil && (c.NotAfter.After(old.NotAfter) || c.Signer > old.Signer) {
		r.members[p] = c
	}
}

// completeHandshake notes that both sides know each other; it says whether that is news.
func (r *roster) completeHandshake(p peer.ID, conn string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	news := r.greeted[p] == ""
	if news {
		r.greeted[p] = conn
		delete(r.refusing, p)
	}
	return news
}

// dropHandshake forgets the greeting if it was made on the connection that ended.
func (r *roster) dropHandshake(p peer.ID, conn string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.greeted[p] != conn {
		return false
	}
	delete(r.greeted, p)
	return true
}

// greetedOn is the connection of the greeting that stands, "" if none does.
func (r *roster) greetedOn(p peer.ID) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.greeted[p]
}

// refuse notes a refused peer.
func (r *roster) refuse(p peer.ID, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.strangers) >= maxStrangers {
		for old := range r.strangers {
			delete(r.strangers, old)
			break
		}
	}
	r.strangers[p] = stranger{err: err, since: now}
}

// refusedLately gives the refusal that still holds, so that a peer that comes
// again and again costs nothing.
func (r *roster) refusedLately(p peer.ID, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s, ok := r.strangers[p]; ok && now.Sub(s.since) < refusalHolds {
		return s.err
	}
	return nil
}

// refusedBy notes that a peer turns this node away, until they have met.
func (r *roster) refusedBy(p peer.ID, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.refusing) < maxStrangers {
		r.refusing[p] = err
	}
	if errors.Is(err, ErrTwin) && len(r.duplicateAt) < maxStrangers {
		r.duplicateAt[p] = true
	}
}

// refusal is what a peer said that turns this node away, nil if it does not.
func (r *roster) refusal(p peer.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusing[p]
}

// remove replaces the set of removed members and gives those that are new in it.
func (r *roster) remove(all []identity.PeerID) (fresh []identity.PeerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[identity.PeerID]bool, len(all))
	for _, p := range all {
		next[p] = true
		if !r.removed[p] {
			fresh = append(fresh, p)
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
