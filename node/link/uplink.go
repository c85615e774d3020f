package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/lib/backoff"
	"muster/offers/protocol"
)

// ErrNoLeader means that there is currently no link to a leader.
var ErrNoLeader = errors.New("no leader")

// ErrRefused means that the remote node rejected the link. The wrapping error contains the reason.
var ErrRefused = errors.New("refused")

// Leadership identifies the leader and its term, as far as this node knows.
type Leadership struct {
	Peer string
	Term uint64
}

// LeaderLocator reports the current leader and the approximate number of its followers. Changed returns a channel that
// is closed at the next change.
type LeaderLocator interface {
	Leader() (Leadership, bool)
	Followers() int
	Changed() <-chan struct{}
}

// Dial opens a stream to a peer for the given protocol.
type Dial func(ctx context.Context, peer, protocol string) (Stream, error)

// Handler is the component that uses an Uplink, such as the agent or the gateway. For each link, Connected is called
// first, then Receive for each message, and finally Disconnected. The methods are never called concurrently. An error
// from Receive closes the link.
type Handler[In proto.Message] interface {
	Connected(term uint64)
	Receive(m In) error
	Disconnected()
}

// Uplink maintains a link to the current leader. It sends messages of type Out and receives messages of type In.
type Uplink[Out, In proto.Message] struct {
	self     string
	protocol string
	locator  LeaderLocator
	dial     Dial
	local    Acceptor[Out, In]
	log      *slog.Logger

	mu  sync.Mutex
	cur *sender[Out]
}

// NewUplink returns an uplink for the node self. It dials streams of the given protocol, or uses the local port when
// self is the leader. If log is nil, nothing is logged.
func NewUplink[Out, In proto.Message](self, protocol string, locator LeaderLocator, dial Dial, local Acceptor[Out, In], log *slog.Logger) *Uplink[Out, In] {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Uplink[Out, In]{self: self, protocol: protocol, locator: locator, dial: dial, local: local, log: log.With("link", protocol)}
}

// Send queues m for the leader. ErrNoLeader, ErrSlowPeer and ErrClosed mean that m was not queued.
func (u *Uplink[Out, In]) Send(m Out) error {
	u.mu.Lock()
	s := u.cur
	u.mu.Unlock()
	if s == nil {
		return ErrNoLeader
	}
	return s.Send(m)
}

func (u *Uplink[Out, In]) set(s *sender[Out]) {
	u.mu.Lock()
	u.cur = s
	u.mu.Unlock()
}

// maxAhead limits how far the term in a leader's handshake may exceed the term that the leader has announced. An agent
// rejects leaders whose term is lower than the highest that it has seen, so a bogus high term would make it reject all
// real leaders.
const maxAhead = 1000

// Backoff between attempts to connect to a leader. In a large cluster both limits grow with the number of nodes, which
// all retry at the same time.
const (
	backoffFirst, backoffFirstEach = 20 * time.Millisecond, 500 * time.Microsecond
	backoffLast, backoffLastEach   = time.Second, 2 * time.Millisecond
)

// Connections to a new leader are staggered, because each connection costs the leader a handshake and the work of
// restoring the node's tasks. The first connectBurst nodes connect immediately. The remaining nodes connect at a rate
// of about connectsPerSecond.
const (
	connectBurst      = 100
	connectsPerSecond = 2000
)

// staggerConnect waits for a random delay before this node connects to a new leader. It returns false if the leader
// changes or ctx is canceled in the meantime.
func (u *Uplink[Out, In]) staggerConnect(ctx context.Context, leader Leadership) bool {
	crowd := time.Duration(u.locator.Followers() - connectBurst)
	if crowd <= 0 || leader.Peer == u.self {
		return true
	}
	t := time.NewTimer(rand.N(crowd * time.Second / connectsPerSecond))
	defer t.Stop()
	for {
		changed := u.locator.Changed()
		if now, ok := u.locator.Leader(); !ok || now != leader {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		case <-t.C:
			return true
		}
	}
}

// Run maintains the link until ctx is canceled.
func (u *Uplink[Out, In]) Run(ctx context.Context, user Handler[In]) error {
	var retry backoff.Backoff
	var met Leadership
	for ctx.Err() == nil {
		changed := u.locator.Changed()
		leader, ok := u.locator.Leader()
		if !ok {
			wait(ctx, changed, time.Minute)
			continue
		}
		if leader != met {
			if !u.staggerConnect(ctx, leader) {
				continue
			}
			met = leader
			// Retry quickly at first, because a new leader may need a moment before it accepts links.
			retry.Reset()
		}
		began := time.Now()
		err := u.connect(ctx, leader, user)
		if ctx.Err() != nil {
			break
		}
		u.log.Debug("link ended", "peer", leader.Peer, "term", leader.Term, "err", err)
		nodes := time.Duration(u.locator.Followers())
		retry.Min, retry.Max = max(backoffFirst, nodes*backoffFirstEach), max(backoffLast, nodes*backoffLastEach)
		if time.Since(began) > retry.Max {
			retry.Reset()
		}
		wait(ctx, changed, retry.Next())
	}
	return nil
}

// wait returns after d, when changed is closed, or when ctx is canceled.
func wait(ctx context.Context, changed <-chan struct{}, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-changed:
	case <-t.C:
	}
}

// connect runs one link to leader until the link is closed or the leader changes.
func (u *Uplink[Out, In]) connect(ctx context.Context, leader Leadership, user Handler[In]) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	l := &attempt[Out, In]{Uplink: u, user: user, leader: leader, abort: abort}
	l.term.Store(leader.Term)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		l.watch(ctx)
	}()
	defer func() { abort(nil); <-watched }()
	if leader.Peer == u.self {
		return l.direct(ctx)
	}
	return l.remote(ctx)
}

// attempt holds the state of one connection to a leader.
type attempt[Out, In proto.Message] struct {
	*Uplink[Out, In]
	user   Handler[In]
	leader Leadership
	term   atomic.Uint64 // initially the leader's announced term; after the handshake, the term that it sent
	abort  context.CancelCauseFunc
}

// watch closes the link when another node becomes the leader, or the same node is re-elected in a new term.
func (l *attempt[Out, In]) watch(ctx context.Context) {
	for {
		changed := l.locator.Changed()
		now, ok := l.locator.Leader()
		if term := l.term.Load(); ok && now.Term >= term && now != (Leadership{l.leader.Peer, term}) {
			l.abort(fmt.Errorf("the leadership changed: %s is the leader in term %d", now.Peer, now.Term))
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (l *attempt[Out, In]) remote(ctx context.Context) error {
	dialing, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	s, err := l.dial(dialing, l.leader.Peer, l.protocol)
	if err != nil {
		return err
	}
	defer s.Close()
	stop := context.AfterFunc(ctx, func() { closeStream(s, context.Cause(ctx)) })
	defer stop()
	f := newFrames(s)
	if err := l.exchangeHellos(f); err != nil {
		return err
	}
	up := &sender[Out]{q: newQueue[Out](queueSize), abort: l.abort}
	if updates, isAgent := any(up.q).(*queue[*protocol.AgentToMaster]); isAgent {
		updates.setPacer(newUplinkPacer(l.locator))
	}
	l.notifyConnected(up)
	err = duplex(ctx, f, *up, l.user.Receive)
	l.notifyDisconnected(up)
	return err
}

// exchangeHellos performs the handshake. It rejects a peer whose term is older than the latest announced term. Such a
// peer has not yet learned the result of the last election.
func (l *attempt[Out, In]) exchangeHellos(f *frames) error {
	var hello *protocol.Hello
	err := f.handshake(func() (err error) {
		own := newHello(l.leader.Term)
		if u, ok := l.user.(helloExtender); ok {
			u.extendHello(own)
		}
		if err = f.write(own, true); err == nil {
			hello, err = f.readHello()
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("hello: %w", err)
	case hello.Refused != nil:
		return fmt.Errorf("%w: %s", ErrRefused, hello.GetRefused())
	case hello.GetTerm() > l.leader.Term+maxAhead:
		return fmt.Errorf("%w: it claims to be the leader in term %d, but term %d was announced", ErrRefused, hello.GetTerm(), l.leader.Term)
	case hello.GetTerm() < l.leader.Term:
		return fmt.Errorf("%w: it is the leader in term %d, not in term %d", ErrRefused, hello.GetTerm(), l.leader.Term)
	}
	l.term.Store(hello.GetTerm())
	return nil
}

// notifyConnected calls Handler.Connected, before any message from the new link is delivered.
func (l *attempt[Out, In]) notifyConnected(up *sender[Out]) {
	l.set(up)
	l.user.Connected(l.term.Load())
}

// notifyDisconnected calls Handler.Disconnected. The most recently sent messages may have been lost.
func (l *attempt[Out, In]) notifyDisconnected(up *sender[Out]) {
	l.set(nil)
	up.q.close()
	l.user.Disconnected()
}

// direct runs a link on the leader's own node, using two in-memory queues instead of a stream.
func (l *attempt[Out, In]) direct(ctx context.Context) error {
	down := sender[In]{q: newQueue[In](queueSize), abort: l.abort}
	term, port, err := l.local.Open(l.self, down)
	if err != nil {
		return err
	}
	l.term.Store(max(term, l.leader.Term))
	up := &sender[Out]{q: newQueue[Out](queueSize), abort: l.abort}
	l.notifyConnected(up)
	carried := make(chan struct{})
	go func() {
		defer close(carried)
		l.abort(forward(ctx, up.q, port.Receive))
	}()
	l.abort(forward(ctx, down.q, l.user.Receive))
	up.q.close()
	<-carried
	down.q.close()
	port.Closed(context.Cause(ctx))
	l.notifyDisconnected(up)
	return context.Cause(ctx)
}

// forward passes the messages from q to receive until either fails or ctx is canceled.
func forward[M proto.Message](ctx context.Context, q *queue[M], receive func(M) error) error {
	for ctx.Err() == nil {
		m, err := q.pop(ctx)
		if err != nil {
			return err
		}
		if err := receive(m); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
