package reach

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Two nodes behind NATs that are connected only through a relay try to connect directly by hole punching. Each learns
// the external address and port of its QUIC socket from its relay. They exchange these addresses over the relayed
// connection and then dial simultaneously, so that each NAT treats the incoming packets as replies. This fails with a
// symmetric NAT, which uses a different port for each destination, and the nodes then keep using the relay.
//
// libp2p's own protocol (DCUtR) is not used because it is open to any peer, and because it learns addresses from
// observations at public addresses, over TCP.

const (
	maxPunching     = 64          // concurrent incoming attempts in total; each member is limited to one
	observeProtocol = "observe/1" // a relay reports the external address of a node's QUIC socket
	punchProtocol   = "punch/1"   // two relayed nodes coordinate a simultaneous dial
	maxPunchFrame   = 4 << 10
	punchTimeout    = 10 * time.Second
	punchDial       = 4 * time.Second
	punchFirst      = 2 * time.Second  // delay before the first hole punching attempt with a peer
	punchLast       = 10 * time.Minute // upper limit of the exponential backoff between attempts
	observeTries    = 10
	observePause    = 50 * time.Millisecond
	maxPunches      = 4 // maximum number of addresses to try
)

// observed lists the external addresses of a QUIC socket.
type observed struct {
	Addresses []string `json:"addresses"`
}

func (o observed) quic() (addrs []ma.Multiaddr) {
	for _, text := range o.Addresses[:min(len(o.Addresses), maxPunches)] {
		if a, err := ma.NewMultiaddr(text); err == nil && isQUIC(a) && !host.IsRelayed(a) {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

func isQUIC(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_QUIC_V1)
	return err == nil
}

// attempt holds the hole punching backoff for one peer.
type attempt struct {
	retry backoff.Backoff
	next  time.Time
}

// punchSchedule holds the backoff for each peer. It is owned by the goroutine that calls Run.
type punchSchedule map[peer.ID]*attempt

// startDuePunches starts the hole punching attempts that are due. In each pair, the node with the smaller ID initiates.
func (r *Tracker) startDuePunches(p punchSchedule, now time.Time) {
	if r.Reachability() != directory.ReachRelayed || r.noQUIC {
		clear(p)
		return
	}
	wanted := map[peer.ID]bool{}
	for _, id := range r.host.Libp2p().Network().Peers() {
		if id <= r.self || !r.host.HandshakeDone(id) || r.host.ConnectionType(identity.PeerOf(id)) != host.ViaRelay {
			continue
		}
		if record := r.directory.RecordOf(identity.PeerOf(id)); record == nil || record.Reach != directory.ReachRelayed {
			continue
		}
		wanted[id] = true
		a := p[id]
		if a == nil {
			a = &attempt{retry: backoff.Backoff{Min: 2 * punchFirst, Max: punchLast}, next: now.Add(punchFirst)}
			p[id] = a
		}
		if now.Before(a.next) {
			continue
		}
		a.next = now.Add(punchTimeout + a.retry.Next())
		r.host.Go(func(ctx context.Context) {
			if err := r.punch(ctx, id); err != nil {
				r.log.Debug("no direct connection", "peer", identity.PeerOf(id), "err", err)
			}
		})
	}
	for id := range p {
		if !wanted[id] {
			delete(p, id)
		}
	}
}

// punch runs the initiating side of hole punching: it exchanges addresses with the peer and then dials it.
func (r *Tracker) punch(ctx context.Context, p peer.ID) error {
	ctx, cancel := context.WithTimeout(ctx, punchTimeout)
	defer cancel()
	mine, err := r.observe(ctx)
	if err != nil {
		return err
	}
	s, err := r.host.Open(ctx, p, punchProtocol)
	if err != nil {
		return err
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err := host.WriteFrame(s, maxPunchFrame, mine); err != nil {
		return err
	}
	var theirs observed
	if err := host.ReadFrame(s, maxPunchFrame, &theirs); err != nil {
		return err
	}
	asked := time.Now()
	if _, err := s.Write([]byte{host.Accepted}); err != nil {
		return err
	}
	// Wait for the peer's confirmation before dialing. The peer starts dialing when it sends the confirmation, so the
	// two dials overlap.
	if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
		return err
	}
	r.log.Debug("hole punching", "peer", identity.PeerOf(p), "at", theirs.Addresses, "rtt", time.Since(asked))
	return r.dialSimultaneously(ctx, p, theirs, false)
}

// answerPunch runs the responding side of hole punching.
func (r *Tracker) answerPunch(ctx context.Context, s host.Stream) {
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, punchTimeout)
	defer cancel()
	p, err := s.RemotePeer().Decode()
	if err == nil {
		err = r.respondToPunch(ctx, s, p)
	}
	if err != nil {
		r.log.Debug("no direct connection", "peer", s.RemotePeer(), "err", err)
		_ = s.Reset()
	}
}

func (r *Tracker) respondToPunch(ctx context.Context, s host.Stream, p peer.ID) error {
	if err := s.SetDeadline(time.Now().Add(punchTimeout)); err != nil {
		return err
	}
	var theirs observed
	if err := host.ReadFrame(s, maxPunchFrame, &theirs); err != nil {
		return err
	}
	mine, err := r.observe(ctx)
	if err != nil {
		return err
	}
	if err := host.WriteFrame(s, maxPunchFrame, mine); err != nil {
		return err
	}
	if _, err := io.ReadFull(s, make([]byte, 1)); err != nil {
		return err
	}
	if _, err := s.Write([]byte{host.Accepted}); err != nil {
		return err
	}
	return r.dialSimultaneously(ctx, p, theirs, true)
}

// dialSimultaneously dials the peer's external addresses while the peer dials this node's.
func (r *Tracker) dialSimultaneously(ctx context.Context, p peer.ID, at observed, asClient bool) error {
	addrs := at.quic()
	if len(addrs) == 0 {
		return errors.New("the peer does not know its external address")
	}
	ctx, cancel := context.WithTimeout(ctx, punchDial)
	defer cancel()
	if sw, ok := r.host.Libp2p().Network().(*swarm.Swarm); ok {
		sw.Backoff().Clear(p)
	}
	r.host.Libp2p().Peerstore().AddAddrs(p, addrs, peerstore.TempAddrTTL)
	ctx = network.WithForceDirectDial(network.WithSimultaneousConnect(ctx, asClient, "hole punching"), "hole punching")
	if _, err := r.host.Libp2p().Network().DialPeer(ctx, p); err != nil {
		return fmt.Errorf("%w: %w", host.ErrUnreachable, err)
	}
	r.log.Info("established direct connection through NAT", "peer", identity.PeerOf(p))
	return nil
}

// observe requests the external address of this node's QUIC socket from a relay. For this it makes a temporary
// connection from the listening socket.
func (r *Tracker) observe(ctx context.Context) (observed, error) {
	sw, ok := r.host.Libp2p().Network().(*swarm.Swarm)
	if !ok {
		return observed{}, errors.New("no swarm")
	}
	var errs []error
	for _, relay := range r.reserved() {
		n, _ := r.directory.Node(identity.PeerOf(relay))
		for _, a := range host.DirectAddrs(n.Addresses) {
			if !isQUIC(a) {
				continue
			}
			o, err := r.observeAt(ctx, sw, relay, a)
			if err == nil && len(o.quic()) > 0 {
				return o, nil
			}
			errs = append(errs, err)
		}
	}
	return observed{}, fmt.Errorf("no relay reported this node's external address: %w", errors.Join(errs...))
}

func (r *Tracker) observeAt(ctx context.Context, sw *swarm.Swarm, relay peer.ID, at ma.Multiaddr) (observed, error) {
	var o observed
	t := sw.TransportForDialing(at)
	if t == nil {
		return o, fmt.Errorf("no transport for %s", at)
	}
	dctx, cancel := context.WithTimeout(ctx, host.DialTimeout)
	defer cancel()
	c, err := t.Dial(dctx, at, relay)
	if err != nil {
		return o, err
	}
	defer c.Close() // the connection is needed only so that the relay sees this node's address
	for range observeTries {
		s, err := r.host.Open(dctx, relay, observeProtocol)
		if err != nil {
			return o, err
		}
		_ = s.SetDeadline(time.Now().Add(host.DialTimeout))
		err = host.ReadFrame(s, maxPunchFrame, &o)
		_ = s.Close()
		if err != nil || len(o.Addresses) > 0 {
			return o, err
		}
		// The relay has not registered the connection yet, so wait and retry.
		select {
		case <-time.After(observePause):
		case <-dctx.Done():
			return o, context.Cause(dctx)
		}
	}
	return o, nil
}

// answerObserve tells a member which source addresses its QUIC connections have, as seen from this node.
func (r *Tracker) answerObserve(_ context.Context, s host.Stream) {
	defer s.Close()
	p, err := s.RemotePeer().Decode()
	if err != nil {
		return
	}
	var o observed
	for _, c := range r.host.Libp2p().Network().ConnsToPeer(p) {
		if a := c.RemoteMultiaddr(); isQUIC(a) && !host.IsRelayed(a) && c.Stat().Direction == network.DirInbound && len(o.Addresses) < maxPunches {
			if text := a.String(); !slices.Contains(o.Addresses, text) {
				o.Addresses = append(o.Addresses, text)
			}
		}
	}
	err = errors.Join(s.SetDeadline(time.Now().Add(host.DialTimeout)), host.WriteFrame(s, maxPunchFrame, o))
	if err != nil {
		r.log.Debug("failed to send a peer its observed address", "peer", s.RemotePeer(), "err", err)
	}
}
