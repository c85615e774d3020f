package reach

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/p2p/host"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Values of Config.Setting.
const (
	reachAuto    = "auto"
	reachPublic  = "public"
	reachPrivate = "private"
)

const (
	reachProtocol = "reach/1"
	reachTimeout  = host.DialTimeout + 2*time.Second
	reachTick     = time.Second
	reachSoon     = time.Second      // retry delay after an inconclusive result or a first failure
	reachRetry    = 2 * time.Minute  // upper limit of the exponential backoff after failures
	reachAgain    = 10 * time.Minute // delay before rechecking with a peer that could dial this node
	// refusalsCount is how many consecutive failures are required, because a single one may be caused by load.
	refusalsCount          = 2
	maxConcurrentDialBacks = 8
	maxDialBack            = 8 // maximum number of addresses to dial back
)

// One-byte responses to a dial-back request.
const (
	canDial    = 'y'
	cannotDial = 'n'
	cannotTell = '?' // the peer does not have this node's record yet
)

// Config configures reachability detection.
type Config struct {
	Setting string // auto, public or private [auto]
	NoQUIC  bool   // QUIC is disabled, which also disables hole punching
	Log     *slog.Logger
}

// Reach tracks how other nodes can reach this node, and manages its relay reservations and hole punching.
type Reach struct {
	host      *host.Host
	directory *directory.Directory
	self      peer.ID
	log       *slog.Logger
	noQUIC    bool
	wake      chan struct{}
	changed   chan struct{}

	mu        sync.Mutex
	forced    directory.Reachability // configured reachability; ReachUnknown means that it is detected
	last      directory.Reachability
	dialBacks map[identity.PeerID]*dialBackState
	relays    map[peer.ID]reservation
	failed    map[peer.ID]time.Time // relays that rejected a reservation, and when to retry them
}

// dialBackState holds the results of the dial-back requests to one peer.
type dialBackState struct {
	busy     bool
	next     time.Time // time of the next request
	yes      bool
	refusals int // number of consecutive failures
}

// New returns a Reach and registers its dial-back and hole punching handlers on h. Call Run to start detection.
func New(cfg Config, self peer.ID, h *host.Host, d *directory.Directory) (*Reach, error) {
	forced, ok := map[string]directory.Reachability{
		"": directory.ReachUnknown, reachAuto: directory.ReachUnknown, reachPublic: directory.ReachDirect, reachPrivate: directory.ReachRelayed,
	}[cfg.Setting]
	if !ok {
		return nil, fmt.Errorf("invalid reachability %q: must be %s, %s or %s", cfg.Setting, reachAuto, reachPublic, reachPrivate)
	}
	r := &Reach{
		host: h, directory: d, self: self, log: cfg.Log, noQUIC: cfg.NoQUIC, wake: make(chan struct{}, 1), changed: make(chan struct{}, 1),
		forced: forced, last: forced, dialBacks: map[identity.PeerID]*dialBackState{}, relays: map[peer.ID]reservation{}, failed: map[peer.ID]time.Time{},
	}
	h.Handle(reachProtocol, r.answerReach)
	h.Handle(observeProtocol, r.answerObserve)
	h.HandleLimited(punchProtocol, host.NewLimit(1, maxPunching), r.answerPunch)
	return r, nil
}

// Changed returns a channel that receives a value when the result of Addresses or Verdict changes.
func (r *Reach) Changed() <-chan struct{} { return r.changed }

// Wake makes Run re-evaluate immediately. Call it when a connection opens or closes.
func (r *Reach) Wake() { poke(r.wake) }

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run detects whether other nodes can dial this node and, if they cannot, maintains reservations at relays. Only its
// goroutine modifies the reservations.
func (r *Reach) Run(ctx context.Context) error {
	punches := punchSchedule{}
	for {
		if r.forced != directory.ReachDirect {
			r.startDueDialBacks(time.Now())
		}
		r.startDuePunches(punches, time.Now())
		changed := r.updateVerdict()
		if r.reserve(ctx, time.Now()) || changed {
			poke(r.changed)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-time.After(reachTick):
		}
	}
}

// startDueDialBacks sends the dial-back requests that are due.
func (r *Reach) startDueDialBacks(now time.Time) {
	busy := 0
	for _, id := range r.host.Libp2p().Network().Peers() {
		p := identity.PeerOf(id)
		if !r.host.HandshakeDone(id) || busy >= maxConcurrentDialBacks {
			continue
		}
		q, due := r.due(p, now)
		if q.busy {
			busy++
		}
		if due && r.host.Go(func(ctx context.Context) { r.recordDialBack(p, r.requestDialBack(ctx, id), time.Now()) }) {
			busy++
		}
	}
}

// due reports whether a dial-back request to a peer is due and, if so, marks it as in progress.
func (r *Reach) due(p identity.PeerID, now time.Time) (before dialBackState, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.dialBacks[p]
	if q == nil {
		q = new(dialBackState)
		r.dialBacks[p] = q
	}
	before, due = *q, !q.busy && !now.Before(q.next)
	q.busy = q.busy || due
	return before, due
}

// Forget discards a peer's results, so that it gets a new dial-back request when it reconnects.
func (r *Reach) Forget(p identity.PeerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.dialBacks[p]; q != nil && !q.busy {
		delete(r.dialBacks, p)
	}
}

func (r *Reach) recordDialBack(p identity.PeerID, verdict byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.dialBacks[p]
	if q == nil {
		return // the peer's entry has been deleted
	}
	q.busy = false
	switch verdict {
	case canDial:
		q.yes, q.refusals, q.next = true, 0, now.Add(reachAgain)
	case cannotDial:
		q.refusals++
		q.next = now.Add(min(reachSoon<<min(q.refusals-1, 16), reachRetry))
		q.yes = q.yes && q.refusals < refusalsCount
	default:
		q.next = now.Add(reachSoon)
	}
	poke(r.wake)
}

// updateVerdict recomputes this node's reachability from the results of the live peers, and reports whether it changed.
// A single peer that cannot dial this node makes it relayed, because every node must be able to reach every other. The
// same goes for a live peer that this node cannot dial: it cannot be queried, and will not reach this node either.
//
// If fewer than two members can be dialed by all, a member that cannot dial out is indistinguishable from one whose
// peers are behind NATs. Those peers then count as relayed, so they make reservations and rank lower in tokens and in
// the choice of voters.
func (r *Reach) updateVerdict() bool {
	now := time.Now()
	living, apart := r.directory.Living(now), r.directory.Apart(now)
	r.mu.Lock()
	yes, no := 0, apart
	for p, q := range r.dialBacks {
		switch alive, known := living[p]; {
		case !known && !q.busy:
			delete(r.dialBacks, p)
		case !alive:
		case q.refusals >= refusalsCount:
			no++
		case q.yes:
			yes++
		}
	}
	before, verdict := r.last, r.last
	switch {
	case r.forced != directory.ReachUnknown:
		verdict = r.forced
	case no > 0:
		verdict = directory.ReachRelayed
	case yes > 0:
		verdict = directory.ReachDirect
	}
	r.last = verdict
	r.mu.Unlock()
	if verdict != before {
		r.log.Info("node reachability changed", "reachability", string(verdict), "can", yes, "cannot", no)
	}
	return verdict != before
}

// Verdict returns this node's current reachability.
func (r *Reach) Verdict() directory.Reachability {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// requestDialBack requests that a peer dial this node, and returns the peer's response.
func (r *Reach) requestDialBack(ctx context.Context, p peer.ID) byte {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	s, err := r.host.Open(ctx, p, reachProtocol)
	if err != nil {
		r.log.Debug("failed to request reachability check from peer", "peer", identity.PeerOf(p), "err", err)
		return cannotTell
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	var verdict [1]byte
	if _, err := io.ReadFull(s, verdict[:]); err != nil {
		return cannotTell
	}
	return verdict[0]
}

// answerReach handles a dial-back request.
func (r *Reach) answerReach(ctx context.Context, s host.Stream) {
	defer s.Close()
	p, err := s.RemotePeer().Decode()
	if err == nil {
		err = s.SetDeadline(time.Now().Add(reachTimeout))
	}
	if err == nil {
		_, err = s.Write([]byte{r.dialBack(ctx, p)})
	}
	if err != nil {
		r.log.Debug("failed to send reachability result to peer", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
	}
}

// dialBack tests whether this node can dial a peer at an address in the peer's record. If the peer was connected only
// through a relay, the new direct connection stays open and replaces the relayed one.
func (r *Reach) dialBack(ctx context.Context, p peer.ID) byte {
	conns := r.host.Libp2p().Network().ConnsToPeer(p)
	if slices.ContainsFunc(conns, func(c network.Conn) bool {
		return c.Stat().Direction == network.DirOutbound && !host.IsRelayed(c.RemoteMultiaddr())
	}) {
		return canDial
	}
	n, known := r.directory.Node(identity.PeerOf(p))
	if !known {
		return cannotTell
	}
	addrs := host.DirectAddrs(n.Addresses)
	addrs = addrs[:min(len(addrs), maxDialBack)]
	ctx, cancel := context.WithTimeout(ctx, host.DialTimeout)
	defer cancel()
	if !slices.ContainsFunc(conns, func(c network.Conn) bool { return !host.IsRelayed(c.RemoteMultiaddr()) }) {
		return r.dialDirectly(ctx, p, addrs)
	}
	return r.tryToDial(ctx, p, addrs)
}

// dialDirectly opens a direct connection to a peer and leaves it open.
func (r *Reach) dialDirectly(ctx context.Context, p peer.ID, addrs []ma.Multiaddr) byte {
	if sw, ok := r.host.Libp2p().Network().(*swarm.Swarm); ok {
		sw.Backoff().Clear(p)
	}
	r.host.Libp2p().Peerstore().AddAddrs(p, addrs, peerstore.TempAddrTTL)
	if _, err := r.host.Libp2p().Network().DialPeer(network.WithForceDirectDial(ctx, "reach"), p); err != nil {
		return cannotDial
	}
	return canDial
}

// tryToDial opens an additional connection to a peer and closes it again. It completes the libp2p handshake, because an
// open port does not prove that the right peer is there. Addresses are staggered as in a normal dial, because most
// peers respond at the first one and each handshake costs both sides CPU.
func (r *Reach) tryToDial(ctx context.Context, p peer.ID, addrs []ma.Multiaddr) byte {
	sw, ok := r.host.Libp2p().Network().(*swarm.Swarm)
	if !ok {
		return cannotTell
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	reached := make(chan struct{}, len(addrs))
	for _, at := range host.Rank(addrs) {
		t := sw.TransportForDialing(at.Addr)
		if t == nil {
			continue
		}
		wg.Go(func() {
			select {
			case <-time.After(at.Delay):
			case <-ctx.Done():
				return
			}
			if c, err := t.Dial(ctx, at.Addr, p); err == nil {
				reached <- struct{}{}
				_ = c.Close() // the connection was only a test
				cancel()      // one address is enough
			}
		})
	}
	wg.Wait()
	if len(reached) == 0 {
		return cannotDial
	}
	return canDial
}
