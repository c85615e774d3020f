package agentguard

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/node/lib/statuslimit"
	"muster/offers/acl"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Placement is the work of a node. Its messages must not be modified.
type Placement struct {
	Confined       bool                   // if false, the node is trusted and the other fields are not set
	Agent          string                 // empty if the node has not registered with this leader, or is unreachable
	Containers     []*mesos.ContainerInfo // of the live tasks, their executors, and idle custom executors
	ExecutorLabels []*mesos.Label         // of those tasks, if a custom executor runs them
	Work           []Work                 // the tasks and executors to which Containers belong

	AllowsOlderGrants bool // starting tasks may have grants for secrets that name no Work
}

// workID identifies a task or an executor on a node.
type workID struct{ framework, id string }

func idOf(framework *mesos.FrameworkID, id interface{ GetValue() string }) workID {
	return workID{framework.GetValue(), id.GetValue()}
}

// placedTask is a task from its launch until its terminal update is acknowledged.
type placedTask struct {
	id           *mesos.TaskID
	work         Work
	listed       []byte // the MAC of work in a roster; nil until one needs it
	container    *mesos.ContainerInfo
	labels       *mesos.Labels
	executor     *mesos.ExecutorID
	agent        *mesos.AgentID
	state        mesos.TaskState
	enforcesKill bool // see enforcesKills
	killed       bool
	terminalUUID []byte
	launchedOn   *agentLink // nil if an earlier leader has launched it
	omitted      bool       // see markOmitted
}

// setState records and returns a task's state. A task that was killed or has terminated cannot run again.
func (t *placedTask) setState(reported mesos.TaskState) *mesos.TaskState {
	switch {
	case t.state.Terminal():
	case t.killed && !reported.Terminal():
		t.state = mesos.TaskState_TASK_KILLING
	default:
		t.state = *reportableState(&reported)
	}
	return t.state.Enum()
}

// reportableState replaces the states that only the leader may report. A scheduler does not kill a task in those, so
// the task would keep its traffic, images and volumes after it has been replaced. state may be nil.
func reportableState(state *mesos.TaskState) *mesos.TaskState {
	if state != nil && (*state == mesos.TaskState_TASK_UNKNOWN || *state == mesos.TaskState_TASK_UNREACHABLE) {
		return mesos.TaskState_TASK_STARTING.Enum()
	}
	return state
}

// enforcesKills reports whether a framework's killed tasks become TASK_KILLING even if their agent ignores the kill.
// The executors of other frameworks may decline a kill.
func enforcesKills(f *mesos.FrameworkInfo) bool {
	return f.GetPrincipal() == acl.BuiltInPrincipal &&
		slices.ContainsFunc(f.GetCapabilities(), func(c *mesos.FrameworkInfo_Capability) bool {
			return c.GetType() == mesos.FrameworkInfo_Capability_TASK_KILLING_STATE
		})
}

type placedExecutor struct {
	container  *mesos.ContainerInfo
	custom     bool
	launchedOn *agentLink // nil if an earlier leader has launched it
	omitted    bool       // see markOmitted
	runs       int        // without a reported exit; a launch can overtake the exit of an executor with the same ID
}

// ledger tracks the work of one confined node during a term, across its links.
type ledger struct {
	registered    chan struct{} // closed when agent is first set
	accepting     atomic.Int32  // registrations whose work is being accepted; a roster would still lack that work
	registrations *rate.Limiter
	registering   sync.Mutex // serializes the registrations of all links

	mu          sync.Mutex // never held while calling the master, whose event loop takes it
	link        *agentLink // of the latest registration; nil before the first
	agent       string
	acceptUntil time.Time // from the node's record
	serial      uint64    // of the latest roster, which may not be stored yet
	tasks       map[workID]*placedTask
	executors   map[workID]placedExecutor
}

func newLedger() *ledger {
	return &ledger{
		registered: make(chan struct{}), tasks: map[workID]*placedTask{}, executors: map[workID]placedExecutor{},
		registrations: rate.NewLimiter(registrationRate, registrationBurst),
	}
}

func (b *ledger) placement() Placement {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := Placement{Confined: true, Agent: b.agent, AllowsOlderGrants: time.Now().Before(b.acceptUntil)}
	p.Containers, p.Work = slices.Grow(p.Containers, len(b.tasks)), slices.Grow(p.Work, len(b.tasks))
	busy := map[workID]bool{}
	for id, t := range b.tasks {
		if t.state.Terminal() || t.killed || t.omitted || t.agent.GetValue() != b.agent {
			continue
		}
		p.Containers, p.Work = append(p.Containers, t.container), append(p.Work, t.work)
		executor := workID{id.framework, t.executor.GetValue()}
		busy[executor] = true
		if b.executors[executor].custom {
			p.ExecutorLabels = append(p.ExecutorLabels, t.labels.GetLabels()...)
		}
	}
	for id, e := range b.executors {
		if busy[id] || e.custom && !e.omitted {
			p.Containers, p.Work = append(p.Containers, e.container), append(p.Work, id.executor())
		}
	}
	return p
}

func (b *ledger) addTask(t *mesos.Task, f *mesos.FrameworkInfo) {
	id := idOf(t.GetFrameworkId(), t.GetTaskId())
	b.tasks[id] = &placedTask{
		id: t.GetTaskId(), work: id.task(),
		container: t.GetContainer(), labels: t.GetLabels(), executor: t.GetExecutorId(), state: t.GetState(),
		agent: t.GetAgentId(), enforcesKill: enforcesKills(f),
	}
}

func (b *ledger) addExecutor(e *mesos.ExecutorInfo, on *agentLink, launched bool) {
	id := idOf(e.GetFrameworkId(), e.GetExecutorId())
	if runs := b.executors[id].runs; launched || runs == 0 {
		b.executors[id] = placedExecutor{
			container: e.GetContainer().Told(), custom: e.GetType() != mesos.ExecutorInfo_DEFAULT, runs: runs + 1,
			launchedOn: on,
		}
	}
}

// recordCommand applies a message from the master. It reports whether the message is a kill that must be enforced.
func (b *ledger) recordCommand(l *agentLink, m *protocol.MasterToAgent) (enforce bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		if b.agent == "" {
			close(b.registered)
		}
		b.agent = m.Registered.GetAgentId().GetValue()
	case *protocol.MasterToAgent_RunTask:
		tasks, executor := claim.Launched(m.RunTask)
		for _, t := range tasks {
			b.addTask(t, m.RunTask.GetFramework())
			b.tasks[idOf(t.GetFrameworkId(), t.GetTaskId())].launchedOn = l
		}
		if executor != nil {
			b.addExecutor(executor, l, m.RunTask.GetLaunchExecutor())
		}
	case *protocol.MasterToAgent_Reconcile: // the master still tracks these tasks
		for _, asked := range m.Reconcile.GetTasks() {
			if t := b.tasks[idOf(asked.GetFrameworkId(), asked.GetTaskId())]; t != nil {
				t.omitted = false
			}
		}
	case *protocol.MasterToAgent_KillTask:
		if t := b.tasks[idOf(m.KillTask.GetFrameworkId(), m.KillTask.GetTaskId())]; t != nil && t.enforcesKill {
			if !t.killed {
				b.invalidateEnded()
			}
			t.killed, enforce = true, true
		}
	case *protocol.MasterToAgent_Acknowledge:
		id := idOf(m.Acknowledge.GetFrameworkId(), m.Acknowledge.GetTaskId())
		if t := b.tasks[id]; t != nil && t.terminalUUID != nil && bytes.Equal(t.terminalUUID, m.Acknowledge.GetUuid()) {
			delete(b.tasks, id)
		}
	case *protocol.MasterToAgent_ShutdownFramework:
		framework := m.ShutdownFramework.GetFrameworkId().GetValue()
		maps.DeleteFunc(b.tasks, func(id workID, _ *placedTask) bool { return id.framework == framework })
		maps.DeleteFunc(b.executors, func(id workID, _ placedExecutor) bool { return id.framework == framework })
		b.invalidateEnded()
	case *protocol.MasterToAgent_Refused:
		if m.Refused.GetGone() {
			clear(b.tasks)
			clear(b.executors)
			b.invalidateEnded()
		}
	}
	return enforce
}

// admitReport applies a message from the agent, and reports whether the master may see it. It may modify the message.
func (b *ledger) admitReport(m *protocol.AgentToMaster) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch m := m.GetMessage().(type) {
	case *protocol.AgentToMaster_Update:
		return b.admitUpdate(m.Update)
	case *protocol.AgentToMaster_ExecutorMessage:
		return b.executors[idOf(m.ExecutorMessage.GetFrameworkId(), m.ExecutorMessage.GetExecutorId())].runs > 0
	case *protocol.AgentToMaster_ExecutorExited:
		id := idOf(m.ExecutorExited.GetFrameworkId(), m.ExecutorExited.GetExecutorId())
		e, found := b.executors[id]
		if delete(b.executors, id); e.runs > 1 {
			e.runs--
			b.executors[id] = e
		}
		if found {
			b.invalidateEnded()
		}
		return found
	case *protocol.AgentToMaster_Reconciled:
		for _, t := range m.Reconciled.GetUnknown() {
			delete(b.tasks, idOf(t.GetFrameworkId(), t.GetTaskId()))
			b.invalidateEnded()
		}
		return true
	case *protocol.AgentToMaster_UpdateOperation:
		return true // the master applies it only to the link's own agent
	}
	return false
}

func (b *ledger) admitUpdate(u *protocol.Update) bool {
	s := u.GetStatus()
	t := b.tasks[idOf(u.GetFrameworkId(), s.GetTaskId())]
	if t == nil {
		return false
	}
	bindStatus(s, t.id, t.executor, t.agent)
	if s.GetState().Terminal() {
		t.terminalUUID = s.GetUuid()
	}
	if u.LatestState == nil || s.GetState().Terminal() {
		u.LatestState = s.State
	}
	if u.GetLatestState().Terminal() && !t.state.Terminal() {
		b.invalidateEnded()
	}
	u.LatestState = t.setState(u.GetLatestState())
	return true
}

// bindStatus overwrites the fields with which a status could speak for another task, agent or the leader. The
// statuses of a task then share their IDs, which saves memory.
func bindStatus(s *mesos.TaskStatus, task *mesos.TaskID, executor *mesos.ExecutorID, agent *mesos.AgentID) {
	s.TaskId, s.AgentId, s.State = task, agent, reportableState(s.State)
	if executor.GetValue() != "" {
		s.ExecutorId = executor
	} else if s.ExecutorId != nil {
		s.ExecutorId = &mesos.ExecutorID{Value: new(task.GetValue())} // a command task is its own executor
	}
	statuslimit.RemoveInvalidNumbers(s)
	if s.Source != nil && s.GetSource() == mesos.TaskStatus_SOURCE_MASTER {
		s.Source = mesos.TaskStatus_SOURCE_AGENT.Enum()
	}
}

// ignoresKill reports whether a task was killed, and its agent has not reported that.
func (b *ledger) ignoresKill(id workID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tasks[id]
	return t != nil && t.killed && !t.state.Terminal() && t.state != mesos.TaskState_TASK_KILLING
}
