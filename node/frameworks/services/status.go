package services

import (
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// Failure describes a task that terminated unexpectedly, or was killed for failing its health checks.
type Failure struct {
	Task    string    `json:"task"`
	Agent   string    `json:"agent"`
	Host    string    `json:"host"`
	State   string    `json:"state"`
	Message string    `json:"message"`
	Version string    `json:"version"`
	Started time.Time `json:"started,omitzero"` // when the task was launched
	Time    time.Time `json:"time"`
}

// alive reports whether a task in this state is known to exist on its agent.
func alive(state mesos.TaskState) bool {
	return !state.Terminal() && state != mesos.TaskState_TASK_UNREACHABLE && state != mesos.TaskState_TASK_UNKNOWN
}

// handleStatus applies a task's status update.
func (s *Scheduler) handleStatus(now time.Time, status *mesos.TaskStatus) {
	task := status.GetTaskId().GetValue()
	i := s.instanceOfTask(task)
	if s.handleSightedStatus(status) && i == nil {
		return
	}
	if i == nil {
		// The task was replaced while its agent was unreachable, or its service was deleted.
		if s.handleReleasedStatus(status); alive(status.GetState()) {
			s.driver.Kill(task, status.GetAgentId().GetValue())
		} else if status.GetState().Terminal() {
			s.emit(Event{Type: "unknown_instance_terminated_event", Instance: &Instance{Task: task, State: status.GetState().String()}})
		}
		return
	}
	sv := s.services[i.Service]
	s.confirmVolumes(i, status)
	s.keepVolumesForRetry(sv, i, status)
	s.recordGroupVolumes(now, sv, i, status)
	if s.recordExit(now, sv, i, status) {
		return
	}
	if i.Dormant && !alive(status.GetState()) {
		s.handleDormantStatus(sv, i, status)
		return
	}
	if i.Dormant {
		s.resume(now, sv, i)
	}
	s.recordRestarts(sv, i, status)
	if len(i.Members) > 0 {
		status = s.mergeMemberStatus(now, sv, i, status)
	}
	if state := status.GetState(); state.Terminal() || state == mesos.TaskState_TASK_UNKNOWN {
		s.handleTaskEnd(now, sv, i, status)
		return
	}
	before := *i
	s.applyStatus(now, sv, i, status)
	if before.State != i.State && len(i.Members) == 0 {
		s.emit(statusUpdate(i, status))
	}
	if len(i.Members) > 0 || !i.sameAs(&before) {
		s.storeInstance(i)
		s.noteProgress(now, sv, &before, i)
	}
}

// resume reactivates an instance whose task was believed to be gone but is still running. This can happen because the
// leader reports a task as unknown or gone after losing track of its agent, and the agent may later return.
func (s *Scheduler) resume(now time.Time, sv *Service, i *Instance) {
	s.deleteInstance(sv, i) // delete the old entry, because a vacant instance is stored under a different key
	i.Dormant, i.Lost, i.agentMissing, i.Members = false, false, false, slices.Clone(i.Members)
	i.State = mesos.TaskState_TASK_STAGING.String()
	for n := range i.Members {
		i.Members[n].State = i.State
	}
	s.index(sv, i)
	s.storeInstance(i)
	// The leader is about to kill the task, so the instance must not count towards the minimum of ready instances.
	if i.KillPending {
		i.KillPending = false
		s.kill(now, i)
	}
}

// handleDormantStatus applies a reconciliation result for the last task of a stopped instance. The scheduler uses the
// result to learn whether the agent with the instance's volumes is still available.
func (s *Scheduler) handleDormantStatus(sv *Service, i *Instance, status *mesos.TaskStatus) {
	state := status.GetState()
	switch {
	case !i.resident():
	case i.neverRan(status):
		s.wipe(sv, i)
	case state == mesos.TaskState_TASK_GONE_BY_OPERATOR,
		state == mesos.TaskState_TASK_UNKNOWN && s.successorOf(i) != "": // the agent's record had expired
		s.abandon(sv, i)
	default:
		missing := state == mesos.TaskState_TASK_UNREACHABLE || state == mesos.TaskState_TASK_UNKNOWN
		if missing != i.agentMissing {
			i.agentMissing, s.changed[sv.id] = missing, true
		}
		if i.agentMissing || !i.Spare {
			s.driver.Track(status.GetTaskId().GetValue(), i.Agent) // keep polling the task's state
		}
	}
}

// applyStatus copies a non-terminal status into an instance.
func (s *Scheduler) applyStatus(now time.Time, sv *Service, i *Instance, status *mesos.TaskStatus) {
	if status.GetState() != mesos.TaskState_TASK_UNREACHABLE {
		i.Unreachable = time.Time{}
	} else if i.Unreachable.IsZero() {
		i.Unreachable, i.RebootWait = now, rebootWait(now, s.policy, i, sv.definitionOf(i))
	}
	if status.GetState() != mesos.TaskState_TASK_STARTING {
		i.Progress = ""
	} else if a := sv.definitionOf(i); a != nil && len(a.InitSteps) > 0 && status.GetSource() == mesos.TaskStatus_SOURCE_EXECUTOR {
		i.Progress = status.GetMessage()
	}
	if i.State = status.GetState().String(); !i.running() {
		return
	}
	if i.Started.IsZero() {
		i.Started = now
		if l := sv.layers[i.Layer]; l != nil {
			l.launches = 0
		}
	}
	i.applyListening(status)
	s.applyHealth(now, i, status)
	code, a := int(status.GetCheckStatus().GetHttp().GetStatusCode()), sv.definitionOf(i)
	i.Addresses, i.Checked = addresses(status), checkResultOf(a, status)
	if code != 0 && a != nil && len(a.ReadinessChecks) > 0 {
		i.Answered = code
		i.Ready = i.Ready || slices.Contains(a.ReadinessChecks[0].Statuses, code)
	}
}

// noteProgress schedules the reconciliation of a service after a status update, unless the update cannot affect the
// outcome. This keeps the cost of starting a service linear in the number of its instances.
func (s *Scheduler) noteProgress(now time.Time, sv *Service, before, i *Instance) {
	if sv.steady && !i.Failing && i.Unreachable.IsZero() && before.Unreachable.IsZero() {
		switch was, is := sv.ready(before), sv.ready(i); {
		case is && !was:
			sv.unready--
		case was && !is:
			sv.unready++
		}
		if sv.unready > 0 {
			return
		}
	}
	s.convergeSoon(now, sv)
}

// sameAs reports whether two instances are equal in all persisted fields.
func (i *Instance) sameAs(before *Instance) bool {
	starts := before.State == mesos.TaskState_TASK_STAGING.String() && i.State == mesos.TaskState_TASK_STARTING.String()
	return (before.State == i.State || starts) && before.Healthy == i.Healthy && before.Failing == i.Failing &&
		before.Checked == i.Checked && before.Answered == i.Answered && before.Unreachable.Equal(i.Unreachable) &&
		before.OpenPorts == i.OpenPorts && before.AwaitsPorts == i.AwaitsPorts &&
		slices.Equal(before.Addresses, i.Addresses)
}

func addresses(status *mesos.TaskStatus) (out []string) {
	for _, n := range status.GetContainerStatus().GetNetworkInfos() {
		for _, a := range n.GetIpAddresses() {
			out = append(out, a.GetIpAddress())
		}
	}
	return out
}

// handleTaskEnd suspends an instance whose task has terminated, and records a failure unless the task was killed on
// request or evicted.
func (s *Scheduler) handleTaskEnd(now time.Time, sv *Service, i *Instance, status *mesos.TaskStatus) {
	state := status.GetState()
	if i.State = state.String(); len(i.Members) == 0 {
		s.emit(statusUpdate(i, status))
	}
	unhealthy := status.Healthy != nil && !status.GetHealthy()
	intended := !i.Killed.IsZero() || state == mesos.TaskState_TASK_KILLED && !unhealthy ||
		status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_PREEMPTED
	offerWasGone := status.GetReason() == mesos.TaskStatus_REASON_INVALID_OFFERS &&
		status.GetSource() != mesos.TaskStatus_SOURCE_AGENT // an agent drops a task whose volume it failed to create
	backoff, alone := Backoff{sv.Delay, sv.BackoffUntil}, sv.backsOffAlone(i)
	if alone {
		backoff = i.Backoff
	}
	failed := false
	if !intended && !offerWasGone && !launchWasLost(i, status) && sv.Active != nil {
		s.recordFailure(now, sv, i, i.State, status.GetMessage())
		if !lostWithNode(status) {
			s.recordWaveFailure(sv, i, status.GetMessage())
		}
		declaredGone := state == mesos.TaskState_TASK_GONE_BY_OPERATOR // the operator is waiting for a replacement
		if failed = !unhealthy && !declaredGone && (sv.upToDate(i) || alone); failed {
			backoff.increase(now, sv.definitionOf(i))
		}
	}
	if i.Killed.IsZero() && !offerWasGone && state != mesos.TaskState_TASK_GONE_BY_OPERATOR {
		backoff.limitLaunchRate(now, i.Staged)
	}
	if alone {
		i.Backoff = backoff
	} else if sv.Delay, sv.BackoffUntil = backoff.Delay, backoff.Until; failed {
		s.storeService(sv)
	}
	switch {
	case i.Wipe, i.neverRan(status):
		s.wipe(sv, i)
	case i.resident() && state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		s.abandon(sv, i)
	case !i.Killed.IsZero() || sv.global != nil:
		defer s.batchChanges(now, sv)()
		s.suspend(sv, i)
	default:
		s.suspend(sv, i)
	}
}

// launchWasLost reports whether a task's agent never received the launch, as happens when the leader fails. That is not
// a failure of the service or of the agent. Counting it would let one failover raise the backoff to its maximum.
func launchWasLost(i *Instance, status *mesos.TaskStatus) bool {
	state := status.GetState()
	return i.Started.IsZero() && status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION &&
		(state == mesos.TaskState_TASK_GONE || state == mesos.TaskState_TASK_DROPPED)
}

// recordFailure stores a service's last failure. It also counts the failure against the agent, so that placement avoids
// broken nodes.
func (s *Scheduler) recordFailure(now time.Time, sv *Service, i *Instance, state, message string) {
	sv.LastFailure = &Failure{
		Task: i.Task, Agent: i.Agent, Host: i.Host, State: state, Message: message, Version: i.Version, Time: now,
		Started: i.Staged,
	}
	s.storeService(sv)
	s.revokeStable(now, sv, i)
	sv.retryLookups = true
	sv.failures.Add(now, i.Agent)
}

// minLaunchInterval is the minimum time between two launches when tasks keep exiting on their own.
const minLaunchInterval = time.Second

// limitLaunchRate prevents a tight restart loop when no backoff applies. No backoff applies if the service has none
// configured, or if its executor reports each task as killed. The argument launched is the launch time of the task that
// has just ended.
func (b *Backoff) limitLaunchRate(now, launched time.Time) {
	if next := launched.Add(minLaunchInterval); next.After(now) && next.After(b.Until) {
		b.Until = next
	}
}

// increase delays the next launch after a failure. The delay is reset once there has been no failure
// for longer than the maximum delay.
func (b *Backoff) increase(now time.Time, a *app.App) {
	delay := b.Delay.Seconds() * a.BackoffFactor
	if b.Delay == 0 || now.After(b.Until.Add(seconds(a.MaxLaunchDelaySeconds))) {
		delay = a.BackoffSeconds
	}
	b.Delay = seconds(min(delay, a.MaxLaunchDelaySeconds))
	b.Until = now.Add(b.Delay)
}
