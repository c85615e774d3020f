package host

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
)

// discoveringTCP is the TCP transport of a short-lived host, such as a joining node. It keeps the connection that
// DiscoverPeerID opened to discover a peer's ID, and reuses it for the next dial to that peer. This halves the number
// of handshakes on a member that admits thousands of nodes.
type discoveringTCP struct {
	*tcp.TcpTransport
	upgrades *upgrades
	saved    sync.Map // transport.CapableConn by peer.ID
}

func (t *discoveringTCP) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	return t.DialWithUpdates(ctx, a, p, nil)
}

func (t *discoveringTCP) DialWithUpdates(
	ctx context.Context, a ma.Multiaddr, p peer.ID, updates chan<- transport.DialUpdate,
) (transport.CapableConn, error) {
	if c, ok := t.saved.LoadAndDelete(p); ok && !c.(transport.CapableConn).IsClosed() {
		return c.(transport.CapableConn), nil
	}
	c, err := t.TcpTransport.DialWithUpdates(ctx, a, p, updates)
	if err != nil || c.RemotePeer() == p {
		return c, err
	}
	if older, ok := t.saved.Swap(c.RemotePeer(), c); ok {
		_ = older.(transport.CapableConn).Close() // ignore the error, because the connection is unused
	}
	err = sec.ErrPeerIDMismatch{Expected: p, Actual: c.RemotePeer()}
	t.upgrades.watchers.report(p, err)
	return nil, err
}

// Close closes the saved connections. The swarm calls it.
func (t *discoveringTCP) Close() error {
	for _, c := range t.saved.Range {
		_ = c.(transport.CapableConn).Close() // ignore the error, because the connection is unused
	}
	return nil
}
