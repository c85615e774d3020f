package host

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/multiformats/go-multistream"
)

// This file keeps libp2p from running its identify protocol on every connection, which BasicHost has no option for.
// Identify delays all other streams by two round trips, only to exchange addresses that the node records already
// contain.
//
// A host still responds to identify requests.

// manualIdentify is a swarm that does not notify the identify service of new connections.
type manualIdentify struct{ *swarm.Swarm }

func (s manualIdentify) Notify(n network.Notifiee) {
	t := reflect.TypeOf(n)
	if t.Kind() == reflect.Pointer && t.Elem().PkgPath() == reflect.TypeFor[identify.Option]().PkgPath() {
		n = &network.NotifyBundle{DisconnectedF: n.Disconnected}
	}
	s.Swarm.Notify(n)
}

// Network returns the host's swarm.
func (h *libp2pHost) Network() network.Network { return h.swarm }

// Connect is like BasicHost.Connect, but does not identify the peer.
func (h *libp2pHost) Connect(ctx context.Context, to peer.AddrInfo) error {
	h.Peerstore().AddAddrs(to.ID, to.Addrs, peerstore.TempAddrTTL)
	if _, err := h.swarm.DialPeer(ctx, to.ID); err != nil {
		return fmt.Errorf("failed to dial: %w", err)
	}
	return nil
}

// NewStream is like BasicHost.NewStream, but does not identify the peer. It assumes that the peer supports the first of
// the protocols. If the peer does not, the first Read fails.
func (h *libp2pHost) NewStream(ctx context.Context, p peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	s, err := h.swarm.NewStream(ctx, p)
	if err != nil {
		return nil, fmt.Errorf("failed to open stream: %w", err)
	}
	if err := s.SetProtocol(protocols[0]); err != nil {
		_ = s.Reset() // the stream has not been used
		return nil, err
	}
	return &lazyStream{s, multistream.NewMSSelect(s, protocols[0])}, nil
}

// lazyStream is a stream that sends its protocol ID together with the first data.
type lazyStream struct {
	network.Stream
	negotiated multistream.LazyConn
}

func (s *lazyStream) Read(b []byte) (int, error)  { return s.negotiated.Read(b) }
func (s *lazyStream) Write(b []byte) (int, error) { return s.negotiated.Write(b) }

// Close waits a limited time for protocol negotiation to finish, and then closes the stream. An error from setting the
// deadline is ignored, because it means that the stream is already closed.
func (s *lazyStream) Close() error {
	_ = s.SetReadDeadline(time.Now().Add(basichost.DefaultNegotiationTimeout))
	return s.negotiated.Close()
}

func (s *lazyStream) CloseWrite() error {
	_ = s.negotiated.Flush() // the next Read reports a failed negotiation
	return s.Stream.CloseWrite()
}
