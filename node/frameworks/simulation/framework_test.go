package simulation

import (
	"encoding/binary"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// core is the runner.Core interface without the Take method, whose signature differs between schedulers.
type core interface {
	Framework() *mesos.FrameworkInfo
	Idle() bool
	Handle(time.Time, *scheduler.Event)
	FrameworkRemoved(time.Time)
	Tick(time.Time)
	Deadline() time.Time
}

type takeFunc func() ([]*registry.Entry, []*scheduler.Call)

type loadFunc func(seed [32]byte, entries map[string][]byte, p placement.Policy) (core, takeFunc, error)

func loader[C runner.Core[E], E any](
	create func([32]byte, map[string][]byte, placement.Policy) (C, error), handle func(E),
) loadFunc {
	return func(seed [32]byte, entries map[string][]byte, p placement.Policy) (core, takeFunc, error) {
		c, err := create(seed, entries, p)
		return c, func() ([]*registry.Entry, []*scheduler.Call) {
			writes, calls, events := c.TakeOutput()
			for _, e := range events {
				handle(e)
			}
			return writes, calls
		}, err
	}
}

// frameworkKey is the entry in which package runner stores the framework ID.
const frameworkKey = "framework"

// A framework drives one scheduler as runner.Runner does. It passes a batch of inputs to the scheduler, stores the
// resulting entries, and only then sends the calls and acknowledges the status updates.
type framework struct {
	w       *world
	store   string
	load    loadFunc
	observe func(*batch) // checks a batch after the batch has been stored

	core       core
	take       takeFunc
	id         string
	session    string // stream ID; "" while the framework is not subscribed
	subscribed bool
	needed     bool // the scheduler has work and therefore needs a subscription
	inbox      []func(*batch)
	busy       bool   // a batch is scheduled or is being stored
	timer      uint64 // identifies the pending timer event

	stall   time.Duration // how long the next write takes
	electAt string        // when to kill the leader during the next write: "before-store" or "after-store"
	breakAt int           // countdown of calls until a call is dropped and the session is closed
	loseAt  int           // countdown of calls until a call fails without closing the session
}

// A batch holds the inputs and outputs of one scheduler step.
type batch struct {
	now     time.Time
	updates []*mesos.TaskStatus
	writes  []*registry.Entry
	calls   []*scheduler.Call
	stored  []func() // callbacks that update the model once the batch is stored

	unresponsive map[string]bool // the agents that the scheduler has seen as unresponsive
}

// restart loads the scheduler from the registry, as a new leader does.
func (f *framework) restart() {
	entries := f.w.registry.Entries(f.store)
	f.id = string(entries[frameworkKey])
	delete(entries, frameworkKey)
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], f.w.random.Uint64())
	var err error
	if f.core, f.take, err = f.load(seed, entries, f.w.policy()); err != nil {
		f.w.fail("blocked", "the %s scheduler cannot load its entries: %v", f.store, err)
	}
	f.session, f.subscribed, f.needed, f.inbox, f.busy = "", false, false, nil, false
	f.w.reloaded(f)
	f.enqueue(func(*batch) {})
}

func (f *framework) enqueue(input func(*batch)) {
	f.inbox = append(f.inbox, input)
	f.wake()
}

func (f *framework) wake() {
	if !f.busy {
		f.busy = true
		f.w.inTerm(0, f.step)
	}
}

func (f *framework) step() {
	b := &batch{now: f.w.wallClock(), unresponsive: f.w.Unresponsive()}
	inbox := f.inbox
	f.inbox = nil
	for _, input := range inbox {
		input(b)
	}
	f.core.Tick(b.now)
	b.writes, b.calls = f.take()
	if len(b.writes) == 0 || f.stall == 0 {
		f.commit(b)
		return
	}
	f.w.inTerm(f.stall, func() { f.commit(b) })
	f.stall = 0
}

func (f *framework) commit(b *batch) {
	if f.leaderDies(b, "before-store") {
		return
	}
	for _, e := range b.writes {
		if e.Value != nil && f.w.upgrading && !f.w.checkedKeys[e.GetKey()] {
			f.w.fail("new-field", "the %s scheduler has stored %s without Policy.ObserveRecord", f.store, e.GetKey())
		}
	}
	f.write(b.writes...)
	f.observe(b)
	if f.w.hasReleases() && len(b.writes)+len(b.updates) > 0 {
		f.w.observeReleases(b)
		f.w.project.wake()
	}
	for _, do := range b.stored {
		do()
	}
	if len(b.calls) > 0 && f.leaderDies(b, "after-store") {
		return
	}
	for _, c := range b.calls {
		f.call(c)
	}
	for _, s := range b.updates {
		if s.Uuid != nil {
			f.call(&scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE.Enum(), Acknowledge: &scheduler.Call_Acknowledge{
				AgentId: s.AgentId, TaskId: s.TaskId, Uuid: s.Uuid,
			}})
		}
	}
	if f.needed = f.needed || f.id != "" || !f.core.Idle(); f.needed && f.session == "" {
		f.subscribe()
	}
	if f.busy = false; len(f.inbox) > 0 {
		f.wake()
	}
	f.armTimer()
}

func (f *framework) leaderDies(b *batch, point string) bool {
	if f.electAt != point || len(b.writes) == 0 {
		return false
	}
	f.electAt = ""
	f.w.elect()
	return true
}

func (f *framework) write(entries ...*registry.Entry) {
	if len(entries) == 0 {
		return
	}
	if f.w.trace != nil {
		for _, e := range entries {
			f.w.logf("store %s %s = %s", f.store, e.GetKey(), e.GetValue())
		}
	}
	op := &registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: &registry.UpdateEntries{Entries: entries}}}
	if err := f.w.registry.Apply(op); err != nil {
		f.w.fail("blocked", "the %s scheduler cannot store its entries: %v", f.store, err)
	}
}

func (f *framework) entry(key string, value []byte) *registry.Entry {
	return &registry.Entry{Store: &f.store, Key: &key, Value: value}
}

// armTimer schedules a wakeup of the scheduler at the scheduler's deadline. The wakeup is at most a minute away,
// because the clock may be changed in the meantime.
func (f *framework) armTimer() {
	timer := f.w.nextSerial()
	f.timer = timer
	if next := f.core.Deadline(); !next.IsZero() {
		f.w.inTerm(min(max(next.Sub(f.w.wallClock()), 0), time.Minute), func() {
			if f.timer == timer {
				f.wake()
			}
		})
	}
}

func (f *framework) frameworkID() *mesos.FrameworkID {
	if f.id == "" {
		return nil
	}
	return &mesos.FrameworkID{Value: proto.String(f.id)}
}

// subscribe opens the framework's stream after a random delay, so that the subscription races with the registration of
// the agents.
func (f *framework) subscribe() {
	session := fmt.Sprint(f.store, f.w.nextSerial())
	f.session = session
	f.w.inTerm(f.w.jitter(), func() {
		info := f.core.Framework()
		info.Id = f.frameworkID()
		f.w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{
			Subscribe: &protocol.Subscribe{SessionId: &session, Call: &scheduler.Call{
				Type: scheduler.Call_SUBSCRIBE.Enum(), FrameworkId: info.Id,
				Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info},
			}},
		}})
	})
}

// jitter returns how long a connection takes to open.
func (w *world) jitter() time.Duration {
	return time.Duration(w.random.IntN(4)) * 200 * time.Millisecond
}

func (f *framework) sessionEnded() {
	f.session, f.subscribed = "", false
	f.w.inTerm(time.Second, f.wake)
}

func (f *framework) receive(e *scheduler.Event) {
	f.w.share(e)
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.subscribed = true
		if id := e.GetSubscribed().GetFrameworkId().GetValue(); id != f.id {
			f.id = id
			f.write(f.entry(frameworkKey, []byte(id)))
		} else {
			f.call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		}
	case scheduler.Event_ERROR:
		f.rejected(e.GetError().GetMessage())
		return
	case scheduler.Event_UPDATE:
		if s := e.GetUpdate().GetStatus(); s.GetState() == mesos.TaskState_TASK_ERROR {
			f.w.fail("task-error", "task %.80s is invalid: %.300s", s.GetTaskId().GetValue(), s.GetMessage())
		}
	}
	f.enqueue(func(b *batch) {
		if s := e.GetUpdate().GetStatus(); s != nil {
			b.updates = append(b.updates, s)
			if f.w.oracle != nil && s.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR {
				f.w.waiveGoneTask(s.GetTaskId().GetValue())
			}
		}
		f.core.Handle(b.now, e)
	})
}

// rejected handles an ERROR event. The only acceptable cause of this event is a teardown of the framework.
func (f *framework) rejected(message string) {
	if !f.w.registry.FrameworkRemoved(f.id) {
		f.w.fail("blocked", "the %s scheduler cannot subscribe: %.300s", f.store, message)
	}
	f.id = ""
	f.enqueue(func(b *batch) {
		f.w.frameworkLost(f)
		f.core.FrameworkRemoved(b.now)
	})
}

func (f *framework) call(c *scheduler.Call) {
	if !f.subscribed {
		return
	}
	if f.breakAt--; f.breakAt == 0 {
		f.w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{
			Closed: &protocol.Closed{SessionId: proto.String(f.session)},
		}})
		f.sessionEnded()
		return
	}
	if f.loseAt--; f.loseAt == 0 {
		f.w.logf("lost call %v of %s", c.GetType(), f.store)
		return
	}
	if c.FrameworkId = f.frameworkID(); c.UpdateFramework != nil {
		c.UpdateFramework.FrameworkInfo.Id = c.FrameworkId
	}
	var check func(*protocol.Reply)
	if id := f.id; c.Acknowledge == nil {
		f.w.share(c)
		check = func(r *protocol.Reply) {
			if r.GetCode() == 400 && !f.w.registry.FrameworkRemoved(id) && id != "" {
				f.w.fail("invalid-call", "%v of the %s scheduler: %.300s", c.GetType(), f.store, r.GetMessage())
			}
		}
	}
	f.w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{
		Call: &protocol.Call{CallId: f.w.expectReply(check), SessionId: proto.String(f.session), Call: c},
	}})
}

func (f *framework) tearDown() {
	if f.id != "" {
		f.w.operate(&master.Call{
			Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{FrameworkId: f.frameworkID()},
		})
	}
}
