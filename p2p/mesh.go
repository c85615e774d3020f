package p2p

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/reach"
	"muster/p2p/topic"
)

// Mesh connects this node to the other members of its cluster. It is safe for concurrent use. Methods that need the
// network block until Run has started.
type Mesh struct {
	unannounced bool // set by NotifyLeader, whose empty record would cost the node its vote

	cfg       Config
	log       *slog.Logger
	id        *identity.Identity
	self      peer.ID
	dnsNames  []string // Config.DNSNames as multiaddrs
	host      *host.Host
	directory *directory.Directory
	former    directory.FormerPeers
	reach     *reach.Tracker
	admission *join.Server
	wakers    // channels that wake the background goroutines
	sessions  sessions
	watch     watch
	surge     surge
	created   time.Time
	seed      maphash.Seed // random seed for this node's peer order and dial delays

	recordLimits      recordLimits
	invalidLog        host.LogLimiter          // rate-limits log messages about invalid announcements
	discoveries       *host.ConcurrencyLimiter // limits the dials that multicast DNS triggers
	incomingExchanges *host.ConcurrencyLimiter // limits incoming directory exchanges
	exchangeSem       chan struct{}            // semaphore held during an outgoing exchange

	partedLeader atomic.Pointer[partedLeader] // leader and term when the leader's connection last closed
	issuing      atomic.Uint64                // number of the CA that currently issues certificates
	started      atomic.Bool
	vouching     atomic.Bool // the next heartbeat to the leader must report that the agent is alive
	announcing   sync.Mutex  // held while creating and applying this node's own announcements; acquired before mu

	mu       sync.Mutex
	record   directory.Record
	leading  *directory.Leadership // leadership that this node announces; nil if it is not the leader
	sequence uint64                // sequence number of this node's last announcement
}

// wakers holds the channels that signal work to a Mesh's background goroutines.
type wakers struct {
	redial           chan struct{} // wakes connectLoop
	research         chan struct{} // wakes searchLoop
	refollow         chan struct{} // wakes followLoop
	renewing         chan struct{} // wakes renewCertificateLoop
	renewed          chan struct{} // see CertificateRenewed
	renamed          chan struct{} // see ClusterNamesChanged
	outdatedList     chan struct{} // wakes fetchRemovedLoop
	unstoredRotation chan struct{} // wakes retryRotationLoop
}

func newWakers() wakers {
	one := func() chan struct{} { return make(chan struct{}, 1) }
	return wakers{
		redial: one(), research: one(), refollow: one(), renewing: one(), renewed: one(), renamed: one(),
		outdatedList: one(), unstoredRotation: one(),
	}
}

// New loads the node's identity and returns a Mesh. The Mesh neither listens nor dials until Run is called.
func New(cfg Config) (*Mesh, error) {
	cfg.defaults()
	id, err := identity.Load(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	if cfg.Verify != nil {
		id.SetVerifier(cfg.Verify)
	}
	if cfg.Name == "" {
		cfg.Name = id.Certificate().Name
	}
	self, err := id.Peer.Decode()
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	m := &Mesh{
		cfg: cfg, log: cfg.Log, id: id, self: self, directory: directory.New(id.Peer, cfg.AliveTimeout), wakers: newWakers(),
		incomingExchanges: host.NewConcurrencyLimiter(maxExchangesEach, maxExchanges),
		exchangeSem:       make(chan struct{}, 1), record: directory.Record{Name: cfg.Name},
		discoveries: host.NewConcurrencyLimiter(1, maxConcurrentDials), created: time.Now(), seed: maphash.MakeSeed(),
	}
	names, err := host.Multiaddrs(cfg.DNSNames, host.Transports{TCP: true})
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	m.dnsNames = host.Dialable(names)
	id.AcceptExpiredIf(m.knowsRemovals)
	m.directory.Confine(cfg.Confines)
	if m.host, err = m.newHost(); err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	// A failure to load the saved state is not fatal, because the leader sends the same information again.
	if removed, err := m.directory.Restore(cfg.Dir); err != nil {
		m.log.Warn("failed to load saved leadership", "err", err)
	} else {
		m.host.SetRemoved(removed)
	}
	epoch, err := identity.Epoch(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("mesh: epoch: %w", err)
	}
	m.directory.SetEpoch(epoch)
	m.reach, err = reach.New(reach.Config{Setting: cfg.Reachability, NoQUIC: cfg.NoQUIC, Log: m.log, Locate: m.locate},
		self, m.host, m.directory)
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	m.admission = join.NewServer(id, m.host, m.directory, m.Addresses, m.log)
	m.registerHandlers()
	return m, nil
}

func (m *Mesh) newHost() (*host.Host, error) {
	listen, err := host.Multiaddrs(m.cfg.Listen, m.cfg.transports())
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	advertise, err := host.Multiaddrs(m.cfg.Advertise, m.cfg.transports())
	if err != nil {
		return nil, fmt.Errorf("advertise: %w", err)
	}
	return host.New(host.Config{
		Identity: m.id, Directory: m.directory, Listen: listen, Advertise: advertise, Transports: m.cfg.transports(),
		Transport:          m.cfg.Transport,
		NegotiationTimeout: m.cfg.NegotiationTimeout, StartTime: m.cfg.Clock(), Allow: m.cfg.Allow,
		AllowDirect: m.cfg.AllowDirect,
		Releases:    m.cfg.Releases, ListenUDP: m.cfg.ListenUDP, SkipAddress: m.cfg.SkipAddress,
		Dir: m.cfg.Dir, MayLead: m.cfg.MayLead, Notify: m.handleHostEvent, Log: m.log,
	}), nil
}

// registerHandlers registers the handlers of the mesh's own protocols.
func (m *Mesh) registerHandlers() {
	m.host.HandleLimited(exchangeProtocol, m.incomingExchanges, m.answerExchange)
	m.host.HandleLimited(removedProtocol, m.incomingExchanges, m.answerRemoved)
	m.host.HandleLimited(removedChangeProtocol, m.incomingExchanges, m.answerRemovedChange)
	m.host.HandleLimited(sessionProtocol, host.NewConcurrencyLimiter(maxFeedsEach, 4*directory.MaxNodes), m.runSession)
	m.host.HandleLimited(feedProtocol, host.NewConcurrencyLimiter(maxFeedsEach, 4*directory.MaxNodes), m.serveFeed)
	m.host.HandleLimited(lookupProtocol, host.NewConcurrencyLimiter(maxLookupsEach, maxLookups), m.answerLookup)
}

// handleHostEvent reacts to changes in this node's connections.
func (m *Mesh) handleHostEvent(e host.Event) {
	switch e := e.(type) {
	case host.PeerConnected:
		m.surge.noteConnection(time.Now())
		m.handleConnectionChange(e.Peer)
		if m.self < e.Peer {
			m.host.Go(func(ctx context.Context) { m.openSessions(ctx, e.Peer, e.Conn) })
		}
	case host.PeerDisconnected:
		if l, _ := m.directory.Leadership(); l.Leader == identity.PeerOf(e.Peer) {
			m.partedLeader.Store(&partedLeader{l, time.Now()})
		}
		m.handleConnectionChange(e.Peer)
		if p := identity.PeerOf(e.Peer); m.leads() && !m.connectedTo(p) && m.directory.Alive(p, time.Now()) {
			m.host.Go(func(ctx context.Context) { m.checkEnded(ctx, p) })
		}
	case host.CloneAccepted:
		m.republishRecord() // supersedes the record of the other machine
	case host.HandoverReceived:
		if m.applyRotation(e.Handover, nil) {
			m.republishRecord()
		}
	}
}

// handleConnectionChange wakes the goroutines that depend on whether a peer is connected.
func (m *Mesh) handleConnectionChange(p peer.ID) {
	m.reach.Wake()
	backoff.Wake(m.redial)
	if identity.PeerOf(p) == m.directory.Leader() {
		backoff.Wake(m.refollow)
		backoff.Wake(m.research)
	}
}

// Run listens, connects to peers and serves streams until ctx is done. It then closes all streams and waits for the
// handlers to return.
func (m *Mesh) Run(ctx context.Context) error {
	if m.started.Swap(true) {
		return errors.New("mesh: Run was called twice")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer m.savePeers()
	defer m.host.Close()
	defer cancel()
	if err := m.host.Start(ctx); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	relays, err := m.reach.StartRelay()
	if err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	defer relays.Close() // closing the relay cannot fail
	if err := m.start(); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, loop := range []func(context.Context) error{
		m.connectLoop, m.searchLoop, m.followLoop, m.watchLiveness, m.reach.Run, m.watchAddresses, m.saveLoop,
		m.renewCertificateLoop, m.retryRotationLoop, m.fetchRemovedLoop, m.watchReachability, m.host.SaveCloneState,
		m.followNamesLoop,
	} {
		g.Go(func() error { return loop(ctx) })
	}
	return g.Wait()
}

// start starts listening. All handlers must already be registered.
func (m *Mesh) start() error {
	m.loadPeers()
	if err := m.host.Listen(); err != nil {
		return err
	}
	if err := m.announceRecord(); err != nil {
		return err
	}
	m.host.SetReady()
	m.log.Info("mesh listening", "peer", m.id.Peer, "cluster", m.id.Cluster, "addresses", m.host.Libp2p().Addrs())
	return nil
}

// Ready returns a channel that is closed once the mesh is listening.
func (m *Mesh) Ready() <-chan struct{} { return m.host.Ready() }

// Handle registers a handler for streams from members. This method and the following ones delegate to host.Host, which
// documents them in detail.
func (m *Mesh) Handle(protocol string, f func(ctx context.Context, s host.Stream)) {
	m.host.Handle(protocol, f)
}

// DrainOnReplace gives a protocol's streams time to finish when a direct connection replaces their relayed one.
func (m *Mesh) DrainOnReplace(protocol string) { m.host.DrainOnReplace(protocol) }

// Listener returns a net.Listener for the incoming streams of a protocol.
func (m *Mesh) Listener(protocol string) net.Listener { return m.host.Listener(protocol) }

// Protocols returns the sorted names of the protocols that this node serves. The mesh must be running.
func (m *Mesh) Protocols() []string { return m.host.Protocols() }

// Dial opens a stream to a member. It connects to the member if necessary, through a relay if there is no other way.
func (m *Mesh) Dial(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.dial(ctx, to, protocol, m.host.Dial)
}

// DialEarly is like Dial, but does not wait for the member to accept the stream. Use it when the dialer writes first.
func (m *Mesh) DialEarly(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.dial(ctx, to, protocol, m.host.DialEarly)
}

// DialAt is like Dial. If this node has no record of the member, it dials the given host:port addresses instead of
// fetching the directory.
func (m *Mesh) DialAt(ctx context.Context, to identity.PeerID, at []string, protocol string) (host.Stream, error) {
	id, err := to.Decode()
	if err != nil || len(at) == 0 || m.directory.RecordOf(to) != nil {
		return m.Dial(ctx, to, protocol)
	}
	addresses, err := host.Multiaddrs(at, host.Transports{TCP: true})
	if err != nil {
		return nil, err
	}
	m.host.AddAddresses(id, host.Dialable(addresses))
	defer m.sessions.wake(id)
	return m.host.Dial(ctx, to, protocol)
}

type dialFunc func(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error)

func (m *Mesh) dial(ctx context.Context, to identity.PeerID, protocol string, open dialFunc) (host.Stream, error) {
	id, _ := to.Decode() // open reports an invalid ID
	// Do not dial the leader here, but leave that to connectLoop. If all workers of a large cluster kept dialing a dead
	// leader, the load would delay the election.
	if to == m.directory.Leader() && m.inCrowd() && !m.host.HandshakeDone(id) {
		return nil, fmt.Errorf("dial %s: %w: not connected to the leader %s", protocol, host.ErrUnreachable, to.Short())
	}
	onDemand := id != "" && to != m.id.Peer && !m.directory.IsVoter(to) && !m.host.HandshakeDone(id)
	alive := onDemand && m.locate(ctx, to)
	s, err := open(ctx, to, protocol)
	if alive && needsRelay(err) && m.reach.DialThroughPeer(ctx, id) == nil {
		s, err = open(ctx, to, protocol)
	}
	m.sessions.wake(id)
	return s, err
}

// locate reports whether a member is alive. If this node has only part of the directory, it looks up the addresses.
func (m *Mesh) locate(ctx context.Context, p identity.PeerID) bool {
	live, complete := m.directory.FeedState(time.Now())
	return !complete && (live || m.inCrowd()) && m.lookUp(ctx, p) || m.directory.Alive(p, time.Now())
}

// DialSide is like DialEarly, but uses a separate connection for small messages that must not wait behind other
// streams.
func (m *Mesh) DialSide(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.host.DialSide(ctx, to, protocol)
}

// JoinTopic joins a topic of a few members, which has a router of its own. The mesh must be running.
func (m *Mesh) JoinTopic(ctx context.Context, cfg topic.Config) (*topic.Topic, error) {
	connect := func(ctx context.Context, p identity.PeerID, at []string) error {
		return m.connect(ctx, p, false, at...)
	}
	return topic.Join(ctx, m.host, connect, cfg)
}

// PeerExited reports whether a peer's process has definitely exited. It blocks until the peer's machine responds or ctx
// is done.
func (m *Mesh) PeerExited(ctx context.Context, p identity.PeerID) bool {
	return m.host.PeerExited(ctx, p)
}

// Disconnect closes all connections to a peer. The mesh reconnects if it is allowed to.
func (m *Mesh) Disconnect(p identity.PeerID) { m.host.Disconnect(p) }

// ConnectionType returns how this node is connected to a peer, or "" if it is not connected.
func (m *Mesh) ConnectionType(p identity.PeerID) string { return m.host.ConnectionType(p) }

// RemoteIP returns the source address of a direct connection to a peer, or an invalid address if there is none.
func (m *Mesh) RemoteIP(p identity.PeerID) netip.Addr { return m.host.RemoteIP(p) }

// RejectionBy returns the reason why a member rejects this node, or nil if it does not.
func (m *Mesh) RejectionBy(p identity.PeerID) error { return m.host.RejectionBy(p) }

// OldReleases returns the releases of the members that this node rejects as too old.
func (m *Mesh) OldReleases() map[identity.PeerID]host.OldReleaseError { return m.host.OldReleases() }

// CertificateOf returns the certificate of a connected member, or nil if the peer is not a member.
func (m *Mesh) CertificateOf(p identity.PeerID) *identity.Certificate { return m.host.CertificateOf(p) }

// Traffic returns the traffic counters of each protocol.
func (m *Mesh) Traffic() []host.Traffic { return m.host.Traffic() }

// ID returns this node's peer ID.
func (m *Mesh) ID() identity.PeerID { return m.id.Peer }

// ClusterID returns the ID of this node's cluster.
func (m *Mesh) ClusterID() string { return m.id.Cluster }

// VerifyRelease is identity.Identity.VerifyRelease for this node.
func (m *Mesh) VerifyRelease(raw []byte, document any) error {
	return m.id.VerifyRelease(raw, document)
}

// VerifyMapEntry is identity.Identity.VerifyMapEntry for this node.
func (m *Mesh) VerifyMapEntry(raw []byte, entry any) error { return m.id.VerifyMapEntry(raw, entry) }

// ClusterName returns the name that the cluster was given when it was created.
func (m *Mesh) ClusterName() string { return m.id.ClusterName() }

// Certificate returns this node's membership certificate.
func (m *Mesh) Certificate() identity.Certificate { return *m.id.Certificate() }

// WasRemoved reports whether this node has been removed from the cluster, according to a majority of the other known
// voters. Requiring a majority keeps a single faulty member from convincing the node that it was removed.
func (m *Mesh) WasRemoved() bool {
	others := slices.DeleteFunc(slices.Clone(m.directory.LastVoters()),
		func(p identity.PeerID) bool { return p == m.id.Peer })
	refusals := 0
	for _, p := range others {
		if errors.Is(m.RejectionBy(p), host.ErrRemoved) {
			refusals++
		}
	}
	return refusals > len(others)/2
}

// Directory returns this node's view of the cluster's members and its leader.
func (m *Mesh) Directory() *directory.Directory { return m.directory }

// Addresses returns the multiaddrs at which other nodes can dial this node, or nil if the mesh is not ready yet.
func (m *Mesh) Addresses() []string {
	select {
	case <-m.host.Ready():
		return m.announcedAddresses()
	default:
		return nil
	}
}

// SetAdmitter sets the Admitter that handles join requests while this node is the leader.
func (m *Mesh) SetAdmitter(a join.Admitter) { m.admission.SetAdmitter(a) }
