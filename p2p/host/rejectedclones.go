package host

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/identity"
)

const (
	cloneTTL      = time.Minute // a clone that is still running retries several times within this period
	maxClonesEach = 4           // listed for each member
)

// Clone is a machine that this node rejects because another machine has, or had, the same identity.
type Clone struct {
	Peer    identity.PeerID
	ID      string // changes when the machine's daemon restarts
	Address string // the IP address from which it connects; "" if it uses a relay
}

type rejectedClone struct {
	Clone
	process  int64
	seen     time.Time
	accepted bool // it receives a new generation in its next handshake
}

// rejectedClones lists the clones that have recently tried to connect.
type rejectedClones struct {
	mu   sync.Mutex
	list []*rejectedClone
}

// record adds or refreshes a clone, and reports whether an admin has accepted it.
func (r *rejectedClones) record(c Clone, theirs Hello, now time.Time) (accepted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(old *rejectedClone) bool {
		restarted := old.Peer == c.Peer && old.Address == c.Address && old.process != theirs.Process &&
			now.Sub(old.seen) > theirs.Uptime
		return restarted || now.Sub(old.seen) > cloneTTL
	})
	count := 0
	for _, old := range r.list {
		if old.Peer != c.Peer {
			continue
		}
		if count++; old.process == theirs.Process {
			old.seen = now
			return old.accepted
		}
	}
	if count < maxClonesEach && len(r.list) < maxRejectedPeers {
		r.list = append(r.list, &rejectedClone{Clone: c, process: theirs.Process, seen: now})
	}
	return false
}

// clear deletes a member's clones after one of them has been accepted. The others are listed again when they retry.
func (r *rejectedClones) clear(p identity.PeerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(c *rejectedClone) bool { return c.Peer == p })
}

// Clones returns the machines that this node currently rejects as clones.
func (h *Host) Clones() (all []Clone) {
	h.rejectedClones.mu.Lock()
	defer h.rejectedClones.mu.Unlock()
	for _, c := range h.rejectedClones.list {
		if time.Since(c.seen) <= cloneTTL {
			all = append(all, c.Clone)
		}
	}
	return all
}

// AcceptClone makes one of Clones the only machine of its member, starting with that machine's next handshake.
func (h *Host) AcceptClone(p identity.PeerID, id string) error {
	if !h.mayJudgeClones(h.id.Certificate()) {
		return errors.New("only a node that may vote can accept a machine")
	}
	h.rejectedClones.mu.Lock()
	defer h.rejectedClones.mu.Unlock()
	for _, c := range h.rejectedClones.list {
		if c.Peer == p && c.ID == id && time.Since(c.seen) <= cloneTTL {
			c.accepted = true
			return nil
		}
	}
	return fmt.Errorf("no rejected machine %.40q has recently connected", id)
}

func (h *Host) mayJudgeClones(c *identity.Certificate) bool {
	return h.cfg.MayLead == nil || h.cfg.MayLead(c.Role)
}

// refuse returns the refusal for a failed handshake. If the peer is a clone, it also lists the peer.
func (h *Host) refuse(conn network.Conn, theirs Hello, verdict error) *Refusal {
	refusal := RefusalOf(verdict)
	if !errors.Is(verdict, ErrDuplicateIdentity) {
		return refusal
	}
	c := Clone{Peer: identity.PeerOf(conn.RemotePeer()), ID: strconv.FormatUint(uint64(theirs.Process), 36)}
	now := time.Now()
	if ip, err := manet.ToIP(conn.RemoteMultiaddr()); err == nil && !IsRelayed(conn.RemoteMultiaddr()) {
		c.Address = ip.String()
	}
	refusal.Clone = &CloneVerdict{Process: theirs.Process}
	if h.rejectedClones.record(c, theirs, now) {
		// The time exceeds the generations that this node has not seen.
		refusal.Clone.Generation = max(now.Unix(), theirs.Generation+1, h.clones.generationOf(c.Peer)+1)
	}
	return refusal
}

// handleRefusal records that the member with certificate c has rejected this node.
func (h *Host) handleRefusal(p peer.ID, c *identity.Certificate, refusal *Refusal) {
	if refusal.Clone == nil || !h.mayJudgeClones(c) || !h.clones.apply(*refusal.Clone) {
		h.refusedBy(p, refusal.Err())
		return
	}
	h.log.Info("an admin has accepted this machine, which had been rejected as a clone", "peer", c.Peer)
	h.roster.clearDuplicateRejections()
	h.cfg.Notify(CloneAccepted{})
}
