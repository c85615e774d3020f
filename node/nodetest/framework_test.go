package nodetest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// framework is a test framework that subscribes through one node and fails over to another if that node goes down. It
// launches tasks until stopLaunching is called. After that it holds its offers without using them.
type framework struct {
	c     *cluster
	aware bool // has the PARTITION_AWARE capability
	calls sync.WaitGroup

	mu      sync.Mutex
	random  *rand.Rand
	id      *mesos.FrameworkID
	at      *stream
	resting bool
	tasks   map[string]*launched
	offers  map[string]*mesos.Offer // outstanding offers, by offer ID
}

// stream is the framework's subscription.
type stream struct {
	ctx   context.Context
	leave context.CancelFunc
	node  *daemon
	id    string
}

// launched records a task that the framework has tried to launch.
type launched struct {
	agent       *mesos.AgentID
	accepted    bool             // the call got a 202 response
	through     *daemon          // the daemon whose gateway forwarded the call
	leaders     int              // number of leaders elected before the launch
	updateUUIDs []string         // distinct UUIDs of the agent's updates
	last        mesos.TaskState  // state in the agent's latest update
	latest      *mesos.TaskState // latest state from any source
	killed      *killed          // nil unless a KILL was accepted
	lost        bool             // the framework was told that the task was lost with its agent
	gone        bool             // a final reconciliation reported the task as terminal
}

// killed records a KILL call that the cluster accepted.
type killed struct {
	over    *stream
	leaders int // number of leaders elected before the KILL call
}

// run keeps the framework subscribed until ctx is canceled.
func (f *framework) run(ctx context.Context) {
	defer f.calls.Wait()
	for ctx.Err() == nil {
		f.mu.Lock()
		d := f.c.nodes[f.random.IntN(len(f.c.nodes))].running()
		f.mu.Unlock()
		if d != nil {
			f.follow(ctx, d)
		}
		pause(ctx, 100*time.Millisecond)
	}
}

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// follow subscribes through the daemon d and handles events until the stream closes.
func (f *framework) follow(ctx context.Context, d *daemon) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)() // the connection closes when the process exits
	s, err := d.gateway.Subscribe(ctx, "", f.subscription())
	if err != nil {
		return
	}
	defer func() { d.gateway.Close(s, context.Cause(ctx)) }()
	f.mu.Lock()
	f.at = &stream{ctx, cancel, d, s.ID}
	clear(f.offers)
	f.mu.Unlock()
	for {
		events, err := s.Next(ctx, nil)
		if err != nil {
			return
		}
		for _, e := range events {
			f.event(e)
		}
	}
}

func (f *framework) subscription() *scheduler.Call {
	info := &mesos.FrameworkInfo{User: new("nobody"), Name: new("test"), Roles: []string{"*"}, FailoverTimeout: new(1e6),
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}}
	if f.aware {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	info.Id = f.id
	return &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), FrameworkId: f.id, Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info}}
}

func (f *framework) event(e *scheduler.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.id = e.GetSubscribed().GetFrameworkId()
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			f.use(o)
		}
	case scheduler.Event_RESCIND:
		delete(f.offers, e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_UPDATE:
		f.update(e.GetUpdate().GetStatus())
	case scheduler.Event_ERROR:
		if m := e.GetError().GetMessage(); strings.Contains(m, "removed") {
			f.c.truth.violation("I4: the framework received error %q", m)
		}
	}
}

// use handles an offer. It randomly launches tasks, declines the offer, or holds it.
func (f *framework) use(o *mesos.Offer) {
	if f.resting {
		f.offers[o.GetId().GetValue()] = o
		return
	}
	call := f.call(scheduler.Call_ACCEPT)
	call.Accept = &scheduler.Call_Accept{OfferIds: []*mesos.OfferID{o.GetId()}, Filters: &mesos.Filters{RefuseSeconds: new(0.5)}}
	one, _ := resource.Parse("cpus:0.7;mem:64")
	rest, err := resource.FromProto(o.GetResources())
	if err != nil {
		f.c.truth.violation("offer: %v", err)
	}
	var tasks []*mesos.TaskInfo
	one = one.Allocate("*")
	for range f.random.IntN(4) {
		if !rest.Contains(one) {
			break
		}
		rest = rest.Sub(one)
		id := fmt.Sprint("t", len(f.tasks))
		f.tasks[id] = &launched{agent: o.GetAgentId(), through: f.at.node, leaders: f.c.truth.leaders()}
		tasks = append(tasks, &mesos.TaskInfo{Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.GetAgentId(), Resources: one.Proto(),
			Command: &mesos.CommandInfo{Value: &id}})
	}
	if len(tasks) > 0 {
		call.Accept.Operations = []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}}}
	}
	f.send(call, func(code int) {
		for _, t := range tasks {
			f.tasks[t.GetTaskId().GetValue()].accepted = code == http.StatusAccepted
		}
	})
}

func (f *framework) call(t scheduler.Call_Type) *scheduler.Call {
	return &scheduler.Call{FrameworkId: f.id, Type: t.Enum()}
}

// send makes a scheduler call without retrying. The optional callback receives the status code, or 0 if there was no
// response.
func (f *framework) send(call *scheduler.Call, answered func(code int)) {
	s := f.at
	if s == nil {
		return
	}
	f.calls.Go(func() {
		reply, err := s.node.gateway.Call(s.ctx, "", &s.id, call)
		if err != nil {
			reply.Code = 0
		}
		if answered != nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			answered(reply.Code)
		}
	})
}

// update handles a status. It checks that the agent's statuses are in order, and acknowledges them.
func (f *framework) update(s *mesos.TaskStatus) {
	id := s.GetTaskId().GetValue()
	t := f.tasks[id]
	if t == nil {
		f.c.truth.violation("status %v of task %s, which was never launched", s.GetState(), id)
		return
	}
	t.latest = s.GetState().Enum()
	t.lost = t.lost || s.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED
	t.gone = f.resting && s.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION && s.GetState().Terminal()
	t.lost = t.lost || s.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED
	t.gone = f.resting && s.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION && s.GetState().Terminal()
	if len(s.GetUuid()) == 0 {
		return
	}
	if uuid := string(s.GetUuid()); !slices.Contains(t.updateUUIDs, uuid) {
		if len(t.updateUUIDs) > 0 && rank(s.GetState()) <= rank(t.last) {
			f.c.truth.violation("I3: task %s was %v after %v", id, s.GetState(), t.last)
		}
		t.updateUUIDs, t.last = append(t.updateUUIDs, uuid), s.GetState()
	}
	call := f.call(scheduler.Call_ACKNOWLEDGE)
	call.Acknowledge = &scheduler.Call_Acknowledge{AgentId: s.GetAgentId(), TaskId: s.GetTaskId(), Uuid: s.GetUuid()}
	f.send(call, nil)
}

// rank returns the position of a state in a task's lifecycle.
func rank(s mesos.TaskState) int {
	switch {
	case s.Terminal():
		return 3
	case s == mesos.TaskState_TASK_RUNNING:
		return 2
	}
	return 1
}

// isTerminal reports whether the framework has received a task's terminal status. If the task ran, that status must
// come from the agent.
//
// The exception is a task that was lost with its agent. A framework that is not partition-aware gets no second terminal
// status for it and has to reconcile. If the framework's stream was lost too, the reconciliation response may be the
// only status that it gets.
func (f *framework) isTerminal(id string, t *launched) bool {
	if f.c.truth.hasRun(id) {
		return !f.aware && t.gone && (t.lost || *t.latest == mesos.TaskState_TASK_LOST) || len(t.updateUUIDs) > 0 && t.last.Terminal()
	}
	return t.latest != nil && (t.latest.Terminal() || *t.latest == mesos.TaskState_TASK_UNKNOWN)
}

// killOrReconcile kills a task or reconciles all tasks.
func (f *framework) killOrReconcile() {
	f.mu.Lock()
	defer f.mu.Unlock()
	alive := f.alive()
	if len(alive) == 0 || f.random.IntN(3) == 0 {
		f.reconcile(alive[:f.random.IntN(len(alive)+1)])
		return
	}
	f.kill(alive[f.random.IntN(len(alive))])
}

func (f *framework) name() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.id.GetValue()
}

func (f *framework) unfinished() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.alive()
}

// alive returns the tasks that have had no terminal status.
func (f *framework) alive() []string {
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(f.tasks)) {
		if !f.isTerminal(id, f.tasks[id]) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (f *framework) kill(id string) {
	call := f.call(scheduler.Call_KILL)
	call.Kill = &scheduler.Call_Kill{TaskId: &mesos.TaskID{Value: &id}, AgentId: f.tasks[id].agent}
	k := &killed{f.at, f.c.truth.leaders()}
	f.send(call, func(code int) {
		if code == http.StatusAccepted {
			f.tasks[id].killed = k
		}
	})
}

// survivedKill returns the tasks that are still running although a KILL call was accepted. It excludes tasks for which
// both the leader and the framework's stream failed after the call, because the framework itself must then repeat the
// call.
func (f *framework) survivedKill() (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range f.alive() {
		if t := f.tasks[id]; !f.aware && (t.lost || t.latest != nil && *t.latest == mesos.TaskState_TASK_LOST) { // the task is terminal as far as the framework knows
			continue
		}
		if k := f.tasks[id].killed; k != nil && (k.over == f.at || k.leaders == f.c.truth.leaders()) && f.c.truth.hasRun(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (f *framework) reconcile(ids []string) {
	call := f.call(scheduler.Call_RECONCILE)
	call.Reconcile = &scheduler.Call_Reconcile{}
	for _, id := range ids {
		call.Reconcile.Tasks = append(call.Reconcile.Tasks, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}, AgentId: f.tasks[id].agent})
	}
	f.send(call, nil)
}

// withoutStatus returns the accepted tasks for which no status update has arrived. It excludes launches whose leader
// and gateway have both failed. Only the framework knows about such a task, so it has to reconcile.
func (f *framework) withoutStatus() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var ids []string
	for id, t := range f.tasks {
		lost := t.through.ctx.Err() != nil && t.leaders < f.c.truth.leaders()
		if t.accepted && t.latest == nil && !lost {
			ids = append(ids, id)
		}
	}
	return ids
}

// stopLaunching makes the framework hold its offers instead of launching tasks.
func (f *framework) stopLaunching() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resting = true
}

// finish kills and reconciles the non-terminal tasks, and returns their IDs.
func (f *framework) finish() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	alive := f.alive()
	for _, id := range alive {
		f.kill(id)
	}
	if len(alive) > 0 {
		f.reconcile(alive)
	}
	return alive
}

// revive sends a REVIVE call.
func (f *framework) revive() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.send(f.call(scheduler.Call_REVIVE), nil)
}

// held returns the CPUs in the offers that the framework holds, in thousandths.
func (f *framework) held() (cpus int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range f.offers {
		if set, err := resource.FromProto(o.GetResources()); err == nil {
			cpus += set.Scalar("cpus")
		}
	}
	return cpus
}

// node returns the daemon that the framework is subscribed through, or nil.
func (f *framework) node() *daemon {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil || f.at.ctx.Err() != nil {
		return nil
	}
	return f.at.node
}

// move makes the framework resubscribe through a random node.
func (f *framework) move() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at != nil {
		f.at.leave()
	}
}

// heldOf reports whether the framework holds an offer that the daemon d made as the leader.
func (f *framework) heldOf(d *daemon) bool {
	view := d.view()
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range f.offers {
		if view != nil && strings.HasPrefix(id, view.Master().GetInfo().GetId()+"-") {
			return true
		}
	}
	return false
}
