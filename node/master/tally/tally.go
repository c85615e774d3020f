package tally

import (
	"iter"
	"maps"
	"net/http"
	"sync"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/view"
)

// Framework counts the traffic between one framework and this leader.
type Framework struct {
	Info       *mesos.FrameworkInfo
	Calls      map[scheduler.Call_Type]uint64 // includes rejected calls
	Throttled  uint64                         // calls rejected by the rate limit
	Events     map[scheduler.Event_Type]uint64
	Operations map[mesos.Offer_Operation_Type]uint64
	Offers     Offers

	connected bool
	session   string
}

// Offers counts the offers sent to a framework and their outcomes.
type Offers struct{ Sent, Accepted, Declined, Rescinded uint64 }

// TotalCalls returns the total number of calls.
func (f Framework) TotalCalls() uint64 { return sum(f.Calls) }

// TotalEvents returns the total number of events.
func (f Framework) TotalEvents() uint64 { return sum(f.Events) }

// TotalOperations returns the total number of offer operations that the framework has requested.
func (f Framework) TotalOperations() uint64 { return sum(f.Operations) }

func sum[K comparable](of map[K]uint64) (n uint64) {
	for _, c := range of {
		n += c
	}
	return n
}

// Counts holds the counters of one leadership term.
type Counts struct {
	Frameworks   []Framework                 // existing frameworks only; calls for unknown IDs are not tracked
	Messages     map[string]uint64           // by Mesos message name; includes removed frameworks
	Terminations map[view.Termination]uint64 // terminal task statuses that the leader generated itself
	Unlaunched   map[mesos.TaskState]uint64
	Replaced     uint64 // agents that were replaced by a new agent on the same node
}

// Tally maintains the counters. Only one goroutine may call Count, and any may call Read.
type Tally struct {
	mu       sync.Mutex
	by       map[string]*Framework // frameworks by ID
	sessions map[string]*Framework // frameworks by session ID; each has at most one session
	counts   Counts
	validity map[validity]uint64 // Read adds these to Counts.Messages
}

// New returns an empty Tally.
func New() *Tally {
	return &Tally{
		by: map[string]*Framework{}, sessions: map[string]*Framework{}, validity: map[validity]uint64{},
		counts: Counts{Messages: map[string]uint64{}, Terminations: map[view.Termination]uint64{},
			Unlaunched: map[mesos.TaskState]uint64{}},
	}
}

// Read returns a copy of the current counters.
func (t *Tally) Read() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := t.counts
	out.Messages, out.Terminations, out.Unlaunched = maps.Clone(out.Messages), maps.Clone(out.Terminations), maps.Clone(out.Unlaunched)
	for v, n := range t.validity {
		out.Messages[v.counterName()] = n
	}
	for _, f := range t.by {
		own := *f
		own.Calls, own.Events, own.Operations = maps.Clone(f.Calls), maps.Clone(f.Events), maps.Clone(f.Operations)
		out.Frameworks = append(out.Frameworks, own)
	}
	return out
}

// Count updates the counters from one input to the master and the effects that it produced.
func (t *Tally) Count(in offers.Input, effects []offers.Effect) {
	t.mu.Lock()
	defer t.mu.Unlock()
	removed := t.frameworks(effects)
	for _, e := range effects {
		if to, ok := e.(offers.ToGateway); ok && to.Message.GetEvent() != nil {
			t.event(to.Message.GetEvent(), in, effects)
		}
	}
	t.message(in, effects)
	for _, id := range removed {
		if f := t.by[id]; f != nil {
			delete(t.sessions, f.session)
			delete(t.by, id)
		}
	}
}

// frameworks applies the published framework events, and returns the IDs of the removed frameworks.
func (t *Tally) frameworks(effects []offers.Effect) (removed []string) {
	for e := range published(effects) {
		switch e := e.GetEvent().(type) {
		case *protocol.ViewEvent_Framework:
			info := e.Framework.GetFrameworkInfo()
			f := t.by[info.GetId().GetValue()]
			if f == nil {
				f = &Framework{Calls: map[scheduler.Call_Type]uint64{}, Events: map[scheduler.Event_Type]uint64{}, Operations: map[mesos.Offer_Operation_Type]uint64{}}
				t.by[info.GetId().GetValue()] = f
			}
			f.Info, f.connected = info, e.Framework.GetConnected()
		case *protocol.ViewEvent_FrameworkRemoved_:
			removed = append(removed, e.FrameworkRemoved.GetFrameworkId().GetValue())
		}
	}
	return removed
}

// bindSession associates a session with its framework.
func (t *Tally) bindSession(session, framework string) {
	if f := t.by[framework]; f != nil && session != "" {
		delete(t.sessions, f.session)
		t.sessions[session], f.session = f, session
	}
}

// event counts an event that is sent to a framework.
func (t *Tally) event(reported *protocol.Event, in offers.Input, effects []offers.Effect) {
	e := reported.GetEvent()
	if e.GetType() == scheduler.Event_SUBSCRIBED {
		t.bindSession(reported.GetSessionId(), e.GetSubscribed().GetFrameworkId().GetValue())
		if f := t.sessions[reported.GetSessionId()]; f != nil {
			f.Calls[scheduler.Call_SUBSCRIBE]++
		}
	}
	f := t.sessions[reported.GetSessionId()]
	if f == nil {
		return
	}
	f.Events[e.GetType()]++
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		f.Offers.Sent += uint64(len(e.GetOffers().GetOffers()))
	case scheduler.Event_RESCIND:
		f.Offers.Rescinded++
	case scheduler.Event_UPDATE:
		t.countTerminalStatus(e.GetUpdate().GetStatus(), in, effects)
	}
}

// countTerminalStatus counts a terminal status that the leader generated itself. Statuses from agents are skipped,
// because they can be resent and the view already counts them.
func (t *Tally) countTerminalStatus(s *mesos.TaskStatus, in offers.Input, effects []offers.Effect) {
	if !s.GetState().Terminal() || s.GetSource() != mesos.TaskStatus_SOURCE_MASTER || len(s.GetUuid()) > 0 || s.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION {
		return
	}
	t.counts.Terminations[view.Termination{State: s.GetState(), Source: s.GetSource(), Reason: s.GetReason()}]++
	if from, _ := in.(offers.FromGateway); from.Message.GetCall().GetCall().GetAccept() != nil && !publishesTask(effects, s.GetTaskId().GetValue()) {
		t.counts.Unlaunched[s.GetState()]++
	}
}

// message updates the message counters for one input to the master. It ignores inputs that are not messages.
func (t *Tally) message(in offers.Input, effects []offers.Effect) {
	if done, ok := in.(offers.Committed); ok && done.Err == nil && done.Op.GetRemoveAgent() != nil {
		removesAgent := func(e *protocol.ViewEvent) bool { return e.GetAgentRemoved() != nil }
		t.counts.Replaced += uint64(countPublished(effects, removesAgent))
	}
	if name := messageName(in); name != "" {
		t.counts.Messages[name]++
	}
	if name, valid := t.classify(in, effects); name != "" {
		t.validity[validity{name, valid}]++
	}
	from, _ := in.(offers.FromGateway)
	if call := from.Message.GetCall(); call != nil {
		if f := t.by[call.GetCall().GetFrameworkId().GetValue()]; f != nil {
			f.call(call, effects)
		}
	}
}

// call counts one of the framework's calls.
func (f *Framework) call(call *protocol.Call, effects []offers.Effect) {
	f.Calls[call.GetCall().GetType()]++
	for _, e := range effects {
		to, _ := e.(offers.ToGateway)
		if reply := to.Message.GetReply(); reply.GetCode() == http.StatusTooManyRequests && reply.GetCallId() == call.GetCallId() {
			f.Throttled++
		}
	}
	switch call.GetCall().GetType() {
	case scheduler.Call_ACCEPT:
		accept := call.GetCall().GetAccept()
		n := countRemovedOffers(effects, accept.GetOfferIds())
		if n == 0 || n < uint64(len(accept.GetOfferIds())) {
			return // the whole call was rejected
		}
		f.Offers.Accepted += n
		for _, o := range accept.GetOperations() {
			f.Operations[o.GetType()]++
		}
	case scheduler.Call_DECLINE:
		f.Offers.Declined += countRemovedOffers(effects, call.GetCall().GetDecline().GetOfferIds())
	}
}

// countRemovedOffers returns how many of the given offers the effects remove.
func countRemovedOffers(effects []offers.Effect, ids []*mesos.OfferID) uint64 {
	named := make(map[string]bool, len(ids))
	for _, id := range ids {
		named[id.GetValue()] = true
	}
	return uint64(countPublished(effects, func(e *protocol.ViewEvent) bool {
		return e.GetOfferRemoved() != nil && named[e.GetOfferRemoved().GetOfferId().GetValue()]
	}))
}

func publishesTask(effects []offers.Effect, id string) bool {
	isOwn := func(e *protocol.ViewEvent) bool { return e.GetTask().GetTask().GetTaskId().GetValue() == id }
	return countPublished(effects, isOwn) > 0
}

func published(effects []offers.Effect) iter.Seq[*protocol.ViewEvent] {
	return func(yield func(*protocol.ViewEvent) bool) {
		for _, e := range effects {
			if p, ok := e.(offers.Publish); ok && !yield(p.Event) {
				return
			}
		}
	}
}

func countPublished(effects []offers.Effect, is func(*protocol.ViewEvent) bool) (n int) {
	for e := range published(effects) {
		if is(e) {
			n++
		}
	}
	return n
}
