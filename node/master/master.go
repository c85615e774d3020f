package master

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"muster/node/link"
	"muster/node/master/recording"
	"muster/node/master/tally"
	"muster/offers"
	"muster/offers/core/agents"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// Registry stores the state that must survive a leader failover. Propose never blocks. It calls done exactly once, from
// any goroutine.
type Registry interface {
	Propose(op *registry.Op, done func(error))
}

// Config configures a Master. Defaults are in square brackets.
type Config struct {
	Core offers.Config // MasterID, Term and Elected are set for each leadership term
	// Info returns the MasterInfo that describes this node as the leader. Each leadership term has a new master ID.
	Info func(masterID string) *mesos.MasterInfo
	// LastSeen returns when each currently unresponsive node was last seen [no nodes].
	LastSeen func() map[string]time.Time
	// CompletedTasks returns the tasks that completed under the previous leader, as far as this node knows [no tasks].
	CompletedTasks func() []*mesos.Task
	// OnAllocation is called after each allocator run with its start delay and its duration. It may be nil.
	OnAllocation func(late, took time.Duration)
	// OnRegister is called with each agent's registration before the core handles it. It may be nil.
	OnRegister func(peer string, m *protocol.Register)
	// Ledger returns the current term's usage of the groups' quotas. It may be nil.
	Ledger func() *tenant.Ledger
	// Record configures the recording of each leadership term's inputs [disabled].
	Record recording.Config
	// WallClock is the system clock, which may be stepped at any time [time.Now].
	WallClock func() time.Time
}

// Master runs the scheduling state machine whenever this node is the leader. It accepts connections from agents and
// gateways, and rejects them while this node is not the leader.
type Master struct {
	cfg      Config
	registry Registry
	log      *slog.Logger
	current  atomic.Pointer[leaderTerm]
	steps    atomic.Uint64
}

// New returns a Master that is not leading yet. If log is nil, nothing is logged.
func New(cfg Config, r Registry, log *slog.Logger) *Master {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if cfg.WallClock == nil {
		cfg.WallClock = time.Now
	}
	return &Master{cfg: cfg, registry: r, log: log}
}

// Leading returns the leader's view and term, or nil if this node is not the leader.
func (m *Master) Leading() (*link.Replica, uint64) {
	r := m.current.Load()
	if r == nil {
		return nil, 0
	}
	return r.replica, r.term
}

// StepCount returns the number of inputs that the core has processed since the daemon started.
func (m *Master) StepCount() uint64 { return m.steps.Load() }

// Lead runs the core, starting from the replicated state in facts, until ctx is canceled.
func (m *Master) Lead(ctx context.Context, term uint64, facts *registry.State) {
	id := uuid.New().String()
	cfg := m.cfg.Core
	cfg.MasterID, cfg.Term, cfg.Elected, cfg.Info = id, term, m.cfg.WallClock(), m.cfg.Info(id)
	cfg.Seed = term
	if m.cfg.LastSeen != nil {
		cfg.LastHeard = m.cfg.LastSeen()
	}
	var recorder *recording.Recorder
	if m.cfg.Record.Dir != "" {
		recorder = recording.New(m.cfg.Record, cfg, facts.Clone(), m.log)
	}
	core := offers.New(cfg, facts)
	r := newLeaderTerm(ctx, m, core, term)
	if m.cfg.Ledger != nil {
		r.quotas.ledger, r.quotas.groupUsage = m.cfg.Ledger(), core.GroupUsage
	}
	r.recorder = recorder
	if m.cfg.CompletedTasks != nil {
		r.before = m.cfg.CompletedTasks()
	}
	m.log.Info("leading", "term", term, "master_id", id)
	m.current.Store(r)
	var wg sync.WaitGroup
	wg.Go(r.applyViewEvents)
	wg.Go(recorder.Run)
	r.run()
	m.current.Store(nil)
	recorder.Close()
	wg.Wait()
	r.close()
	m.log.Info("leadership ended", "term", term, "cause", context.Cause(r.ctx))
	r.cancel(nil)
}

// NotifyCommitted notifies the master of an operation that another component has committed to the replicated state.
func (m *Master) NotifyCommitted(op *registry.Op) {
	if r := m.current.Load(); r != nil {
		r.committed.put(offers.Committed{Op: op})
	}
}

// NotifyShutdown passes offers.NodeShutDown to the core. It returns false if this node is not the leader.
func (m *Master) NotifyShutdown(peer string) bool {
	r := m.current.Load()
	if r != nil {
		r.committed.put(offers.NodeShutDown{Peer: peer})
	}
	return r != nil
}

// AgentAcceptor returns the port for agent links.
func (m *Master) AgentAcceptor() link.Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent] {
	return agentPort{m}
}

// GatewayAcceptor returns the port for gateway links.
func (m *Master) GatewayAcceptor() link.Acceptor[*protocol.GatewayToMaster, *protocol.MasterToGateway] {
	return gatewayPort{m}
}

// errTermEnded means that the node lost leadership while a link was delivering a message.
var errTermEnded = errors.New("leadership ended")

// errCoreFailed means that the core panicked on an internal input, such as a timer tick.
var errCoreFailed = errors.New("the master core failed")

// core is the state machine that makes the scheduling decisions. offers.Master implements it.
type core interface {
	Step(now time.Time, in offers.Input) []offers.Effect
	Deadline() time.Time
}

// leaderTerm holds the state of one leadership term: the core, its links and its view.
type leaderTerm struct {
	ctx      context.Context // canceled when the term ends
	cancel   context.CancelCauseFunc
	m        *Master
	term     uint64
	core     core // core, clock and recorder.Step are used only by the run goroutine
	clock    *clock
	recorder *recording.Recorder
	inbox    *inbox
	replica  *link.Replica
	tally    *tally.Tally
	queries  chan func() // functions to run in the core's goroutine

	before    []*mesos.Task                 // tasks completed under the previous leader; nil once run has published them
	inherited inherited                     // owned by run
	quotas    quotaExchange                 // owned by run
	position  uint64                        // number of view events published; owned by run
	committed *mailbox[offers.Input]        // results of Raft proposals; limited by the number of pending proposals
	published *mailbox[*protocol.ViewEvent] // view events to apply; unbounded, but drained faster than it fills

	mu       sync.Mutex
	agents   map[offers.Link]link.Sender[*protocol.MasterToAgent]
	gateways map[offers.Link]link.Sender[*protocol.MasterToGateway]
	last     offers.Link
	outage   agents.Outage
}

func newLeaderTerm(ctx context.Context, m *Master, core core, term uint64) *leaderTerm {
	ctx, end := context.WithCancelCause(ctx)
	r := &leaderTerm{
		ctx: ctx, cancel: end, m: m, term: term, core: core, clock: newClock(m.cfg.WallClock),
		inbox:     newInbox(),
		replica:   link.NewReplica(),
		tally:     tally.New(),
		queries:   make(chan func()),
		committed: newMailbox[offers.Input](),
		published: newMailbox[*protocol.ViewEvent](),
		agents:    map[offers.Link]link.Sender[*protocol.MasterToAgent]{},
		gateways:  map[offers.Link]link.Sender[*protocol.MasterToGateway]{},
	}
	r.quotas = quotaExchange{step: r.step, sent: map[string]tenant.Usage{}}
	return r
}

// run is the main loop of a leadership term. It is the only goroutine that calls the state machine.
func (r *leaderTerm) run() {
	timer, due := time.NewTimer(time.Hour), make(chan time.Time)
	defer timer.Stop()
	running := time.NewTicker(clockTick)
	defer running.Stop()
	// Use a closed channel for ticks that are already due. It is ready immediately, whereas a timer fires late in a
	// busy process.
	close(due)
	r.quotas.run(offers.Start{})
	r.inherit(r.before)
	r.before = nil
	r.position++
	r.published.put(&protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
	for r.ctx.Err() == nil {
		tick := timer.C
		if d := r.core.Deadline(); !d.IsZero() {
			if left := r.clock.until(d); left > 0 {
				timer.Reset(left)
			} else {
				tick = due
			}
		}
		select {
		case <-r.ctx.Done():
		case <-r.inbox.wake:
			r.processBatch()
		case <-r.committed.wake:
			r.processCommits()
		case tell := <-r.queries:
			tell()
		case <-running.C:
			r.clock.now()
			r.quotas.run()
			r.copyOutage()
		case <-tick:
			r.quotas.run(offers.Tick{})
		}
	}
}

func (r *leaderTerm) processCommits() {
	for _, in := range r.committed.take() {
		r.step(in)
	}
}

// processBatch processes a limited number of queued inputs and then returns, so that timers get a chance to fire.
// Offers are sent on a timer, and would otherwise be delayed by calls that can take half a second each.
func (r *leaderTerm) processBatch() {
	began := time.Now()
	for n := 0; n < 64 && time.Since(began) < 10*time.Millisecond; n++ {
		in := r.inbox.next()
		if in == nil {
			return
		}
		if _, ok := in.(offers.AgentConnected); ok {
			r.processCommits() // the core must know the node's pool before its agent registers
		}
		if g, ok := in.(offers.FromGateway); ok && g.Message.GetCall().GetCall().GetAccept() != nil {
			r.quotas.run(in)
		} else {
			r.step(in)
		}
	}
	r.inbox.signal()
}

func (r *leaderTerm) step(in offers.Input) {
	now := r.clock.now()
	if _, tick := in.(offers.Tick); tick {
		now = now.Add(-r.inbox.agentLag())
	}
	defer r.recoverPanic(now, in)
	r.m.steps.Add(1)
	stop := r.watchAllocation(in)
	effects := r.core.Step(now, in)
	stop()
	r.tally.Count(in, effects)
	for _, e := range effects {
		if _, ok := e.(offers.Publish); ok {
			r.position++
		}
	}
	for _, e := range effects {
		r.dispatch(e)
	}
	r.recorder.Step(now, in, effects, false)
}

// recoverPanic recovers from a panic in the state machine. If a message caused the panic, it closes the sender's link
// and carries on. Otherwise a client that retries the message would crash one leader after another. Any other panic
// ends the leadership term, and the next leader starts from the replicated state.
func (r *leaderTerm) recoverPanic(now time.Time, in offers.Input) {
	p := recover()
	if p == nil {
		return
	}
	r.recorder.Step(now, in, nil, true)
	r.m.log.Error("the master core failed to process an input; dropping the input", "input", fmt.Sprintf("%T", in), "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	switch in := in.(type) {
	case offers.FromAgent:
		r.disconnect(offers.Disconnect{Link: in.Link, Reason: "the leader failed to process its message"})
	case offers.FromGateway:
		r.disconnect(offers.Disconnect{Link: in.Link, Reason: "the leader failed to process its message"})
	default:
		r.cancel(errCoreFailed)
	}
}

// dispatch carries out one action that the state machine has requested, such as sending a message. It never blocks.
func (r *leaderTerm) dispatch(e offers.Effect) {
	switch e := e.(type) {
	case offers.ToAgent:
		if s := sender(r, r.agents, e.Link); s != nil {
			r.logSendError(s.Send(e.Message), e.Link)
		}
	case offers.ToGateway:
		if s := sender(r, r.gateways, e.Link); s != nil {
			// Set the position in a copy of the message, so that the recording keeps the core's original.
			reported := r.position
			err := s.Send(&protocol.MasterToGateway{Term: e.Message.Term, Message: e.Message.Message, Published: &reported})
			if errors.Is(err, link.ErrFull) {
				err = s.Send(&protocol.MasterToGateway{Term: e.Message.Term, Message: placeholderEvent(e.Message.GetEvent()), Published: &reported})
			}
			r.logSendError(err, e.Link)
		}
	case offers.Disconnect:
		r.disconnect(e)
	case offers.Propose:
		r.m.registry.Propose(e.Op, func(err error) {
			r.committed.put(offers.Committed{Op: e.Op, Err: err})
		})
	case offers.Publish:
		if h := e.Event.GetHistory(); h != nil {
			e.Event = view.HistoryEvent(r.inherited.filterHistory(h))
		}
		r.published.put(e.Event)
	}
}

// placeholderEvent returns a heartbeat to send in place of a dropped event. Flow control counts the events that a
// framework has read, so the number of events must not change.
func placeholderEvent(e *protocol.Event) *protocol.MasterToGateway_Event {
	return &protocol.MasterToGateway_Event{Event: &protocol.Event{
		SessionId: e.SessionId, Event: &scheduler.Event{Type: scheduler.Event_HEARTBEAT.Enum()},
	}}
}

// logSendError logs a failed send. No other handling is needed, because a link that is too slow closes itself and is
// reported as a disconnect.
func (r *leaderTerm) logSendError(err error, l offers.Link) {
	switch {
	case errors.Is(err, link.ErrSlowPeer):
		r.m.log.Warn("link dropped", "link", uint64(l), "err", err)
	case err != nil:
		r.m.log.Debug("failed to queue message on the link", "link", uint64(l), "err", err)
	}
}

func sender[M any](r *leaderTerm, links map[offers.Link]M, l offers.Link) M {
	r.mu.Lock()
	defer r.mu.Unlock()
	return links[l]
}

func (r *leaderTerm) disconnect(e offers.Disconnect) {
	cause := errors.New(e.Reason)
	if s := sender(r, r.agents, e.Link); s != nil {
		s.Close(cause)
	}
	if s := sender(r, r.gateways, e.Link); s != nil {
		s.Close(cause)
	}
	r.m.log.Info("link closed", "link", uint64(e.Link), "reason", e.Reason)
}

// applyViewEvents applies the events that the core publishes to the replica. It runs in its own goroutine.
func (r *leaderTerm) applyViewEvents() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.published.wake:
			r.replica.Apply(r.published.take()...)
		}
	}
}

// close closes all links of the term and discards its view.
func (r *leaderTerm) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.agents {
		s.Close(errTermEnded)
	}
	for _, s := range r.gateways {
		s.Close(errTermEnded)
	}
	r.replica.Invalidate()
}
