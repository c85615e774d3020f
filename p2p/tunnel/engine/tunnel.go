package engine

import (
	"context"
	"crypto/ecdh"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tailscale/wireguard-go/device"

	"muster/isolate/lib/backoff"
	"muster/p2p/tunnel"
)

// Config configures a Tunnel.
type Config struct {
	Dir     string // the network directory, in which the peers' endpoints are saved
	Key     *ecdh.PrivateKey
	Sockets []*net.UDPConn // UDP sockets; only one per address family is used for sending
	Control net.Listener   // accepts the daemon's connections
	// OpenDevice opens the TUN device, normally by calling AttachDevice. It is called repeatedly until it succeeds.
	OpenDevice func() (*os.File, error)
	// Avoid reports whether an address must not be probed before the peer has sent a packet from it. It may be nil.
	Avoid func(netip.Addr) bool
	Log   *slog.Logger
	// Threads is the value of GOMAXPROCS during heavy traffic. At other times the tunnel sets it to 1. If Threads is
	// zero, the tunnel leaves GOMAXPROCS alone.
	Threads int
}

// Tunnel carries IP packets between a TUN device and the other nodes. It is safe for concurrent use.
type Tunnel struct {
	cfg       Config
	publicKey Key
	keyID     keyID
	started   time.Time
	sockets   []*socket
	members   atomic.Pointer[members]
	device    atomic.Pointer[device.Device] // nil until the TUN device is attached
	failure   atomic.Pointer[error]         // why the TUN device is not attached
	observed  observed
	daemon    daemonLink
	memory    memoryControl
	totals    totals

	peersChanged chan struct{} // wakes publishLoop
	stopped      chan struct{} // closed when Run is about to return
	running      sync.WaitGroup

	mu    sync.RWMutex           // must not be held while calling WireGuard or locking a peer
	peers map[Key]*peer          // the peers with recent traffic, and the unreachable ones
	saved map[Key]netip.AddrPort // the last working endpoints of evicted peers
}

// New returns a Tunnel without peers. Run closes the sockets and the listener in cfg.
func New(cfg Config) (*Tunnel, error) {
	t := &Tunnel{
		cfg: cfg, publicKey: Key(cfg.Key.PublicKey().Bytes()), started: time.Now(),
		peersChanged: make(chan struct{}, 1), stopped: make(chan struct{}),
		peers: map[Key]*peer{}, saved: map[Key]netip.AddrPort{},
	}
	t.keyID = idOf(t.publicKey)
	t.members.Store(&members{})
	t.daemon.incoming = make(chan *relayedPacket, receiveBatch*4)
	t.memory.init(cfg.Threads)
	for _, conn := range cfg.Sockets {
		s, err := newSocket(conn)
		if err != nil {
			return nil, fmt.Errorf("tunnel socket: %w", err)
		}
		t.sockets = append(t.sockets, s)
	}
	return t, nil
}

// now returns a time that follows the monotonic clock even when it is converted to Unix nanoseconds.
func (t *Tunnel) now() time.Time { return t.started.Round(0).Add(time.Since(t.started)) }

// SetNodes replaces the list of cluster nodes. The list must include the local node and be sorted by ID. By the time
// SetNodes returns, nodes that are no longer listed cannot use the tunnel. Calls must not be concurrent.
func (t *Tunnel) SetNodes(nodes []Node) {
	t.memory.noteMap()
	previous := t.members.Load()
	if slices.EqualFunc(nodes, previous.nodes, Node.equal) {
		return
	}
	current := t.indexMembers(nodes, previous)
	t.mu.Lock()
	t.members.Store(current)
	for key, p := range t.peers {
		if current.byKey[key] == nil {
			delete(t.peers, key)
			p.poke()
		}
	}
	t.mu.Unlock()
	t.notePeersChanged()
	d := t.device.Load()
	if d == nil {
		return
	}
	d.RemoveMatchingPeers(func(key device.NoisePublicKey) bool { return current.byKey[key] == nil })
	for key, m := range current.byKey {
		if p, ok := d.LookupActivePeer(key); ok {
			p.SetAllowedIPs(m.Blocks)
		}
	}
}

// Run carries packets until ctx is done. It returns an error if the TUN device fails.
func (t *Tunnel) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer t.stop()
	defer cancel()
	recent := t.loadPeers()
	t.running.Go(func() { t.serveControl(ctx) })
	file := t.awaitDevice(ctx)
	if file == nil {
		return nil
	}
	d, err := t.startDevice(file)
	if err != nil {
		return fmt.Errorf("start the tunnel: %w", err)
	}
	defer d.Close()
	// Start new sessions with the recently active peers. They still use session keys from the previous tunnel process,
	// which this process does not have.
	for _, key := range recent {
		if t.ensurePeer(key, true) != nil {
			t.startSession(key)
		}
	}
	t.running.Go(func() { t.publishLoop(ctx) })
	t.running.Go(func() { t.memory.releaseLoop(ctx) })
	select {
	case <-ctx.Done():
		return nil
	case <-d.Wait():
		return errors.New("the tunnel device was removed")
	}
}

func (t *Tunnel) stop() {
	t.mu.Lock()
	close(t.stopped)
	t.mu.Unlock()
	for _, s := range t.sockets {
		s.conn.Close()
	}
	t.running.Wait()
}

// awaitDevice waits until the TUN device can be opened. It returns nil if ctx is done first.
func (t *Tunnel) awaitDevice(ctx context.Context) *os.File {
	retry := backoff.Backoff{Min: 5 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		file, err := t.cfg.OpenDevice()
		if err == nil {
			t.failure.Store(nil)
			return file
		}
		if t.failure.Swap(&err) == nil {
			t.cfg.Log.Info("waiting for the tunnel device", "err", err)
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return nil
		}
	}
}

func (t *Tunnel) startDevice(file *os.File) (*device.Device, error) {
	tun, err := newTUN(file, &t.memory)
	if err != nil {
		return nil, err
	}
	logger := &device.Logger{Verbosef: device.DiscardLogf, Errorf: limitedLogf(t.cfg.Log)}
	d := device.NewDevice(tun, &bind{tunnel: t, closed: make(chan struct{})}, logger)
	d.SetPeerLookupFunc(t.configurePeer)
	d.SetPeerByIPPacketFunc(t.routePacket)
	t.device.Store(d)
	if err = d.SetPrivateKey(device.NoisePrivateKey(t.cfg.Key.Bytes())); err == nil {
		err = d.Up()
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	tun.start()
	return d, nil
}

// limitedLogf returns a function that logs at most one error a minute, because WireGuard can report one per packet.
func limitedLogf(log *slog.Logger) func(string, ...any) {
	var last atomic.Int64
	return func(format string, args ...any) {
		if minute := time.Now().Unix() / 60; last.Swap(minute) != minute {
			log.Warn("WireGuard error", "err", fmt.Sprintf(format, args...))
		}
	}
}

// configurePeer returns the configuration of a peer. WireGuard calls it on demand, the first time that it needs the
// peer.
func (t *Tunnel) configurePeer(key device.NoisePublicKey) (*device.NewPeerConfig, bool) {
	m := t.members.Load().byKey[key]
	if m == nil {
		id := idOf(key) // the handshake shows that its sender knows this node's public key
		t.reportUnknown(tunnel.KindUnknownSender, id[:])
		return nil, false
	}
	return &device.NewPeerConfig{AllowedIPs: m.Blocks, Endpoint: &peerEndpoint{key: key}}, true
}

// routePacket finds the peer to which an outgoing packet belongs. WireGuard calls it for each packet from the TUN
// device.
func (t *Tunnel) routePacket(_, destination netip.Addr, _ []byte) (device.NoisePublicKey, bool) {
	key, ok := t.members.Load().owner(destination)
	if !ok {
		t.reportUnknownAddress(destination)
		return key, false
	}
	p := t.ensurePeer(key, true)
	if p != nil && p.sessionSince.Load() != 0 {
		t.memory.outbound.add(1)
	}
	return key, p != nil
}

// activePeer returns the state of a peer, or nil if there has been no recent traffic with the peer.
func (t *Tunnel) activePeer(key Key) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[key]
}

// ensurePeer returns the state of a peer, creating it if necessary. It returns nil if the key does not belong to a
// member. The caller sets traffic if it has a packet to send to the peer.
func (t *Tunnel) ensurePeer(key Key, traffic bool) *peer {
	p := t.activePeer(key)
	created := false
	if p == nil {
		if p, created = t.createPeer(key); p == nil {
			return nil
		}
	}
	if traffic {
		p.noteTraffic()
	}
	if created {
		// The probes must precede the handshake, so that the peer knows where to send its response.
		p.probeIfDue(t.now())
		go func() {
			defer t.running.Done()
			p.run()
		}()
		t.notePeersChanged()
	}
	return p
}

func (t *Tunnel) createPeer(key Key) (p *peer, created bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.stopped:
		return nil, false
	default:
	}
	members := t.members.Load()
	if p = t.peers[key]; p != nil || members.byKey[key] == nil {
		return p, false
	}
	p = &peer{tunnel: t, key: key, wake: make(chan struct{}, 1), path: path{lastNeeded: t.now()}}
	if endpoint := t.saved[key]; members.usable(endpoint) {
		p.path.likely = endpoint
		p.path.learn(endpoint)
	}
	to := p.path.destinations()
	p.destinations.Store(&to)
	t.peers[key] = p
	t.running.Add(1)
	return p, true
}

// evict deletes an idle peer and its session.
func (t *Tunnel) evict(p *peer) {
	t.device.Load().RemovePeer(p.key)
	p.mu.Lock()
	endpoint := p.path.likely
	p.mu.Unlock()
	t.mu.Lock()
	if t.peers[p.key] == p {
		delete(t.peers, p.key)
		t.saved[p.key] = endpoint
	}
	t.mu.Unlock()
	t.notePeersChanged()
	t.memory.scheduleRelease()
}

// startSession starts a handshake with a peer unless there is a session.
func (t *Tunnel) startSession(key Key) {
	if p := t.device.Load().LookupPeer(key); p != nil {
		p.SendKeepalive()
	}
}

// initiateHandshake starts a handshake, at most once in 5 s. It keeps the current session, because the request for it
// may be a replay.
func (t *Tunnel) initiateHandshake(key Key) {
	if p, ok := t.device.Load().LookupActivePeer(key); ok {
		_ = p.SendHandshakeInitiation(false) // WireGuard logs any error itself
	}
}

// resetSession discards the session and any pending handshake with a peer, and optionally starts a new handshake.
func (t *Tunnel) resetSession(key Key, handshake bool) {
	p, ok := t.device.Load().LookupActivePeer(key)
	if !ok {
		return
	}
	p.ExpireCurrentKeypairs()
	if handshake {
		_ = p.SendHandshakeInitiation(false) // WireGuard logs any error itself
	}
}

func (t *Tunnel) notePeersChanged() { backoff.Wake(t.peersChanged) }
