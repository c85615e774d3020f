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
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// This file sets up relays on demand. A node tests its reachability against only a few peers, so another node may still
// be unable to dial it. The dialer then asks one of its own peers to act as a relay. That peer in turn asks the target
// to make a relay reservation.

const (
	askRelayProtocol = "askrelay/1" // from the dialer to the relay
	reserveProtocol  = "reserve/1"  // from the relay to the target
	maxAskedPeers    = 3
	maxAsksEach      = 64  // concurrent requests from one member
	maxAsks          = 256 // concurrent requests from all members
	maxPeerID        = 128 // maximum size of a peer ID in bytes
	askTimeout       = 2 * reserveTimeout
)

var errNoRelay = errors.New("no connected peer can act as a relay to the target node")

// DialThroughPeer connects to a member, using one of this node's peers as a relay. It prefers voters, which are
// connected to all members, and tries the leader last to keep relayed traffic off the leader.
func (r *Tracker) DialThroughPeer(ctx context.Context, target peer.ID) error {
	var leader, voters, others []peer.ID
	for _, id := range r.host.Libp2p().Network().Peers() {
		switch p := identity.PeerOf(id); {
		case id == target || !r.host.HandshakeDone(id) || r.host.ConnectionType(p) != host.ViaDirect:
		case !r.directory.Alive(p, time.Now()):
		case p == r.directory.Leader():
			leader = append(leader, id)
		case r.directory.IsVoter(p):
			voters = append(voters, id)
		default:
			others = append(others, id)
		}
	}
	relays := append(voters, others...)
	for _, relay := range slices.Concat(relays[:min(len(relays), maxAskedPeers-len(leader))], leader) {
		if err := r.request(ctx, relay, askRelayProtocol, []byte(target)); err != nil {
			continue
		}
		circuit, err := ma.NewMultiaddr(fmt.Sprintf("/p2p/%s/p2p-circuit", relay))
		if err != nil {
			return err
		}
		r.host.Libp2p().Peerstore().AddAddr(target, circuit, peerstore.TempAddrTTL)
		if r.host.Connect(ctx, target) == nil {
			return nil
		}
	}
	return errNoRelay
}

// request sends one frame to a connected peer and waits for a one-byte acknowledgement.
func (r *Tracker) request(ctx context.Context, to peer.ID, protocol string, payload []byte) error {
	ctx, cancel := context.WithTimeout(ctx, r.directory.ExtendTimeout(askTimeout))
	defer cancel()
	s, err := r.host.DialEarly(ctx, identity.PeerOf(to), protocol)
	if err != nil {
		return err
	}
	defer s.Reset() // nothing else needs to be read
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := host.WriteRaw(s, maxPeerID, payload); err != nil {
		return err
	}
	_, err = io.ReadFull(s, make([]byte, 1))
	return err
}

// answer is the server side of request. It reads the payload, passes it to the callback, and acknowledges success with
// one byte.
func (r *Tracker) answer(ctx context.Context, s host.Stream, do func(ctx context.Context, payload []byte) error) {
	defer s.Close()
	timeout := r.directory.ExtendTimeout(askTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := s.SetDeadline(time.Now().Add(timeout))
	var payload []byte
	if err == nil {
		payload, err = host.ReadRaw(s, maxPeerID)
	}
	if err == nil {
		err = do(ctx, payload)
	}
	if err == nil {
		_, err = s.Write([]byte{host.Accepted})
	}
	if err != nil {
		r.log.Debug("failed to arrange a relay", "peer", s.RemotePeer(), "err", err)
	}
}

// answerAskRelay handles a request to relay to a target. It asks the target to make a relay reservation at this node.
func (r *Tracker) answerAskRelay(ctx context.Context, s host.Stream) {
	r.answer(ctx, s, func(ctx context.Context, payload []byte) error {
		target := peer.ID(payload)
		if !r.connectDirectly(ctx, target) {
			return errNoRelay
		}
		return r.request(ctx, target, reserveProtocol, nil)
	})
}

// connectDirectly reports whether this node has, or could open, a direct connection to a target. Voters are connected
// to all members anyway. Other reachable nodes connect on demand, because a restricted site may reach no voter.
func (r *Tracker) connectDirectly(ctx context.Context, target peer.ID) bool {
	p := identity.PeerOf(target)
	direct := func() bool { return r.host.HandshakeDone(target) && r.host.ConnectionType(p) == host.ViaDirect }
	if direct() || r.directory.IsVoter(identity.PeerOf(r.self)) || r.Reachability() == directory.ReachRelayed {
		return direct()
	}
	if target.Validate() != nil || !r.locate(ctx, p) {
		return false
	}
	if r.host.Connect(ctx, target) == nil && !direct() {
		r.requestDialBack(ctx, target) // the target is behind NAT; a success replaces the relayed connection
	}
	return r.host.ConnectionType(p) == host.ViaDirect && r.host.Connect(ctx, target) == nil
}

// answerReserve makes a relay reservation at the member that sent the request. The reservation is neither announced nor
// renewed, because it only has to last until the dialer has connected.
func (r *Tracker) answerReserve(ctx context.Context, s host.Stream) {
	r.answer(ctx, s, func(ctx context.Context, _ []byte) error {
		relay, err := s.RemotePeer().Decode()
		if err == nil {
			_, err = client.Reserve(network.WithNoDial(ctx, "reserve"), r.host.Libp2p(), peer.AddrInfo{ID: relay})
		}
		return err
	})
}
