package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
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

// Config is what a host needs.
type Config struct {
	Identity  *identity.Identity
	Directory *directory.Directory // is told who is connected
	Listen    []ma.Multiaddr
	Advertise []ma.Multiaddr // told to others instead of those listened on

	Transports  Transports
	Transport   Transport                  // in place of TCP
	Negotiation time.Duration              // that a connected peer has to answer a Dial
	Began       time.Time                  // of this process, by the node's clock
	Allow       func(identity.PeerID) bool // which peers may be connected with [all]
	AllowDirect func(identity.PeerID) bool // and without a relay [all]

	Notify func(Event) // of what happens; it does not wait
	Log    *slog.Logger
}

// Event is what happens on a host that its user acts on.
type Event interface{ event() }

type (
	// Met: a peer and this node know each other now, on this connection.
	Met struct {
		Peer    peer.ID
		Conn    string
		Dialled bool // by this node
	}
	// Parted: a connection has ended.
	Parted struct{}
	// Lost: a peer that could be dialled cannot be any more.
	Lost struct{ Peer identity.PeerID }
	// Introduced: a peer with a certificate of an authority that is not believed shows a handover.
	Introduced struct{ Handover []byte }
)

func (Met) event()        {}
func (Parted) event()     {}
func (Lost) event()       {}
func (Introduced) event() {}

// Host is a node's connections. Its methods may be called by anyone at any time; those that need the
// network wait until it is ready.
type Host struct {
	cfg       Config
	log       *slog.Logger
	id        *identity.Identity
	directory *directory.Directory
	created   time.Time // by the monotonic clock, unlike cfg.Began
	roster    *roster
	traffic   *traffic
	limits    // of what others make it do
	waiters   connectWaiters
	sides     sides

	Sightings directory.Sightings // of peers that may be members: they are no strangers

	ready chan struct{} // closed once libp2p is set and listens
	done  chan struct{} // closed once all has ended

	mu        sync.Mutex
	libp2p    *libp2pHost
	closing   bool
	ctx       context.Context // for what it starts
	tasks     sync.WaitGroup
	handlers  map[string]network.StreamHandler
	listeners map[string]*listener  // those of the handlers that side connections reach
	metAt     map[peer.ID]net.IP    // see Ended
	overTCP   map[peer.ID]time.Time // see byTCP
}

// New returns a host that neither listens nor dials before Start.
func New(cfg Config) *Host {
	return &Host{
		cfg: cfg, log: cfg.Log, id: cfg.Identity, directory: cfg.Directory, roster: newRoster(cfg.Identity),
		traffic: newTraffic("/muster/" + cfg.Identity.Cluster + "/"), limits: newLimits(), created: time.Now(),
		ready: make(chan struct{}), done: make(chan struct{}), handlers: map[string]network.StreamHandler{}, listeners: map[string]*listener{},
		metAt: map[peer.ID]net.IP{}, overTCP: map[peer.ID]time.Time{},
	}
}

// Start makes the libp2p host and serves what has a handler; Listen comes next, once all has one,
// for who connects learns at once which protocols are spoken here.
func (h *Host) Start(ctx context.Context) error {
	var choose func([]ma.Multiaddr) []ma.Multiaddr
	if slices.ContainsFunc(h.cfg.Listen, manet.IsIPUnspecified) {
		choose = (&addressRanker{rank: hostaddr.Ranked, log: h.log}).announced
	}
	l, err := newLibp2p(Libp2pConfig{
		Key: h.id.Key, Addrs: h.cfg.Advertise, choose: choose, Transports: h.cfg.Transports,
		Gate: Gate{Any: h.cfg.Allow, Direct: h.cfg.AllowDirect, ByTCP: h.byTCP}, Relayed: true, traffic: h.traffic, Transport: h.cfg.Transport,
		side: func(c transport.CapableConn) { h.keepSide(c, network.DirInbound) },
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
	l.SetStreamHandler(HelloProtocol, bounded(h.handshakeLimit, h.tracked(h.answerHello)))
	l.Network().Notify(&network.NotifyBundle{ConnectedF: h.onConnected, DisconnectedF: h.onDisconnected})
	return nil
}

// Listen takes connections. A network without UDP is lived with, as long as there is TCP.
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

// SetReady lets those go on who wait for the host.
func (h *Host) SetReady() { close(h.ready) }

// Ready is closed once the host listens.
func (h *Host) Ready() <-chan struct{} { return h.ready }

// Up says whether it has started.
func (h *Host) Up() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.libp2p != nil
}

// Libp2p is the host below, once it has started.
func (h *Host) Libp2p() libp2p.Host { return h.libp2p }

// Close ends every stream, and waits for what was started here. Started or not, it is called once.
func (h *Host) Close() {
	h.mu.Lock()
	h.closing = true
	l := h.libp2p
	h.mu.Unlock()
	if l != nil {
		if err := l.Close(); err != nil {
			h.log.Warn("mesh not closed well", "err", err)
		}
	}
	h.tasks.Wait()
	close(h.done)
}

// Go runs f until the host closes; false if it does already.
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

// tracked makes a stream handler that Close waits for.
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

// Protocol puts the cluster into a protocol's ID, so that nodes of two clusters
// have no protocol in common but the hello that tells them so.
func (h *Host) Protocol(name string) protocol.ID {
	return protocol.ID("/muster/" + h.id.Cluster + "/" + name)
}

// Handle serves a protocol. The handler gets streams of members only, each in a
// goroutine of its own; it closes the stream, and returns when ctx ends.
func (h *Host) Handle(protocol string, f func(ctx context.Context, s Stream)) {
	h.handle(protocol, h.serve(f))
}

// HandleLimited is Handle for no more streams at a time than the limit allows.
func (h *Host) HandleLimited(protocol string, l *Limit, f func(ctx context.Context, s Stream)) {
	h.handle(protocol, bounded(perPeer(l), h.serve(f)))
}

// HandleStrangers serves a protocol to everyone.
func (h *Host) HandleStrangers(protocol string, f func(ctx context.Context, s network.Stream)) {
	h.handle(protocol, bounded(perOrigin(h.joining), h.tracked(func(s network.Stream) { f(h.ctx, s) })))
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

// serve lets only members reach f, each with a bounded number of streams.
func (h *Host) serve(f func(context.Context, Stream)) network.StreamHandler {
	return bounded(perPeer(NewLimit(maxOfMember, maxStreams)), h.tracked(func(s network.Stream) {
		if err := h.admitted(h.ctx, s); err != nil {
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

// DialEarly is Dial for who speaks first on the stream. It spares a round trip, for it does not wait for the member to
// accept: Read waits, and has the errors that Dial would have then.
func (h *Host) DialEarly(ctx context.Context, to identity.PeerID, protocol string) (Stream, error) {
	return h.dial(ctx, to, protocol, func(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
		s, err := h.begin(ctx, to, h.Protocol(protocol))
		if err != nil {
			return nil, err
		}
		return &early{stream: stream{s}}, nil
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
		// Its connection was ending, as when a relay died: that says nothing of the peer.
		s, err = open(ctx, id, protocol)
	}
	return s, err
}

// Open is Dial for who has the peer's ID in libp2p's form, once the host is ready.
func (h *Host) Open(ctx context.Context, to peer.ID, protocol string) (Stream, error) {
	s, err := h.open(ctx, to, h.Protocol(protocol))
	if err != nil {
		return nil, err
	}
	return stream{s}, nil
}

// wait returns once the host is ready.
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
