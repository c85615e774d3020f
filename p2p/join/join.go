package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"muster/isolate/lib/backoff"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Config configures joining. Defaults are shown in brackets.
type Config struct {
	Name    string        // this node's name [the hostname]
	NoMDNS  bool          // contact only the addresses in the token
	NoQUIC  bool          // TCP only
	NoTCP   bool          // QUIC only
	Timeout time.Duration // how long to keep retrying, unless members are busy [30s]
	Log     *slog.Logger  // destination of log messages [discard]

	Role     string           // limits the node role that the token grants [no limit]
	Releases host.ReleaseRule // which releases may admit this node [all]

	OnNameConflict func(NameConflict) // called after joining, for each other member with this name; may be nil
	OnProxyUsed    func()             // called after joining, if that took an HTTP proxy; may be nil
	BeforeInstall  func() error       // called after admission, before the membership is stored; may be nil
}

func (c Config) transports() host.Transports {
	return host.Transports{TCP: !c.NoTCP, QUIC: !c.NoQUIC}
}

const (
	joinTimeout       = 30 * time.Second
	busyTimeoutFactor = 20 // the join timeout is extended up to this factor while members are overloaded
	maxRetryDelay     = 5 * time.Second
)

// Join makes the node in dir a member of the token's cluster. It tries the token's addresses and those found by
// multicast DNS until a member admits the node. It fails immediately if the token is rejected or the node was removed
// from the cluster (ErrRemoved).
//
// The proof of the token is sent only to verified members of the token's cluster, and cannot be used by another node.
// Only the node's key is stored before admission, so a node that crashes while joining retries with the same identity.
func Join(ctx context.Context, dir, token string, cfg Config) error {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = joinTimeout
	}
	held := identity.HasMembership(dir) && !identity.Expired(dir, time.Now())
	t, err := identity.ParseToken(token)
	if held && (err != nil || !identity.Supersedes(dir, t)) {
		return fmt.Errorf("join %s: %w", dir, identity.ErrHasIdentity)
	}
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	name, err := identity.NodeName(cfg.Name)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	key, self, err := identity.EnsureKey(dir)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	var proxy proxyAttempts
	h, err := host.NewLibp2p(host.Libp2pConfig{Key: key, Transports: cfg.transports(), OnProxy: proxy.record})
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	j := &joiner{host: h, token: t, self: self, name: name, cfg: cfg, log: cfg.Log, busyAt: map[string]peer.AddrInfo{}}
	a, err := j.run(ctx)
	if cerr := h.Close(); cerr != nil {
		cfg.Log.Debug("failed to close the temporary host used for joining", "err", cerr)
	}
	if err != nil {
		return fmt.Errorf("join cluster %s: %w", t.Cluster(), proxy.explain(err))
	}
	if proxy.used.Load() && cfg.OnProxyUsed != nil {
		cfg.OnProxyUsed()
	}
	if err := errors.Join(directory.SavePeers(dir, a.peers), directory.SaveJoined(dir, a.leader, a.electors, a.size)); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if cfg.BeforeInstall != nil {
		if err := cfg.BeforeInstall(); err != nil {
			return fmt.Errorf("join: %w", err)
		}
	}
	if err := identity.Install(dir, a.Membership); err != nil {
		return err
	}
	if cfg.OnNameConflict != nil {
		for _, n := range a.namesakes {
			cfg.OnNameConflict(n)
		}
	}
	return nil
}

// admission is the result of a successful join request.
type admission struct {
	identity.Membership
	peers     map[identity.PeerID][]string // addresses of some members
	leader    identity.PeerID
	electors  []identity.PeerID
	size      int // approximate number of members
	namesakes []NameConflict
}

type joiner struct {
	host  libp2p.Host
	token identity.Token
	self  identity.PeerID
	name  string
	cfg   Config
	log   *slog.Logger

	// busyAt caches the peer IDs of overloaded members by address. A retry can then skip the handshake that discovers
	// the ID.
	busyAt map[string]peer.AddrInfo

	// requesting is locked while a join request to a responsive peer is in progress. The join does not time out during
	// that time.
	requesting sync.Mutex
	lastBusy   time.Time // when a member was last busy; guarded by requesting
}

// run contacts the candidate members repeatedly until the node is admitted, is permanently rejected, or times out. The
// timeout restarts whenever a member turns out to be overloaded, which is expected when thousands of nodes join
// together.
func (j *joiner) run(ctx context.Context) (admission, error) {
	longest := busyTimeoutFactor * j.cfg.Timeout
	ctx, stop := context.WithTimeoutCause(ctx, longest,
		fmt.Errorf("the cluster was too busy to admit this node within %s", longest))
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	timeout := time.AfterFunc(j.cfg.Timeout, func() {
		// Do not time out while a request is in progress. A slow response means that the member is overloaded, which
		// extends the timeout.
		j.requesting.Lock()
		defer j.requesting.Unlock()
		if time.Since(j.lastBusy) >= j.cfg.Timeout {
			cancel(fmt.Errorf("no member admitted this node within %s: check that a member's daemon is running and "+
				"that its port is reachable from this machine; if the members have moved or were replaced, create a "+
				"new token with `muster token create`; if this site needs a proxy, pass --http-proxy; if it "+
				"allows only IPv6 or port 443, give a member an IPv6 address or `mesh_port: 443`, and create a new token",
				j.cfg.Timeout))
		}
	})
	defer timeout.Stop()
	near := make(chan peer.AddrInfo, 16)
	var browsing sync.WaitGroup
	browsing.Go(func() { j.browseMDNS(ctx, near) })
	defer func() { cancel(nil); browsing.Wait() }()
	delays := backoff.Backoff{Min: 200 * time.Millisecond, Max: min(maxRetryDelay, j.cfg.Timeout/4)}
	addresses := slices.Clone(j.token.Addresses)
	var last error // errors of the last round that was not interrupted by the timeout
	for round := 1; ; round++ {
		given, errs := j.tryAddresses(ctx, addresses)
		err := errors.Join(errs...)
		old, metOld := errors.AsType[host.OldReleaseError](err)
		switch {
		case given != nil:
			return *given, nil
		case isPermanent(err):
			return admission{}, errs[len(errs)-1]
		case round >= 3 && allOtherCluster(errs):
			return admission{}, err
		case round >= 3 && metOld && !isBusy(err) && !errors.Is(err, host.ErrNoLeader): // no newer member has responded
			return admission{}, fmt.Errorf("member %s runs muster %s, which cannot share a cluster with %s: "+
				"upgrade the cluster first, or join with its release", old.Node, old.Release, old.Own)
		case isBusy(err):
			j.log.Info("member is busy; retrying", "err", err)
			timeout.Reset(j.cfg.Timeout)
			// Shuffle the addresses, so that joining nodes do not all retry at the same member.
			rand.Shuffle(len(addresses), func(a, b int) { addresses[a], addresses[b] = addresses[b], addresses[a] })
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case info := <-near:
			given, err := j.requestAdmission(ctx, info)
			if err == nil || isPermanent(err) {
				return given, err
			}
			j.log.Debug("not admitted", "by", info, "err", err)
		case <-time.After(delays.Next()):
		case <-ctx.Done():
			return admission{}, errors.Join(context.Cause(ctx), last)
		}
	}
}

// tryAddresses sends the join request to one address after another. It stops as soon as a member is overloaded, because
// trying the remaining members would multiply the load.
func (j *joiner) tryAddresses(ctx context.Context, addresses []string) (given *admission, errs []error) {
	for _, addr := range addresses {
		a, err := j.requestAdmissionAt(ctx, addr)
		switch {
		case err == nil:
			return &a, nil
		case isPermanent(err):
			return nil, append(errs, err)
		}
		if errs = append(errs, fmt.Errorf("%s: %w", addr, err)); isBusy(err) {
			break
		}
	}
	return nil, errs
}

// errBusy means that a member is reachable but overloaded. It completed a handshake and then rejected the request
// because of a limit, or responded too slowly.
var errBusy = errors.New("it is busy")

func isBusy(err error) bool {
	return errors.Is(err, errBusy) || errors.Is(err, host.ErrHandshakePending)
}

// allOtherCluster reports whether every contacted node belongs to another cluster, in which case retrying is pointless.
func allOtherCluster(errs []error) bool {
	for _, err := range errs {
		if !errors.Is(err, identity.ErrOtherCluster) {
			return false
		}
	}
	return len(errs) > 0
}

// isPermanent reports whether every other member would return the same error.
func isPermanent(err error) bool {
	return errors.Is(err, identity.ErrTokenRefused) || errors.Is(err, host.ErrRemoved)
}

func (j *joiner) browseMDNS(ctx context.Context, near chan<- peer.AddrInfo) {
	if j.cfg.NoMDNS {
		return
	}
	err := host.DiscoverMembers(ctx, j.token.Cluster(), func(info peer.AddrInfo) {
		select {
		case near <- info:
		default: // drop the peer if the queue is full; mDNS reports it again
		}
	})
	if err != nil {
		j.log.Debug("multicast DNS discovery is unavailable", "err", err)
	}
}

// requestAdmissionAt sends the join request to the peers at an address, of which a DNS name can have several.
func (j *joiner) requestAdmissionAt(ctx context.Context, addr string) (admission, error) {
	peers := host.DiscoverPeers(ctx, j.host, addr, j.cfg.transports())
	cached, known := j.busyAt[addr]
	if known {
		delete(j.busyAt, addr)
		peers = func(yield func(peer.AddrInfo, error) bool) { yield(cached, nil) }
	}
	var errs []error
	for info, err := range peers {
		var given admission
		j.requesting.Lock()
		if err == nil {
			given, err = j.requestAdmission(ctx, info)
			if !known && errors.Is(err, host.ErrUnreachable) && !isBusy(err) {
				err = fmt.Errorf("%w: %w", errBusy, err)
			}
			if isBusy(err) {
				j.busyAt[addr] = info
			}
		}
		if isBusy(err) {
			j.lastBusy = time.Now()
		}
		j.requesting.Unlock()
		if err == nil || isPermanent(err) || isBusy(err) {
			return given, err
		}
		errs = append(errs, err)
	}
	return admission{}, errors.Join(errs...)
}

// requestAdmission verifies that a peer is a member, and then sends it the join request.
func (j *joiner) requestAdmission(ctx context.Context, info peer.AddrInfo) (none admission, err error) {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout+host.DialTimeout)
	defer cancel()
	if info.ID == j.host.ID() {
		return none, host.ErrSelf
	}
	if s, ok := j.host.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(info.ID)
	}
	if err := j.host.Connect(ctx, info); err != nil {
		return none, fmt.Errorf("%w: %w", host.ErrUnreachable, err)
	}
	defer j.host.Network().ClosePeer(info.ID) // the connection is not needed afterward, regardless of the outcome
	defer func() {
		if errors.Is(err, host.ErrUnreachable) {
			err = fmt.Errorf("%w: %w", errBusy, err)
		}
	}()
	trust, err := j.verifyMember(ctx, info.ID)
	if err != nil {
		return none, err
	}
	proto := protocol.ID("/muster/" + j.token.Cluster() + "/" + Protocol)
	var response admitResponse
	proof, err := j.token.Proof(j.self, j.name, j.cfg.Role)
	if err != nil {
		return none, err
	}
	request := admitRequest{Name: j.name, Claim: proof, Release: j.cfg.Releases.Own}
	if err := j.call(ctx, info.ID, proto, maxAdmission, request, &response); err != nil {
		return none, err
	}
	if response.Refusal != nil {
		return none, fmt.Errorf("member %s: %w", identity.PeerOf(info.ID), response.Refusal.Err())
	}
	membership, err := trust.Membership(j.self, response.Certificate)
	if err != nil {
		return none, fmt.Errorf("member %s sent a bad certificate: %w", identity.PeerOf(info.ID), err)
	}
	if len(response.Peers) > directory.MaxSavedPeers {
		response.Peers = nil
	}
	if response.Peers == nil {
		response.Peers = map[identity.PeerID][]string{}
	}
	if len(response.Peers[identity.PeerOf(info.ID)]) == 0 {
		for _, a := range info.Addrs {
			response.Peers[identity.PeerOf(info.ID)] = append(response.Peers[identity.PeerOf(info.ID)], a.String())
		}
	}
	if len(response.Electors) > directory.MaxVoters {
		response.Electors = nil
	}
	return admission{
		membership, response.Peers, response.Leader, response.Electors, response.Size, response.Namesakes,
	}, nil
}

// verifyMember checks that the peer is a member of the token's cluster, and that its release is not too old. The join
// proof must not be sent before this check has passed.
func (j *joiner) verifyMember(ctx context.Context, p peer.ID) (*identity.TrustStore, error) {
	var theirs host.Hello
	if err := j.call(ctx, p, host.HelloProtocol, host.MaxHello, host.Hello{Cluster: j.token.Cluster(), Joining: true, Digest: j.token.Digest[:]}, &theirs); err != nil {
		return nil, err
	}
	trust, c, err := j.token.VerifyMember(identity.PeerOf(p), theirs.Introduction)
	if err != nil {
		return nil, err
	}
	conns := j.host.Network().ConnsToPeer(p)
	if len(conns) == 0 {
		return nil, fmt.Errorf("%w: %s has closed the connection", host.ErrUnreachable, c.Name)
	}
	return trust, j.cfg.Releases.Check(ctx, conns[0], c.Name, theirs.Release)
}

// call opens a stream, sends one frame and reads one frame.
func (j *joiner) call(ctx context.Context, p peer.ID, proto protocol.ID, limit int, request, response any) error {
	s, err := j.host.NewStream(ctx, p, proto)
	if err != nil {
		return host.DialError(p, proto, err)
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err = host.WriteFrame(s, limit, request); err == nil {
		err = host.ReadFrame(s, limit, response)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return host.DialError(p, proto, err)
	}
	return nil
}
