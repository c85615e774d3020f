package host

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/identity"
)

// Strangers are counted by address, for peer IDs cost nothing; and who is known, though it
// has yet to prove on this connection that it is a member, has places of its own: a host that takes
// all that strangers may have keeps no member from coming back. Their frames hold 12 MB at most.
const (
	maxWaiting      = 512  // streams of strangers, at a time
	maxWaitingEach  = 128  // and from one address
	maxJoining      = 256  // requests to be admitted
	maxJoiningEach  = 32   // and from one address
	maxReturning    = 4096 // streams of known peers that are yet to prove themselves
	maxReturnEach   = 32   // and of one
	maxUnproven     = 1024 // connections of strangers
	maxUnprovenEach = maxUnproven / 2
	maxOfMember     = 1024    // streams of one protocol that one member may have served at a time
	maxStreams      = 1 << 16 // and all members
)

// limits are those of a host.
type limits struct {
	waiting   *Limit     // streams of strangers
	joining   *Limit     // their requests to be admitted
	returning *Limit     // streams of known peers that are yet to prove themselves
	unproven  unproven   // connections
	refusals  LogLimiter // of peers
}

func newLimits() limits {
	return limits{
		waiting: NewLimit(maxWaitingEach, maxWaiting), joining: NewLimit(maxJoiningEach, maxJoining), returning: NewLimit(maxReturnEach, maxReturning),
	}
}

// Limit bounds how much goes on at a time: for one peer or address, and in all.
type Limit struct {
	each, all int
	mu        sync.Mutex
	of        map[string]int
	sum       int
}

// NewLimit allows so many at a time for each, and for all.
func NewLimit(each, all int) *Limit { return &Limit{each: each, all: all, of: map[string]int{}} }

// Enter says whether one more may begin; if so, Leave is to be called at its end.
func (b *Limit) Enter(who string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sum >= b.all || b.of[who] >= b.each {
		return false
	}
	b.sum++
	b.of[who]++
	return true
}

// Leave ends what Enter allowed.
func (b *Limit) Leave(who string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sum--
	if b.of[who]--; b.of[who] == 0 {
		delete(b.of, who)
	}
}

// limitFunc says where a stream counts, and as whose.
type limitFunc func(s network.Stream) (b *Limit, who string)

// perPeer counts the streams of members by peer.
func perPeer(b *Limit) limitFunc {
	return func(s network.Stream) (*Limit, string) { return b, string(s.Conn().RemotePeer()) }
}

// perOrigin counts streams by the address that they come from.
func perOrigin(b *Limit) limitFunc {
	return func(s network.Stream) (*Limit, string) { return b, origin(s.Conn()) }
}

// handshakeLimit is where a peer waits that has proven nothing on this connection yet.
func (h *Host) handshakeLimit(s network.Stream) (*Limit, string) {
	if p := s.Conn().RemotePeer(); h.acquainted(p) {
		return h.returning, string(p)
	}
	return h.waiting, origin(s.Conn())
}

// acquainted says whether a peer was a member when this node last heard of it. Nobody else
// can come as that peer.
func (h *Host) acquainted(p peer.ID) bool {
	id := identity.PeerOf(p)
	if h.roster.isRemoved(id) {
		return false
	}
	if h.Sightings.Has(id) || h.roster.member(p, time.Now()) {
		return true
	}
	_, known := h.directory.Node(id)
	return known
}

// origin is the address that a connection comes from; of IPv6 the network, whose
// addresses are as cheap as peer IDs. By relays only members come.
func origin(c network.Conn) string {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	addr, ok := netip.AddrFromSlice(ip)
	if err != nil || !ok || IsRelayed(c.RemoteMultiaddr()) {
		return string(c.RemotePeer())
	}
	if addr = addr.Unmap(); addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().String()
	}
	return addr.String()
}

// bounded makes a handler of which nobody can have more going on than is allowed.
func bounded(at limitFunc, f network.StreamHandler) network.StreamHandler {
	return func(s network.Stream) {
		b, who := at(s)
		if !b.Enter(who) {
			_ = s.ResetWithError(network.StreamRateLimited)
			return
		}
		defer b.Leave(who)
		f(s)
	}
}

// unproven are the incoming connections whose peers have not proven to be members.
type unproven struct {
	mu    sync.Mutex
	conns map[string]caller
}

type caller struct {
	peer peer.ID
	from string // its origin
}

// add notes a connection; it says whether there is room for it. known tells which peers
// are no strangers, or are none any more.
func (u *unproven) add(conn string, v caller, known func(peer.ID) bool) bool {
	if known(v.peer) {
		return true
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.conns == nil {
		u.conns = map[string]caller{}
	}
	if len(u.conns) >= maxUnprovenEach {
		near := 0
		for c, other := range u.conns {
			if known(other.peer) {
				delete(u.conns, c)
			} else if other.from == v.from {
				near++
			}
		}
		if len(u.conns) >= maxUnproven || near >= maxUnprovenEach {
			return false
		}
	}
	u.conns[conn] = v
	return true
}

func (u *unproven) drop(conn string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.conns, conn)
}

// admitted is authenticate for a peer that may still have to prove itself; it waits where
// only so many can.
func (h *Host) admitted(ctx context.Context, s network.Stream) error {
	p := s.Conn().RemotePeer()
	if h.roster.member(p, time.Now()) {
		return h.authenticate(ctx, s)
	}
	b, who := h.handshakeLimit(s)
	if !b.Enter(who) {
		_ = s.ResetWithError(network.StreamRateLimited)
		return errCrowded
	}
	defer b.Leave(who)
	return h.authenticate(ctx, s)
}
