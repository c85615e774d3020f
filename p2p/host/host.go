package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/directory"
	"muster/p2p/hostaddr"
	"muster/p2p/identity"
)

// Config configures a Host. Defaults are shown in brackets.
type Config struct {
	Identity  *identity.Identity
	Directory *directory.Directory // notified when peers connect and disconnect
	Listen    []ma.Multiaddr
	Advertise []ma.Multiaddr // addresses to announce in addition to the listen addresses

	Transports         Transports
	Transport          Transport                  // optional replacement for TCP
	ListenUDP          ListenUDP                  // opens the sockets for QUIC [net.ListenUDP]
	SkipAddress        func(netip.Addr) bool      // reports whether an address must not be dialed [none]
	NegotiationTimeout time.Duration              // time that a connected peer has to respond to a Dial
	StartTime          time.Time                  // start time of this process, by the node's clock
	Allow              func(identity.PeerID) bool // filters all connections [allow all]
	AllowDirect        func(identity.PeerID) bool // filters connections that bypass relays [allow all]
	Releases           ReleaseRule                // which releases may connect [all]

	Dir     string                 // directory for the verdicts about clones [none are loaded]
	MayLead func(role string) bool // reports whether a node role may reject or accept a machine permanently [any role]

	Notify func(Event) // called for each event; must not block
	Log    *slog.Logger
}

// Event is a notification from a Host to its user.
type Event interface{ event() }

type (
	// PeerConnected reports that a handshake with a peer has completed on connection Conn.
	PeerConnected struct {
		Peer peer.ID
		Conn string
	}
	// PeerDisconnected reports that a connection to a peer has closed.
	PeerDisconnected struct{ Peer peer.ID }
	// HandoverReceived reports that a peer has presented a certificate from an unknown CA, along with a signed handover
	// that introduces that CA.
	HandoverReceived struct{ Handover []byte }
	// CloneAccepted reports that this machine is no longer rejected as a clone.
	CloneAccepted struct{}
)

func (CloneAccepted) event()    {}
func (PeerConnected) event()    {}
func (PeerDisconnected) event() {}
func (HandoverReceived) event() {}

// Host manages a node's connections. It is safe for concurrent use. Methods that need the network block until the host
// is ready.
type Host struct {
	cfg       Config
	log       *slog.Logger
	id        *identity.Identity
	directory *directory.Directory
	created   time.Time // start time with a monotonic clock reading, which cfg.StartTime lacks
	roster    *roster
	traffic   *traffic
	limits    // limits on the resources that peers can use
	waiters   connectWaiters
	sides     sides
	upgrades  *upgrades
	proxyLog  LogLimiter
	drained   sync.Map // set of protocol.ID; see DrainOnReplace

	clones         *cloneState
	rejectedClones rejectedClones
	oldReleases    oldReleases

	Discovered directory.DiscoveredPeers // probable members

	ready chan struct{} // closed once libp2p is set up and listening
	done  chan struct{} // closed once Close has finished

	mu        sync.Mutex
	libp2p    *libp2pHost
	closing   bool
	ctx       context.Context // context for the goroutines that the host starts
	tasks     sync.WaitGroup
	handlers  map[string]network.StreamHandler
	listeners map[string]*listener // by protocol; only these protocols are served on side connections
}

// New returns a host. It neither listens nor dials until it is started.
func New(cfg Config) *Host {
	return &Host{
		cfg: cfg, log: cfg.Log, id: cfg.Identity, directory: cfg.Directory, roster: newRoster(cfg.Identity),
		clones:  loadCloneState(cfg),
		traffic: newTraffic("/muster/" + cfg.Identity.Cluster + "/"), limits: newLimits(), upgrades: newUpgrades(cfg.Directory.ExtendTimeout), created: time.Now(),
		ready: make(chan struct{}), done: make(chan struct{}), handlers: map[string]network.StreamHandler{}, listeners: map[string]*listener{},
	}
}

// Start creates the libp2p host and installs the registered handlers. Call Listen only after all handlers are
// registered, because a peer opens its streams as soon as it connects.
func (h *Host) Start(ctx context.Context) error {
	own := slices.Clone[[]ma.Multiaddr]
	if slices.ContainsFunc(h.cfg.Listen, manet.IsIPUnspecified) {
		own = (&addressRanker{rank: hostaddr.Ranked, log: h.log}).announced
	}
	choose := func(listening []ma.Multiaddr) []ma.Multiaddr {
		return addAdvertised(own(listening), h.cfg.Advertise, listening)
	}
	l, err := newLibp2p(Libp2pConfig{
		Key: h.id.Key, choose: choose, Transports: h.cfg.Transports,
		Gate:    Gate{Allow: h.cfg.Allow, AllowDirect: h.cfg.AllowDirect, TCPOnly: h.recentlyOnTCP, Skip: h.cfg.SkipAddress},
		Relayed: true, traffic: h.traffic, Transport: h.cfg.Transport,
		upgrades: h.upgrades, listenUDP: h.cfg.ListenUDP, OnProxy: h.logProxyFailure,
		side: func(c transport.CapableConn) { h.addSideConnection(c, network.DirInbound) },
		unknown: &unknownPeerLimiter{
			known:   func(p peer.ID) bool { return h.IsMember(p) || h.isKnownPeer(p) }, // IsMember is faster
			acquire: h.acquireUnknownStream,
		},
	})
	if err != nil {
		return err
	}
	h.mu.Lock()
	h.ctx, h.libp2p = ctx, l
	for name, f := range h.handlers {
		l.SetStreamHandler(h.Protocol(name), f)
	}
	h.mu.Unlock()
	l.SetStreamHandler(HelloProtocol, withLimit(h.handshakeLimit, h.tracked(h.answerHello)))
	l.Network().Notify(&network.NotifyBundle{ConnectedF: h.onConnected, DisconnectedF: h.onDisconnected})
	return nil
}

// Listen starts accepting connections. A failure to listen on UDP is only logged if TCP is enabled.
func (h *Host) Listen() error {
	for _, a := range h.cfg.Listen {
		err := h.libp2p.Network().Listen(a)
		if _, udp := a.ValueForProtocol(ma.P_UDP); err != nil && udp == nil && h.cfg.Transports.TCP {
			h.log.Warn("no QUIC", "address", a, "err", err)
		} else if err != nil {
			return fmt.Errorf("listen on %s: %w", a, err)
		}
	}
	return nil
}

// SetReady marks the host as ready and unblocks the callers that are waiting for it.
func (h *Host) SetReady() { close(h.ready) }

// Ready returns a channel that is closed once the host is listening.
func (h *Host) Ready() <-chan struct{} { return h.ready }

// IsStarted reports whether the host has been started.
func (h *Host) IsStarted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.libp2p != nil
}

// Libp2p returns the underlying libp2p host. It may be called only after Start.
func (h *Host) Libp2p() libp2p.Host { return h.libp2p }

// Close closes all streams and waits for the host's goroutines. It must be called exactly once, even if the host was
// never started.
func (h *Host) Close() {
	h.mu.Lock()
	h.closing = true
	l := h.libp2p
	h.mu.Unlock()
	if l != nil {
		if err := l.Close(); err != nil {
			h.log.Warn("failed to close mesh host", "err", err)
		}
	}
	h.tasks.Wait()
	close(h.done)
}

// Go runs f in a goroutine that Close waits for. It returns false, without running f, if the host is closing or has not
// been started.
func (h *Host) Go(f func(ctx context.Context)) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing || h.ctx == nil {
		return false
	}
	h.tasks.Add(1)
	ctx := h.ctx
	go func() {
		defer h.tasks.Done()
		f(ctx)
	}()
	return true
}

// tracked wraps a stream handler so that Close waits for it.
func (h *Host) tracked(f func(network.Stream)) network.StreamHandler {
	return func(s network.Stream) {
		if !h.enter() {
			_ = s.Reset()
			return
		}
		defer h.tasks.Done()
		f(s)
	}
}

func (h *Host) enter() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return false
	}
	h.tasks.Add(1)
	return true
}

// Protocol returns the libp2p protocol ID for name. The ID includes the cluster ID, so nodes of different clusters
// share only the hello protocol.
func (h *Host) Protocol(name string) protocol.ID {
	return protocol.ID("/muster/" + h.id.Cluster + "/" + name)
}

// Protocols returns the sorted names of the protocols that this node serves, without the cluster's prefix.
func (h *Host) Protocols() (names []string) {
	for _, id := range h.libp2p.Mux().Protocols() {
		names = append(names, strings.TrimPrefix(string(id), string(h.Protocol(""))))
	}
	slices.Sort(names)
	return names
}

// Handle registers a handler for a protocol. The handler receives only streams from members, each in its own goroutine.
// It must close the stream, and must return when ctx is done.
func (h *Host) Handle(protocol string, f func(ctx context.Context, s Stream)) {
	h.handle(protocol, h.serve(f))
}

// HandleLimited is like Handle, but limits the number of concurrent streams with l.
func (h *Host) HandleLimited(protocol string, l *ConcurrencyLimiter, f func(ctx context.Context, s Stream)) {
	h.handle(protocol, withLimit(perPeer(l), h.serve(f)))
}

// HandleUnauthenticated registers a handler that also receives streams from unauthenticated peers.
func (h *Host) HandleUnauthenticated(protocol string, f func(ctx context.Context, s network.Stream)) {
	h.handle(protocol, withLimit(perOrigin(h.joining), h.tracked(func(s network.Stream) { f(h.ctx, s) })))
}

func (h *Host) handle(protocol string, f network.StreamHandler) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handlers[protocol] = f
	if h.libp2p != nil {
		h.libp2p.SetStreamHandler(h.Protocol(protocol), f)
	}
}

func (h *Host) unhandle(protocol string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.handlers, protocol)
	delete(h.listeners, protocol)
	if h.libp2p != nil {
		h.libp2p.RemoveStreamHandler(h.Protocol(protocol))
	}
}

// serve wraps f so that it receives only streams from members, with a limit on concurrent streams per member.
func (h *Host) serve(f func(context.Context, Stream)) network.StreamHandler {
	return withLimit(perPeer(NewConcurrencyLimiter(maxOfMember, maxStreams)), h.tracked(func(s network.Stream) {
		if err := h.authenticateLimited(h.ctx, s); err != nil {
			h.log.Debug("stream refused", "peer", identity.PeerOf(s.Conn().RemotePeer()), "protocol", s.Protocol(), "err", err)
			_ = s.Close()
			return
		}
		f(h.ctx, stream{s})
	}))
}

// Dial opens a stream to a member and returns once the member has accepted it.
// Errors wrap ErrSelf, ErrUnreachable, ErrNoProtocol, ErrNotMember,
// ErrOtherCluster, ErrRemoved or ErrClosed.
func (h *Host) Dial(ctx context.Context, to identity.PeerID, protocol string) (Stream, error) {
	return h.dial(ctx, to, protocol, h.Open)
}

// DialEarly is like Dial, but saves a round trip by not waiting for the member to accept the stream. Use it when the
// dialer writes first. If the member rejects the stream, the first Read returns the error.
func (h *Host) DialEarly(ctx context.Context, to identity.PeerID, protocol string) (Stream, error) {
	return h.dial(ctx, to, protocol, func(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
		s, err := h.newStream(ctx, to, h.Protocol(protocol))
		if err != nil {
			return nil, err
		}
		return &earlyStream{stream: stream{s}}, nil
	})
}

func (h *Host) dial(ctx context.Context, to identity.PeerID, protocol string, open func(context.Context, peer.ID, string) (Stream, error)) (Stream, error) {
	if to == h.id.Peer {
		return nil, fmt.Errorf("dial %s: %w", protocol, ErrSelf)
	}
	id, err := to.Decode()
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	if err := h.wait(ctx); err != nil {
		return nil, fmt.Errorf("dial %s: %w", to.Short(), err)
	}
	connected := len(h.libp2p.Network().ConnsToPeer(id)) > 0
	s, err := open(ctx, id, protocol)
	if connected && errors.Is(err, ErrUnreachable) && !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		// Retry once. The failed attempt used a connection that was closing, for example because its relay died. A new
		// connection may succeed.
		s, err = open(ctx, id, protocol)
	}
	return s, err
}

// Open is like Dial, but takes a libp2p peer ID and requires that the host is ready.
func (h *Host) Open(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
	s, err := h.open(ctx, to, h.Protocol(protocol))
	if err != nil {
		return nil, err
	}
	return stream{s}, nil
}

// wait blocks until the host is ready.
func (h *Host) wait(ctx context.Context) error {
	select {
	case <-h.done:
		return ErrClosed
	default:
	}
	select {
	case <-h.ready:
		return nil
	case <-h.done:
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
