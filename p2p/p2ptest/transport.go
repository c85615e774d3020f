package p2ptest

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Transport creates a libp2p transport on this simulated machine. Use it as p2p.Config.Transport.
func (h *Host) Transport(u transport.Upgrader, r network.ResourceManager) transport.Transport {
	return simulated{u, r, h}
}

// simulated is the equivalent of libp2p's TCP transport for a simulated Host.
type simulated struct {
	upgrader transport.Upgrader
	limits   network.ResourceManager
	host     *Host
}

func (s simulated) Dial(ctx context.Context, a ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	scope, err := s.limits.OpenConnection(network.DirOutbound, true, a)
	if err != nil {
		return nil, err
	}
	var c manet.Conn
	if err = scope.SetPeer(p); err == nil {
		c, err = s.connect(ctx, a)
	}
	if err != nil {
		scope.Done()
		return nil, err
	}
	return s.upgrader.Upgrade(ctx, s, c, network.DirOutbound, p, scope)
}

func (s simulated) connect(ctx context.Context, a ma.Multiaddr) (manet.Conn, error) {
	kind, address, err := manet.DialArgs(a)
	if err != nil {
		return nil, err
	}
	c, err := s.host.DialContext(ctx, kind, address)
	if err != nil {
		return nil, err
	}
	return manet.WrapNetConn(c)
}

func (s simulated) Listen(a ma.Multiaddr) (transport.Listener, error) {
	_, address, err := manet.DialArgs(a)
	if err != nil {
		return nil, err
	}
	l, err := s.host.Listen(address)
	if err != nil {
		return nil, err
	}
	wrapped, err := manet.WrapNetListener(l)
	if err != nil {
		return nil, err
	}
	return s.upgrader.UpgradeGatedMaListener(s, s.upgrader.GateMaListener(wrapped)), nil
}

func (s simulated) CanDial(a ma.Multiaddr) bool {
	_, tcp := a.ValueForProtocol(ma.P_TCP)
	_, relayed := a.ValueForProtocol(ma.P_CIRCUIT)
	return tcp == nil && relayed != nil
}

func (s simulated) Protocols() []int { return []int{ma.P_TCP} }
func (s simulated) Proxy() bool      { return false }
