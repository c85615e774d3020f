package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"muster/node/feature"
	"muster/node/link"
	"muster/offers/lib/ratelimit"
	"muster/offers/lib/recent"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/telemetry/metrics"
)

// Uplink sends messages to the current leader. Send never blocks. An error means that the message was not sent.
type Uplink interface {
	Send(m *protocol.GatewayToMaster) error
}

// Errors for calls that get no response and for streams that are closed.
var (
	// ErrNoLeader means that the call timed out waiting for a leader.
	ErrNoLeader = feature.Errorf(http.StatusServiceUnavailable, "no leader elected")
	// ErrLeaderLost means that the leader was lost before it responded. The call may or may not have taken effect.
	ErrLeaderLost = feature.Errorf(http.StatusServiceUnavailable,
		"the leader was lost before it answered: the call may or may not have taken effect")
	// ErrStopping cancels pending requests when the daemon shuts down.
	ErrStopping = feature.Errorf(http.StatusServiceUnavailable,
		"this node is stopping: retry on another node; the call may or may not have taken effect")
	// ErrTooManyCalls means that the call exceeds a concurrency limit. It can be retried shortly.
	ErrTooManyCalls = feature.Errorf(http.StatusServiceUnavailable, "too many calls are in progress on this node")
	// ErrSlowClient means that the client reads its event stream too slowly.
	ErrSlowClient = errors.New("client is too slow for its event stream")

	errSessionClosed = errors.New("session closed")
)

// Reply is the leader's response to a call, with an HTTP status code.
type Reply struct {
	Code      int
	Message   string
	Operator  *master.Response    // set for operator calls that return data
	Scheduler *scheduler.Response // set for scheduler calls that return data

	RetryAfter uint32 // in seconds; set if Code is 429

	Explanation *protocol.Explanation // set for Explain calls
}

// Gateway forwards the calls of this node's HTTP clients to the leader, and keeps their event streams open across a
// leader failover. After a failover, it resubscribes the frameworks and rescinds the old leader's offers. It also asks
// the new leader about launched tasks that have had no status update yet.
type Gateway struct {
	up      Uplink
	observe func(link.Position)
	log     *slog.Logger
	memory  *atomic.Int64 // bytes in all sessions' queues

	used     chan struct{} // closed by the first call that needs the leader
	markUsed func()

	mu                sync.Mutex
	connected         bool
	term              uint64        // Raft term of the current or most recent connection to a leader
	connectionChanged chan struct{} // closed when connected changes
	sessions          map[string]*Session
	calls             map[uint64]*inflight
	replayed          map[uint64]*Session // kill calls resent after a failover; see replayKills
	limits            callLimiter
	verified          recent.Set[verified] // streams on other nodes whose owner has been verified
	lastCall          uint64
	pending           map[taskKey]pendingTask
	expired           time.Time // when old entries were last removed from pending
	counts            Counts
}

// Counts holds the gateway's metrics. The uint64 fields are totals since the gateway was created.
type Counts struct {
	Sessions    int    // open sessions
	Waiting     int    // calls that are waiting for the leader's response
	Calls       uint64 // calls sent to a leader
	LeadersLost uint64 // links to a leader that were lost
	SlowClients uint64 // streams dropped because their client did not keep up
	Throttled   uint64 // framework calls that were throttled, here or by the leader
}

// inflight is a call that is waiting for the leader's response.
type inflight struct {
	call          *scheduler.Call // nil for an operator call
	session       string          // the call's Mesos-Stream-Id
	principal     string
	authorization string
	limit         limitKey
	permits       int         // number of concurrency permits that the call holds
	reply         chan result // buffered, because the client may have disconnected
}

type result struct {
	reply Reply
	err   error
}

const (
	leaderWait    = 10 * time.Second // how long a call waits at its gateway for a leader
	subscribeWait = 30 * time.Second // how long a client waits for the first event of its stream
)

// New returns a gateway that is not connected to a leader yet. If log is nil, nothing is logged.
//
// The callback is called before each message from the leader is delivered to clients. Its argument is the message's
// position in the leader's event stream.
func New(up Uplink, hear func(link.Position), log *slog.Logger) *Gateway {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	used := make(chan struct{})
	return &Gateway{
		used: used, markUsed: sync.OnceFunc(func() { close(used) }),
		up: up, observe: hear, log: log, memory: &atomic.Int64{},
		connectionChanged: make(chan struct{}),
		sessions:          map[string]*Session{},
		calls:             map[uint64]*inflight{},
		replayed:          map[uint64]*Session{},
		limits:            callLimiter{},
		pending:           map[taskKey]pendingTask{},
	}
}

// FirstUse returns a channel that is closed when the gateway first needs a link to the leader.
func (g *Gateway) FirstUse() <-chan struct{} { return g.used }

// Counts returns the gateway's current metrics.
func (g *Gateway) Counts() Counts {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.counts
	c.Sessions, c.Waiting = len(g.sessions), len(g.calls)
	return c
}

// RegisterMetrics registers the gateway's metrics in set.
func (g *Gateway) RegisterMetrics(set *metrics.Set) {
	set.Gauges(func(emit metrics.Emit) {
		c := g.Counts()
		emit("gateway/sessions", float64(c.Sessions))
		emit("gateway/calls", float64(c.Calls))
		emit("gateway/calls_throttled", float64(c.Throttled))
		emit("gateway/calls_waiting", float64(c.Waiting))
		emit("gateway/leaders_lost", float64(c.LeadersLost))
		emit("gateway/slow_clients", float64(c.SlowClients))
		emit("gateway/bytes_waiting", float64(g.memory.Load()))
	})
}

// Call forwards a scheduler call to the leader and returns its response. session is the Mesos-Stream-Id header, or nil
// if there was none.
func (g *Gateway) Call(ctx context.Context, principal string, session *string, call *scheduler.Call) (Reply, error) {
	c := &inflight{call: call, principal: principal, permits: permitsOf(call), reply: make(chan result, 1)}
	if session != nil {
		c.session = *session
	}
	known := g.isVerified(c)
	if c.limit = (limitKey{unverifiedCalls, principal}); known {
		c.limit = limitKey{streamCalls, c.session}
	}
	bound := maxUrgentCalls
	if ratelimit.AppliesTo(call.GetType()) {
		bound = maxCalls
	}
	return g.sendCall(ctx, c, bound, func(id uint64) *protocol.GatewayToMaster {
		return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: &id, SessionId: session, Principal: optional(principal), Call: call, Known: &known,
		}}}
	})
}

// OperatorCall forwards an operator's change to the leader: either an operator API call or a request to kill a task.
func (g *Gateway) OperatorCall(ctx context.Context, principal string, what *protocol.Operate) (Reply, error) {
	what.Principal = optional(principal)
	return g.sendOperatorCall(ctx, principal, permitsOf(what), func(id uint64) *protocol.GatewayToMaster {
		what.CallId = &id
		return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{Operate: what}}
	})
}

// Explain asks the leader why a framework does not receive more offers.
func (g *Gateway) Explain(ctx context.Context, what *protocol.Explain) (Reply, error) {
	return g.sendOperatorCall(ctx, what.GetPrincipal(), 1, func(id uint64) *protocol.GatewayToMaster {
		what.CallId = &id
		return &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Explain{Explain: what}}
	})
}

// sendOperatorCall sends an operator's request, subject to the principal's concurrency limit.
func (g *Gateway) sendOperatorCall(ctx context.Context, principal string, permits int, message func(id uint64) *protocol.GatewayToMaster) (Reply, error) {
	c := &inflight{limit: limitKey{operatorCalls, principal}, permits: permits, reply: make(chan result, 1)}
	return g.sendCall(ctx, c, maxCalls, message)
}

// Subscribe opens a session and returns it once the leader has sent the first event, which is SUBSCRIBED or ERROR. The
// caller must call Close.
func (g *Gateway) Subscribe(ctx context.Context, principal string, call *scheduler.Call) (*Session, error) {
	in, n := limitKey{subscribeCalls, principal}, permitsOf(call)
	if err := g.acquirePermits(in, n, maxCalls); err != nil {
		return nil, err
	}
	defer g.releasePermits(in, n)
	s := newSession(uuid.New().String(), principal, call, g.memory)
	s.authorization = AuthorizationOf(ctx)
	err := g.whenConnected(ctx, func() error {
		if err := g.up.Send(s.open()); err != nil {
			return err
		}
		g.sessions[s.ID] = s
		return nil
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, subscribeWait, ErrNoLeader)
	defer cancel()
	select {
	case <-s.answered:
		return s, nil
	case <-s.ended:
		select {
		case <-s.answered: // the first event was an ERROR
			return s, nil
		default: // no event arrived, because the leader could not register the framework
			return nil, errors.Join(ErrLeaderLost, s.Err())
		}
	case <-ctx.Done():
		g.Close(s, context.Cause(ctx))
		return nil, context.Cause(ctx)
	}
}

// Close closes a framework's session. The leader is told that the framework disconnected, unless the error why shows
// that this node closed the stream.
func (g *Gateway) Close(s *Session, why error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.discard()
	if g.sessions[s.ID] == s {
		g.drop(s, errSessionClosed)
		g.notifyClosed(s.ID, why)
	}
}

// closedByGateway reports whether an error means that this node, not the client, closed the stream. The client is then
// probably still running and will reconnect.
func closedByGateway(why error) bool {
	for _, own := range []error{ErrStopping, ErrSlowClient, ErrLeaderLost, ErrNoLeader, os.ErrDeadlineExceeded} {
		if errors.Is(why, own) {
			return true
		}
	}
	return false
}

// notifyLeader sends a message that needs no response. A failure is only logged, because it means that the connection
// is lost, and the gateway resends its state after reconnecting.
func (g *Gateway) notifyLeader(m *protocol.GatewayToMaster) {
	if err := g.up.Send(m); err != nil {
		g.log.Debug("failed to send message to the leader", "err", err)
	}
}

func (g *Gateway) notifyClosed(session string, why error) {
	if g.connected {
		closed := &protocol.Closed{SessionId: &session}
		if closedByGateway(why) {
			closed.CutOff = new(true)
		}
		g.notifyLeader(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{Closed: closed}})
	}
}

func (g *Gateway) drop(s *Session, why error) {
	delete(g.sessions, s.ID)
	s.closeQueue(why)
}

// sendCall acquires the call's permits, sends it once, and waits for the response.
func (g *Gateway) sendCall(ctx context.Context, c *inflight, bound int, message func(id uint64) *protocol.GatewayToMaster) (Reply, error) {
	if err := g.acquirePermits(c.limit, c.permits, bound); err != nil {
		return Reply{Code: http.StatusTooManyRequests, RetryAfter: 1, Message: err.Error()}, nil
	}
	c.authorization = AuthorizationOf(ctx)
	err := g.whenConnected(ctx, func() error {
		g.lastCall++
		m := message(g.lastCall)
		m.Authorization = optional(c.authorization)
		if err := g.up.Send(m); err != nil {
			return err
		}
		g.calls[g.lastCall] = c
		g.counts.Calls++
		g.trackTasks(g.lastCall, c)
		return nil
	})
	if err != nil {
		g.releasePermits(c.limit, c.permits)
		return Reply{}, err
	}
	select {
	case r := <-c.reply:
		return r.reply, r.err
	case <-ctx.Done():
		// Leave the call registered as in flight, so that a late response from the leader still updates the session.
		return Reply{}, context.Cause(ctx)
	}
}

// whenConnected waits for a connection to the leader and then calls the function `do` with the lock held. If the
// function fails to send its message, it is called again after a reconnect. whenConnected returns ErrNoLeader after
// leaderWait.
func (g *Gateway) whenConnected(ctx context.Context, do func() error) error {
	g.markUsed()
	var timeout <-chan time.Time // most calls never wait, and need no timer
	for {
		g.mu.Lock()
		if g.connected && do() == nil {
			g.mu.Unlock()
			return nil
		}
		turned := g.connectionChanged
		g.mu.Unlock()
		if timeout == nil {
			timeout = time.After(leaderWait)
		}
		select {
		case <-turned:
		case <-timeout:
			return ErrNoLeader
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}
