package p2p

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/p2p/host"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"muster/p2p/directory"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/reach"
)

// Mesh is this node's place among the others. Its methods may be called by
// anyone at any time; those that need the network wait until Run has begun.
type Mesh struct {
	cfg       Config
	log       *slog.Logger
	id        *identity.Identity
	self      peer.ID
	host      *host.Host
	directory *directory.Directory
	former    directory.FormerPeers
	reach     *reach.Reach
	admission *join.Server
	wakers    // of its goroutines

	rumours  host.LogLimiter // of bad announcements
	swaps    *host.Limit     // exchanges of the directory that are answered
	asking   *host.Limit     // and those that are asked for
	learning chan struct{}   // held during an exchange that is asked for
	first    firstExchange

	issuing        atomic.Uint64 // number of the authority that makes certificates now
	fullyConnected atomic.Bool   // with all that it chose of many
	started        atomic.Bool
	announcing     sync.Mutex // held while this node's record or leadership is made and known here; taken before mu

	mu       sync.Mutex
	record   directory.Record
	leading  *directory.Leadership // what this node announces, nil if it does not lead
	sequence uint64                // of this node's last announcement
}

// wakers wake the goroutines of a mesh: each says to one that there is something to do.
type wakers struct {
	redial       chan struct{} // who keeps connected
	announceNow  chan struct{} // who announces: there is something new
	reannounce   chan struct{} // the same: there is someone new
	renewing     chan struct{} // who keeps the certificate
	outdatedList chan struct{} // who keeps the list of removed members
}

func newWakers() wakers {
	one := func() chan struct{} { return make(chan struct{}, 1) }
	return wakers{redial: one(), announceNow: one(), reannounce: one(), renewing: one(), outdatedList: one()}
}

// New reads the identity; nothing is listened on or dialled before Run.
func New(cfg Config) (*Mesh, error) {
	cfg.defaults()
	id, err := identity.Load(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	if cfg.Verify != nil {
		id.VerifyWith(cfg.Verify)
	}
	if err := id.Certificate().Check(id.Peer, time.Now()); err != nil {
		return nil, fmt.Errorf("mesh: this node's certificate: %w; with a token it can join again", err)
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
		swaps: host.NewLimit(maxSwapsEach, maxSwaps), asking: host.NewLimit(1, maxSwaps),
		learning: make(chan struct{}, 1), first: newFirstExchange(), record: directory.Record{Name: cfg.Name},
	}
	if m.host, err = m.newHost(); err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	if removed, err := m.directory.Restore(cfg.Dir); err != nil { // it is heard anew
		m.log.Warn("what was heard of the leadership is not read", "err", err)
	} else {
		m.host.Remove(removed)
	}
	epoch, err := identity.Epoch(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("mesh: epoch: %w", err)
	}
	m.directory.SetEpoch(epoch)
	m.reach, err = reach.New(reach.Config{Setting: cfg.Reachability, NoQUIC: cfg.NoQUIC, Log: m.log}, self, m.host, m.directory)
	if err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	m.admission = join.NewServer(id, m.host, m.directory, m.Addresses, m.log)
	m.serve()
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
		Identity: m.id, Directory: m.directory, Listen: listen, Advertise: advertise, Transports: m.cfg.transports(), Transport: m.cfg.Transport,
		Negotiation: m.cfg.NegotiationTimeout, Began: m.cfg.Clock(), Allow: m.cfg.Allow, AllowDirect: m.cfg.AllowDirect,
		Notify: m.happened, Log: m.log,
	}), nil
}

// serve answers what other nodes ask of a mesh.
func (m *Mesh) serve() {
	m.host.HandleLimited(exchangeProtocol, m.swaps, m.answerExchange)
	m.host.HandleLimited(removedProtocol, m.swaps, m.answerRemoved)
	m.host.Handle(pulseProtocol, m.answerPulse)
}

// happened acts on what happens to this node's connections.
func (m *Mesh) happened(e host.Event) {
	switch e := e.(type) {
	case host.Met:
		m.reach.Wake()
		if e.Dialled {
			m.host.Go(func(ctx context.Context) { m.exchange(ctx, e.Peer) })
		}
		if m.self < e.Peer {
			m.host.Go(func(ctx context.Context) { m.pulseForever(ctx, e.Peer, e.Conn) })
		}
	case host.Parted:
		m.reach.Wake()
		poke(m.redial)
	case host.Lost:
		poke(m.reannounce) // it may live, and hear of this node by others
		m.reach.Forget(e.Peer)
	case host.Introduced:
		if m.believe(e.Handover, nil) {
			m.tellRecord()
		}
	}
}

// Run listens, connects and serves until ctx ends; then it ends every stream
// and waits for the handlers.
func (m *Mesh) Run(ctx context.Context) error {
	if m.started.Swap(true) {
		return errors.New("mesh: run twice")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer m.remember()
	defer m.host.Close()
	defer cancel()
	if err := m.host.Start(ctx); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	relays, err := m.reach.Relay()
	if err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	defer relays.Close() // it has nothing to fail at
	gossip, err := m.start(ctx)
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return nil // it was told to end before it had begun
	}
	if err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.announceForever(ctx, gossip) })
	g.Go(func() error { return m.keepConnected(ctx) })
	g.Go(func() error { return m.watchLiveness(ctx) })
	g.Go(func() error { return m.keepCertificate(ctx) })
	g.Go(func() error { return m.reach.Run(ctx) })
	g.Go(func() error { return m.keepRemoved(ctx) })
	g.Go(func() error { return m.advertiseMDNS(ctx) })
	return g.Wait()
}

// start listens, once all that is spoken here is served.
func (m *Mesh) start(ctx context.Context) (*gossip, error) {
	m.recall()
	g, err := m.newGossip(ctx)
	if err != nil {
		return nil, err
	}
	if err := m.host.Listen(); err != nil {
		return nil, err
	}
	if err := m.announceRecord(); err != nil {
		return nil, err
	}
	m.host.SetReady()
	m.log.Info("mesh listens", "peer", m.id.Peer, "cluster", m.id.Cluster, "addresses", m.host.Libp2p().Addrs())
	return g, nil
}

// Ready is closed once the mesh listens.
func (m *Mesh) Ready() <-chan struct{} { return m.host.Ready() }

// Handle serves a protocol to members: see host.Host, as for the following.
func (m *Mesh) Handle(protocol string, f func(ctx context.Context, s host.Stream)) {
	m.host.Handle(protocol, f)
}

// Listener gives the incoming streams of a protocol.
func (m *Mesh) Listener(protocol string) net.Listener { return m.host.Listener(protocol) }

// Dial opens a stream to a member.
func (m *Mesh) Dial(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.host.Dial(ctx, to, protocol)
}

// DialEarly is Dial for who speaks first, and does not wait for the member to accept.
func (m *Mesh) DialEarly(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.host.DialEarly(ctx, to, protocol)
}

// DialSide is DialEarly on a second connection, for a little that must not wait behind other streams.
func (m *Mesh) DialSide(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	return m.host.DialSide(ctx, to, protocol)
}

// Ended says whether a peer's process has ended for sure. It takes as long as the peer's machine takes to answer.
func (m *Mesh) Ended(ctx context.Context, p identity.PeerID) bool { return m.host.Ended(ctx, p) }

// Disconnect ends the connections with a peer; the mesh connects again if it may.
func (m *Mesh) Disconnect(p identity.PeerID) { m.host.Disconnect(p) }

// Via says how this node is connected with a peer: "" if it is not.
func (m *Mesh) Via(p identity.PeerID) string { return m.host.Via(p) }

// RefusedBy says why a member turns this node away, nil if it does not.
func (m *Mesh) RefusedBy(p identity.PeerID) error { return m.host.RefusedBy(p) }

// CertificateOf is the certificate of a member that is connected, nil of who is none.
func (m *Mesh) CertificateOf(p identity.PeerID) *identity.Certificate { return m.host.CertificateOf(p) }

// Traffic tells what streams have carried.
func (m *Mesh) Traffic() []host.Traffic { return m.host.Traffic() }

// ID is this node.
func (m *Mesh) ID() identity.PeerID { return m.id.Peer }

// ClusterID is the cluster this node is a member of.
func (m *Mesh) ClusterID() string { return m.id.Cluster }

// ClusterName is what the cluster was called when it was founded.
func (m *Mesh) ClusterName() string { return m.id.ClusterName() }

// Certificate is this node's proof of membership.
func (m *Mesh) Certificate() identity.Certificate { return *m.id.Certificate() }

// ShutOut says whether most of the other voters that this node last heard of turn it away as
// removed from the cluster: a single member's word is not believed.
func (m *Mesh) ShutOut() bool {
	others := slices.DeleteFunc(slices.Clone(m.directory.LastVoters()), func(p identity.PeerID) bool { return p == m.id.Peer })
	refusals := 0
	for _, p := range others {
		if errors.Is(m.RefusedBy(p), host.ErrRemoved) {
			refusals++
		}
	}
	return refusals > len(others)/2
}

// Directory is who is there and who leads.
func (m *Mesh) Directory() *directory.Directory { return m.directory }

// Addresses are the multiaddrs that others can dial this node at, once it is up.
func (m *Mesh) Addresses() []string {
	select {
	case <-m.host.Ready():
		return m.reach.Addresses()
	default:
		return nil
	}
}

// Token composes the join token that this node joined with, which may have ended.
func (m *Mesh) Token() identity.Token { return m.TokenWith(m.id.Secret) }

// TokenWith composes a join token from a secret and the addresses of the members
// that are alive: this node first, and those that cannot be dialled by all last.
func (m *Mesh) TokenWith(secret []byte) identity.Token {
	var addrs []string
	add := func(texts []string) {
		for _, text := range texts {
			a, err := ma.NewMultiaddr(text)
			if err != nil {
				continue
			}
			if hp, ok := host.TextHostPort(a); ok && !slices.Contains(addrs, hp) {
				addrs = append(addrs, hp)
			}
		}
	}
	nodes := slices.DeleteFunc(m.directory.Nodes(), func(n directory.Node) bool { return !n.Alive || n.Peer == m.id.Peer })
	relayed := func(n directory.Node) bool { return n.Reach == directory.ReachRelayed }
	mine := directory.Node{Addresses: m.Addresses(), Reach: m.reach.Verdict()}
	nodes = append([]directory.Node{mine}, nodes...)
	slices.SortStableFunc(nodes, func(a, b directory.Node) int {
		switch {
		case relayed(a) == relayed(b):
			return 0
		case relayed(b):
			return -1
		}
		return 1
	})
	for _, n := range nodes {
		if len(addrs) < identity.MaxTokenAddrs {
			add(n.Addresses)
		}
	}
	return m.id.Token(secret, addrs)
}

// SetAdmitter says who decides about joiners when this node leads.
func (m *Mesh) SetAdmitter(a join.Admitter) { m.admission.SetAdmitter(a) }
