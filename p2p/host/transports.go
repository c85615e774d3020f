package host

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"

	"muster/p2p/host/turns"
)

// Transport is a constructor for a libp2p transport.
type Transport = func(transport.Upgrader, network.ResourceManager) transport.Transport

// ListenUDP opens a UDP socket for one address family.
type ListenUDP func(netip.AddrPort) (*net.UDPConn, error)

// listen adapts the function to libp2p. A nil function opens an ordinary socket.
func (l ListenUDP) listen(network string, address *net.UDPAddr) (net.PacketConn, error) {
	if l == nil {
		return net.ListenUDP(network, address)
	}
	return l(address.AddrPort())
}

// addTransports adds the configured transports to the host: TCP with Noise and yamux, QUIC, and relays.
func (h *libp2pHost) addTransports(key crypto.PrivKey, cfg Libp2pConfig) error {
	connections, limits := h.Network().(transport.TransportNetwork), h.Network().ResourceManager()
	muxers := []protocol.ID{yamux.ID}
	if cfg.side != nil {
		muxers = append(muxers, sideMuxer)
	}
	upgrader, err := newUpgrader(key, limits, cfg, muxers...)
	if err != nil {
		return err
	}
	var transports []transport.Transport
	switch {
	case cfg.Transport != nil:
		transports = append(transports, cfg.Transport(upgrader, limits))
	case cfg.Transports.TCP:
		t, err := newTCP(upgrader, limits, cfg.OnProxy)
		if err != nil {
			return err
		}
		if cfg.shortLived {
			transports = append(transports, &discoveringTCP{TcpTransport: t, upgrades: cfg.upgrades})
			break
		}
		sideways, err := newUpgrader(key, limits, cfg, sideMuxer)
		if err == nil {
			h.side, err = newTCP(sideways, limits, cfg.OnProxy)
		}
		if err != nil {
			return err
		}
		transports = append(transports, &sideFilterTCP{t, cfg.side})
	}
	if cfg.Transports.QUIC {
		if h.quic, err = quicConnections(key, limits, cfg.listenUDP); err != nil {
			return fmt.Errorf("QUIC: %w", err)
		}
		t := &lazyQUIC{sync.OnceValues(func() (transport.Transport, error) {
			return libp2pquic.NewTransport(key, h.quic, nil, cfg.Gate, limits)
		})}
		transports = append(transports, fallbackQUIC{t, cfg.upgrades})
	}
	for _, t := range transports {
		if err := connections.AddTransport(t); err != nil {
			return err
		}
	}
	if cfg.Relayed {
		return client.AddTransport(h, upgrader)
	}
	return nil
}

// sideMuxer is an alternative protocol ID for yamux. A dialer uses it to mark a connection as a side connection.
const sideMuxer = "/muster/side/1"

// newUpgrader returns an upgrader that adds Noise encryption and yamux multiplexing to a connection. The given names
// are the protocol IDs to offer for yamux, in order of preference.
func newUpgrader(key crypto.PrivKey, limits network.ResourceManager, cfg Libp2pConfig, names ...protocol.ID) (transport.Upgrader, error) {
	var muxers []upgrader.StreamMuxer
	for _, name := range names {
		muxers = append(muxers, upgrader.StreamMuxer{ID: name, Muxer: turns.Muxer{}})
	}
	security, err := noise.New(noise.ID, key, muxers)
	if err != nil {
		return nil, fmt.Errorf("noise: %w", err)
	}
	paced := pacedSecurity{SecureTransport: turns.Security{SecureTransport: security}, upgrades: cfg.upgrades}
	if cfg.shortLived && cfg.Transport == nil {
		anyPeer, err := security.WithSessionOptions(noise.DisablePeerIDCheck())
		if err != nil {
			return nil, fmt.Errorf("noise: %w", err)
		}
		paced.anyPeer = anyPeer
	}
	u, err := upgrader.New([]sec.SecureTransport{paced}, muxers, nil, limits, cfg.Gate, upgrader.WithAcceptTimeout(slowPeerTimeout))
	if err != nil {
		return nil, fmt.Errorf("connections: %w", err)
	}
	return trackedUpgrader{u, cfg.upgrades}, nil
}

// newTCP returns a TCP transport. It disables SO_REUSEPORT, which would let two daemons listen on the same port.
func newTCP(u transport.Upgrader, limits network.ResourceManager, onProxy func(error)) (*tcp.TcpTransport, error) {
	t, err := tcp.NewTCPTransport(u, limits, nil, tcp.DisableReuseport(), tcp.WithDialerForAddr(newDialer(onProxy)))
	if err != nil {
		return nil, fmt.Errorf("TCP: %w", err)
	}
	return t, nil
}

// sideFilterTCP is a TCP transport that hands incoming side connections to the host instead of libp2p's swarm.
type sideFilterTCP struct {
	*tcp.TcpTransport
	side func(transport.CapableConn)
}

func (t *sideFilterTCP) Listen(a ma.Multiaddr) (transport.Listener, error) {
	l, err := t.TcpTransport.Listen(a)
	if err != nil {
		return nil, err
	}
	return &sideFilterListener{l, t.side}, nil
}

type sideFilterListener struct {
	transport.Listener
	side func(transport.CapableConn)
}

func (l *sideFilterListener) Accept() (transport.CapableConn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || c.ConnState().StreamMultiplexer != sideMuxer {
			return c, err
		}
		l.side(c)
	}
}

// quicConnections returns the manager for the sockets and keys that QUIC connections share. It follows libp2p's own
// constructor. The keys are derived from the node key, so they survive a restart. The restarted node can then send
// stateless resets to close its peers' old connections immediately.
func quicConnections(key crypto.PrivKey, limits network.ResourceManager, listen ListenUDP) (*quicreuse.ConnManager, error) {
	secret, err := key.Raw()
	if err != nil {
		return nil, err
	}
	var reset quic.StatelessResetKey
	var token quic.TokenGeneratorKey
	for info, to := range map[string][]byte{"libp2p quic stateless reset key": reset[:], "libp2p quic token generator key": token[:]} {
		k, err := hkdf.Key(sha256.New, secret, nil, info, len(to))
		if err != nil {
			return nil, err
		}
		copy(to, k)
	}
	return quicreuse.NewConnManager(reset, token,
		quicreuse.OverrideListenUDP(listen.listen),
		quicreuse.VerifySourceAddress(limits.VerifySourceAddress),
		quicreuse.ConnContext(func(ctx context.Context, peer *quic.ClientInfo) (context.Context, error) {
			address, err := quicreuse.ToQuicMultiaddr(peer.RemoteAddr, quic.Version1)
			if err != nil {
				address = nil // without an address, only the overall connection limits apply
			}
			scope, err := limits.OpenConnection(network.DirInbound, false, address)
			if err != nil {
				return ctx, err
			}
			context.AfterFunc(ctx, scope.Done)
			return network.WithConnManagementScope(ctx, scope), nil
		}))
}
