package task

import (
	"bytes"
	"slices"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// maxStatuses is the maximum number of statuses that are stored for one task.
const maxStatuses = 32

// Kill is a request to kill a task.
type Kill struct {
	Policy    *mesos.KillPolicy
	Operator  *string // principal of the operator who requested the kill; nil if the framework requested it
	Preempted *string // why the leader evicts the task; nil if it does not
}

// Task is a task that the leader tracks until its terminal status has been acknowledged.
type Task struct {
	ID, Framework, Agent, ExecutorID string
	Share                            string // the group whose fair share the task counts toward, if any

	Msg       *mesos.Task   // immutable; replaced when the task changes
	Resources *resource.Set // immutable; shared between tasks with identical resources
	Kill      *Kill         // nil unless a kill was requested
	hash      uint32        // hash of ID, cached for Table
	Freed     bool          // the task's resources have been released
	Duplicate bool          // another agent has a task with the same ID, and this copy is being killed
	SentLost  bool          // a non-partition-aware framework was sent TASK_LOST, so the real terminal status is withheld
	Named     bool          // the agent listed the task in the registration that is being processed
}

// Key returns the key that identifies the task on its agent.
func (t *Task) Key() Key { return Key{t.Framework, t.ID} }

// NewStaging returns a new task in TASK_STAGING for a launch by framework f.
func NewStaging(f *mesos.FrameworkInfo, p *Prepared, used *Interner) *Task {
	info := p.Info
	resources, written := used.Intern(p.Resources, info.GetResources())
	msg := &mesos.Task{
		Name: new(info.GetName()), TaskId: info.GetTaskId(), FrameworkId: f.GetId(), AgentId: info.GetAgentId(),
		State: mesos.TaskState_TASK_STAGING.Enum(), Resources: written, Labels: info.GetLabels(),
		Discovery: info.GetDiscovery(), Container: info.GetContainer().Told(), HealthCheck: info.GetHealthCheck().Told(),
		KillPolicy: info.GetKillPolicy(), Limits: info.GetLimits(),
	}
	if info.Executor != nil {
		msg.ExecutorId = info.GetExecutor().GetExecutorId()
	}
	switch {
	case info.GetCommand().GetUser() != "":
		msg.User = info.GetCommand().User
	case info.GetExecutor().GetCommand().GetUser() != "":
		msg.User = info.GetExecutor().GetCommand().User
	default:
		msg.User = f.User
	}
	return &Task{
		ID: info.GetTaskId().GetValue(), Framework: f.GetId().GetValue(), Agent: info.GetAgentId().GetValue(),
		ExecutorID: msg.GetExecutorId().GetValue(), Msg: msg, Resources: resources,
	}
}

// FromAgentReport returns a task that an agent reported when it registered. Resources without allocation info are
// allocated to role.
func FromAgentReport(msg *mesos.Task, framework *mesos.FrameworkID, agent *mesos.AgentID, role string, used *Interner) *Task {
	resources, written := used.internReported(msg.GetResources(), role)
	msg = copyMessage(msg)
	msg.FrameworkId, msg.AgentId, msg.Resources = framework, agent, written
	if msg.State == nil {
		msg.State = mesos.TaskState_TASK_UNKNOWN.Enum()
	}
	if msg.Name == nil {
		msg.Name = new("")
	}
	return &Task{
		ID: msg.GetTaskId().GetValue(), Framework: framework.GetValue(), Agent: agent.GetValue(),
		ExecutorID: msg.GetExecutorId().GetValue(), Msg: msg, Resources: resources,
	}
}

// LastSent returns the last state that was sent to the framework.
func (t *Task) LastSent() mesos.TaskState {
	if t.Msg.StatusUpdateState != nil {
		return t.Msg.GetStatusUpdateState()
	}
	return t.Msg.GetState()
}

// RecordSent records a status update that was sent to the framework and must be acknowledged.
func (t *Task) RecordSent(s *mesos.TaskStatus) {
	msg := copyMessage(t.Msg)
	msg.StatusUpdateState = s.GetState().Enum()
	msg.StatusUpdateUuid = s.GetUuid()
	t.Msg = msg
}

// Update adds s to the status history and sets the task's state to the argument latest, which may be newer than the
// state in s. A terminal state never changes. Update returns the stored copy of s, which omits the data field.
func (t *Task) Update(s *mesos.TaskStatus, latest mesos.TaskState) *mesos.TaskStatus {
	msg := copyMessage(t.Msg)
	if !msg.GetState().Terminal() {
		msg.State = latest.Enum()
	}
	kept := s
	if s.Data != nil {
		kept = CopyStatus(s)
		kept.Data = nil
	}
	// An agent lists all statuses when it registers, and then resends the oldest unacknowledged one.
	isResent := func(old *mesos.TaskStatus) bool { return len(s.Uuid) > 0 && bytes.Equal(old.Uuid, s.Uuid) }
	n := len(msg.Statuses)
	if n > 0 && slices.ContainsFunc(msg.Statuses[:n-1], isResent) {
		t.Msg = msg
		return kept
	}
	if n > 0 && msg.Statuses[n-1].GetState() == s.GetState() {
		n--
	}
	old := msg.Statuses[:n:n]
	if n >= maxStatuses {
		old = old[1:n:n]
	}
	msg.Statuses = append(old, kept)
	t.Msg = msg
	return kept
}

// Refresh applies the state that an agent reports for the task when it re-registers. It reports whether the state
// changed.
func (t *Task) Refresh(now *mesos.Task) bool {
	if t.Msg.GetState().Terminal() || now.State == nil || now.GetState() == t.Msg.GetState() {
		return false
	}
	own := copyMessage(t.Msg)
	own.State = now.State
	if len(now.GetStatuses()) > 0 {
		own.Statuses = now.GetStatuses()
	}
	t.Msg = own
	return true
}

// MarkUnreachable applies the status s, which marks the task's agent as unreachable. It does nothing if the task is
// terminal.
func (t *Task) MarkUnreachable(s *mesos.TaskStatus) {
	if t.Msg.GetState().Terminal() {
		return
	}
	msg := copyMessage(t.Msg)
	msg.State = s.State
	msg.Statuses = append(msg.Statuses[:len(msg.Statuses):len(msg.Statuses)], s)
	t.Msg = msg
}

// WithState returns a copy of the task's message with the given state.
func (t *Task) WithState(state mesos.TaskState) *mesos.Task {
	msg := copyMessage(t.Msg)
	msg.State = state.Enum()
	return msg
}

// copyMessage returns a shallow copy of t.
func copyMessage(t *mesos.Task) *mesos.Task {
	return &mesos.Task{
		Name: t.Name, TaskId: t.TaskId, FrameworkId: t.FrameworkId, ExecutorId: t.ExecutorId, AgentId: t.AgentId,
		State: t.State, Resources: t.Resources, Statuses: t.Statuses, StatusUpdateState: t.StatusUpdateState,
		StatusUpdateUuid: t.StatusUpdateUuid, Labels: t.Labels, Discovery: t.Discovery, Container: t.Container,
		HealthCheck: t.HealthCheck, KillPolicy: t.KillPolicy, User: t.User, Limits: t.Limits,
	}
}
