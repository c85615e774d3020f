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

// Limits on unauthenticated peers. Unknown peers are limited per IP address, because anyone can create new peer IDs.
// Their frames can use at most 12 MB of memory in total.
//
// Known members that are reconnecting have a separate quota, so that an attacker cannot lock them out by exhausting the
// quota for unknown peers.
const (
	maxWaiting      = 512  // concurrent streams from all unknown peers
	maxWaitingEach  = 128  // concurrent streams from unknown peers at one address
	maxJoining      = 256  // concurrent join requests
	maxJoiningEach  = 32   // concurrent join requests from one address
	maxReturning    = 4096 // concurrent streams from all known peers that have not authenticated yet
	maxReturnEach   = 32   // concurrent streams from one known peer that has not authenticated yet
	maxUnproven     = 1024 // connections from all unknown peers
	maxUnprovenEach = maxUnproven / 2
	maxOfMember     = 1024    // concurrent streams per protocol from one member
	maxStreams      = 1 << 16 // concurrent streams per protocol from all members

	// Incoming streams of unknown peers, including those without a protocol. Each can buffer one streamWindow.
	maxUnknownStreams     = 1024
	maxUnknownStreamsEach = maxUnknownStreams / 2 // from one address
)

// limits holds a host's resource limiters.
type limits struct {
	waiting         *ConcurrencyLimiter  // streams from unknown peers
	joining         *ConcurrencyLimiter  // limits concurrent join requests
	returning       *ConcurrencyLimiter  // streams from known peers that have not authenticated yet
	unknownStreams  *ConcurrencyLimiter  // see unknownPeerLimiter
	unauthenticated unauthenticatedConns // connections from unknown peers
	refusals        LogLimiter           // log messages about rejections
}

func newLimits() limits {
	return limits{
		unknownStreams: NewConcurrencyLimiter(maxUnknownStreamsEach, maxUnknownStreams),
		waiting:        NewConcurrencyLimiter(maxWaitingEach, maxWaiting),
		joining:        NewConcurrencyLimiter(maxJoiningEach, maxJoining), returning: NewConcurrencyLimiter(maxReturnEach, maxReturning),
	}
}

// ConcurrencyLimiter restricts the number of concurrent operations, both per key (a peer or an address) and in total.
type ConcurrencyLimiter struct {
	each, all int
	mu        sync.Mutex
	of        map[string]int
	sum       int
}

// NewConcurrencyLimiter returns a ConcurrencyLimiter. each is the maximum number of concurrent operations per key, and
// all is the maximum for all keys together.
func NewConcurrencyLimiter(each, all int) *ConcurrencyLimiter {
	return &ConcurrencyLimiter{each: each, all: all, of: map[string]int{}}
}

// TryAcquire acquires a slot for the given key and reports whether a slot was free. If it returns true, the caller must
// call Release when it is done.
func (b *ConcurrencyLimiter) TryAcquire(who string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sum >= b.all || b.of[who] >= b.each {
		return false
	}
	b.sum++
	b.of[who]++
	return true
}

// Release releases a slot that TryAcquire took.
func (b *ConcurrencyLimiter) Release(who string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sum--
	if b.of[who]--; b.of[who] == 0 {
		delete(b.of, who)
	}
}

// limitFunc returns the ConcurrencyLimiter and the key under which a stream is counted.
type limitFunc func(s network.Stream) (b *ConcurrencyLimiter, who string)

// perPeer counts streams by peer ID.
func perPeer(b *ConcurrencyLimiter) limitFunc {
	return func(s network.Stream) (*ConcurrencyLimiter, string) { return b, string(s.Conn().RemotePeer()) }
}

// perOrigin counts streams by source address.
func perOrigin(b *ConcurrencyLimiter) limitFunc {
	return func(s network.Stream) (*ConcurrencyLimiter, string) { return b, origin(s.Conn()) }
}

// handshakeLimit selects the stream limit for a peer that has not yet authenticated on this connection.
func (h *Host) handshakeLimit(s network.Stream) (*ConcurrencyLimiter, string) {
	if p := s.Conn().RemotePeer(); h.isKnownPeer(p) {
		return h.returning, string(p)
	}
	return h.waiting, origin(s.Conn())
}

// isKnownPeer reports whether a peer ID belongs to a member, as far as this node knows. The ID can be trusted, because
// libp2p has authenticated it.
func (h *Host) isKnownPeer(p peer.ID) bool {
	id := identity.PeerOf(p)
	if h.roster.isRemoved(id) {
		return false
	}
	if h.Discovered.HasMember(id) || h.roster.member(p, time.Now()) {
		return true
	}
	_, known := h.directory.Node(id)
	return known
}

// origin returns the key under which a connection is counted for per-source limits. For IPv4, the key is the source
// address. For IPv6, it is the /64 network, because one host can use many addresses. Relayed connections, which only
// members can make, are keyed by peer ID.
func origin(c network.Conn) string {
	ip, err := manet.ToIP(c.RemoteMultiaddr())
	addr, ok := netip.AddrFromSlice(ip)
	if err != nil || !ok || IsRelayed(c.RemoteMultiaddr()) {
		return c.RemotePeer().String()
	}
	if addr = addr.Unmap(); addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().String()
	}
	return addr.String()
}

// acquireUnknownStream takes a slot for an incoming stream of an unknown peer. It returns nil if there is none.
func (h *Host) acquireUnknownStream(p peer.ID) (release func()) {
	from := p.String()
	if conns := h.libp2p.Network().ConnsToPeer(p); len(conns) > 0 {
		from = origin(conns[0])
	}
	if h.unknownStreams.TryAcquire(from) {
		return func() { h.unknownStreams.Release(from) }
	}
	if h.refusals.Allow(identity.PeerID(from), time.Now()) {
		h.log.Warn("rejected a stream because unknown peers have too many open", "from", from)
	}
	return nil
}

// withLimit wraps a stream handler so that streams beyond the limit are reset.
func withLimit(at limitFunc, f network.StreamHandler) network.StreamHandler {
	return func(s network.Stream) {
		b, who := at(s)
		if !b.TryAcquire(who) {
			_ = s.ResetWithError(network.StreamRateLimited)
			return
		}
		defer b.Release(who)
		f(s)
	}
}

// unauthenticatedConns tracks incoming connections whose peers have not proven their membership.
type unauthenticatedConns struct {
	mu    sync.Mutex
	conns map[string]caller
}

type caller struct {
	peer peer.ID
	from string // the connection's source, as returned by origin
}

// add registers a connection and reports whether it is within the limits. Connections from known members do not count
// toward the limits, even if the member became known only after it connected.
func (u *unauthenticatedConns) add(conn string, v caller, known func(peer.ID) bool) bool {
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

func (u *unauthenticatedConns) drop(conn string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.conns, conn)
}

// authenticateLimited calls authenticate, and applies handshakeLimit if the peer is not a verified member yet.
func (h *Host) authenticateLimited(ctx context.Context, s network.Stream) error {
	p := s.Conn().RemotePeer()
	if h.roster.member(p, time.Now()) {
		return h.authenticate(ctx, s)
	}
	b, who := h.handshakeLimit(s)
	if !b.TryAcquire(who) {
		_ = s.ResetWithError(network.StreamRateLimited)
		return errTooManyUnauthenticated
	}
	defer b.Release(who)
	return h.authenticate(ctx, s)
}
