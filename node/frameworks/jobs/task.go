package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
)

// Task is one attempt to execute an item of a run.
type Task struct {
	ID        string    `json:"id"`
	Number    int       `json:"number"` // of the item, starting at 0
	Agent     string    `json:"agent"`
	Host      string    `json:"host"`
	Status    string    `json:"status"`
	Message   string    `json:"message,omitempty"`
	Lost      bool      `json:"lost,omitempty"` // counts as Failed unless the task's node reconnects
	Staged    time.Time `json:"staged"`
	Started   time.Time `json:"started,omitzero"`
	Completed time.Time `json:"completed,omitzero"`
	Killed    time.Time `json:"killed,omitzero"` // when the scheduler first sent KILL

	// Failures counts the item's failed attempts, including this one. Losing the node does not use up an attempt.
	Failures int `json:"failures,omitempty"`

	// Attributes holds the agent attributes that constraints use to spread the run's tasks. The map is never modified.
	Attributes map[string]string `json:"attributes,omitempty"`
}

const (
	// maxReplacedTasks is how many earlier task attempts a run keeps, in addition to the latest attempt of each
	// item.
	maxReplacedTasks = 20
	// maxMessage limits a task's stored message, in bytes.
	maxMessage = 1024
)

func (t *Task) active() bool { return t.Status == Starting || t.Status == Active }

// trimTasks drops the oldest tasks that have been replaced, so that a run that restarts forever stays small.
func (s *Scheduler) trimTasks(r *run) {
	old := r.tasks.superseded
	for _, t := range slices.Clone(old[:max(0, len(old)-maxReplacedTasks)]) {
		if !t.active() {
			s.removeTask(r, t)
		}
	}
}

func (s *Scheduler) removeTask(r *run, t *task) {
	s.untrackTask(t.ID)
	r.tasks.remove(t)
	s.markTaskUnsaved(r, t)
}

func (s *Scheduler) trackTask(r *run, t *task) {
	s.tasks[t.ID] = r
	s.driver.Track(t.ID, t.Agent)
}

func (s *Scheduler) untrackTask(id string) {
	delete(s.tasks, id)
	s.driver.Untrack(id)
}

// killTask kills a task and polls its state. If the KILL call is lost, the poll shows that the task is still running,
// and the kill is retried.
func (s *Scheduler) killTask(id, agent string) {
	s.driver.Kill(id, agent)
	s.driver.Track(id, agent)
}

func (s *Scheduler) killActiveTasks(r *run) {
	for t := range r.tasks.all() {
		if t.active() && t.Killed.IsZero() {
			t.Killed = s.now
			s.killTask(t.ID, t.Agent)
			r.tasks.recount(t)
			s.markTaskUnsaved(r, t)
		}
	}
}

// isLost reports whether a state means that the cluster has no contact with the task's node.
func isLost(state mesos.TaskState) bool {
	return state == mesos.TaskState_TASK_UNREACHABLE || state == mesos.TaskState_TASK_UNKNOWN
}

// neverLaunched reports whether a status shows that a task was never started. That happens if the offer was no longer
// valid, the ACCEPT call was lost, or the agent rejected the task. Use neverLaunched only for tasks that have not been
// reported as running.
//
// A task that did run cannot be mistaken for one that never started. The agent retains the task until its final status
// is acknowledged, and the scheduler stores that status before acknowledging it.
func neverLaunched(status *mesos.TaskStatus) bool {
	return status.GetState() == mesos.TaskState_TASK_DROPPED ||
		status.GetState() == mesos.TaskState_TASK_GONE && status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
}

// handleStatus applies a status update.
func (s *Scheduler) handleStatus(status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	r := s.tasks[id]
	if r == nil { // the task belongs to no run
		if state.Terminal() {
			delete(s.recovery.unowned, id)
		}
		if state.Terminal() || isLost(state) {
			s.driver.Untrack(id)
		} else if _, unowned := s.recovery.unowned[id]; !unowned {
			s.killTask(id, status.GetAgentId().GetValue())
		}
		return
	}

	t := r.tasks.byID[id]
	s.recordReturn(r, t, state)
	switch {
	case t.Lost:
		s.handleLostTaskStatus(r, t, status)
	case state == mesos.TaskState_TASK_UNREACHABLE && r.job.forbidsOverlap():
		s.awaitNode(r, t)
	case t.Started.IsZero() && neverLaunched(status):
		// A task that was never launched has not failed, so it does not use up the run's only attempt.
		if status.GetSource() == mesos.TaskStatus_SOURCE_AGENT {
			r.rejection = fmt.Sprintf("%s rejected its task: %s", t.Host, statusMessage(status))
			r.job.recordFailure(t.Agent)
			r.postpone(t.Number, s.now)
		}
		s.relaunchTask(r, t)
	case state.Terminal() && status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_PREEMPTED && r.Result == "":
		r.rejection = fmt.Sprintf("a task on %s was evicted: %s", t.Host, statusMessage(status))
		s.relaunchInterruptedTask(r, t)
	case state.Terminal() && !t.Killed.IsZero() && r.Result == "" && r.spec().StartTogether: // see stopBrokenAttempt
		s.relaunchTask(r, t)
	case state == mesos.TaskState_TASK_FINISHED:
		wasUnreachable := t.unreachable()
		s.endTask(r, t, Success, "")
		if wasUnreachable {
			t.Completed = s.endTime(t, status)
		}
	case isLost(state):
		t.Lost, t.Killed, r.awaitUntil = true, time.Time{}, time.Time{} // a KILL cannot have reached the lost task
		s.endTask(r, t, Failed, unreachableMessage)
	case state.Terminal() && !t.Killed.IsZero() && r.Result == "": // the scheduler has killed it, but the run continues
		s.relaunchInterruptedTask(r, t)
	case state.Terminal():
		t.Failures += oneIf(!endedWithNode(status))
		s.endTask(r, t, Failed, failureMessage(status))
	case r.Result != "" || !t.Killed.IsZero():
		s.killTask(id, t.Agent)
	case state == mesos.TaskState_TASK_RUNNING && t.Status != Active:
		t.Status, t.Started = Active, cmp.Or(t.Started, s.now)
		s.markTaskChanged(r, t)
	}
}

// relaunchInterruptedTask replaces a task that muster has stopped to free its resources. If it was the run's last
// active task, the time limit starts again with the next launch.
func (s *Scheduler) relaunchInterruptedTask(r *run, t *task) {
	r.postpone(t.Number, s.now)
	if !r.StartUntil.IsZero() { // the run has met its starting deadline
		r.StartUntil = time.Time{}
		s.markUnsaved(r)
	}
	if s.relaunchTask(r, t); !r.hasActiveTasks() {
		r.RunUntil = time.Time{}
	}
}

// relaunchTask removes a task that has not failed, so that the run launches another one in its place.
func (s *Scheduler) relaunchTask(r *run, t *task) {
	if s.removeTask(r, t); r.tasks.len() == 0 {
		r.RunUntil = time.Time{}
	}
	s.markDirty(r)
	s.driver.Revive()
}

// handleLostTaskStatus applies the status of a task whose node was unreachable. The task becomes part of its run again,
// unless a replacement has been launched.
func (s *Scheduler) handleLostTaskStatus(r *run, t *task, status *mesos.TaskStatus) {
	state, replaced := status.GetState(), r.tasks.replaced(t)
	switch {
	case isLost(state):
		if !replaced && s.now.Before(r.awaitUntil) {
			r.awaitUntil = s.now
			s.markDirty(r)
		}
		return
	case state == mesos.TaskState_TASK_FINISHED:
		t.Status, t.Message, t.Completed, t.Lost = Success, "", s.endTime(t, status), false
		s.untrackTask(t.ID)
		r.job.recordOutcome(&t.Task)
		if r.tasks.recount(t); !replaced {
			s.reopenRun(r)
		}
	case state.Terminal():
		t.Message, t.Completed, t.Lost = failureMessage(status), s.endTime(t, status), false
		s.untrackTask(t.ID)
	default:
		if !replaced && !r.hasSuccessor() {
			s.reopenRun(r)
		}
		if replaced || r.Result != "" {
			t.Killed = cmp.Or(t.Killed, s.now)
			s.killTask(t.ID, t.Agent)
			break
		}
		t.Status, t.Message, t.Completed, t.Lost = Starting, "", time.Time{}, false
		if state == mesos.TaskState_TASK_RUNNING || !t.Started.IsZero() {
			t.Status, t.Started = Active, cmp.Or(t.Started, s.now)
		}
		r.job.recordOutcome(&t.Task)
	}
	s.markTaskChanged(r, t)
}

// endTime returns when a task ended whose node has been unreachable. It ignores a time that the node's clock must have
// got wrong.
func (s *Scheduler) endTime(t *task, status *mesos.TaskStatus) time.Time {
	reported := time.UnixMilli(int64(status.GetTimestamp() * 1000)).In(s.now.Location())
	if reported.Before(cmp.Or(t.Started, t.Staged)) || reported.After(s.now) {
		return s.now
	}
	return reported
}

// hasSuccessor reports whether another run has superseded a failed run. The other run must either have been created
// after the failure, or be active while the concurrency policy allows only one run at a time.
func (r *run) hasSuccessor() bool {
	j := r.job
	return j != nil && r.Result != "" &&
		(j.clock.Order > r.Order || j.trigger != nil && j.trigger.Concurrency == Forbid && len(j.active) > 0)
}

// awaitLostTasks requests the state of a run's lost tasks and sets a deadline for the response. Until the deadline, the
// lost tasks are not replaced and do not make the run fail.
func (s *Scheduler) awaitLostTasks(r *run) {
	r.awaitUntil = s.now.Add(driver.RetryInterval)
	for number := range r.tasks.numbers(slotAnyLost) {
		t := r.tasks.newest(number)
		s.driver.TrackAndReconcile(s.now, t.ID, t.Agent)
	}
	s.markDirty(r)
}

// endTask records the outcome of an active task. A failure delays the item's next launch.
func (s *Scheduler) endTask(r *run, t *task, status, message string) {
	t.Status, t.Message, t.Completed = status, message, s.now
	if !t.Lost {
		s.untrackTask(t.ID)
	}
	r.job.recordOutcome(&t.Task)
	s.markTaskChanged(r, t)
	if status == Failed && !t.Lost {
		r.backOff(t.Number, s.now)
	}
}

// endedWithNode reports whether a task has ended because its node was drained, rebooted or removed.
func endedWithNode(status *mesos.TaskStatus) bool {
	return slices.Contains([]mesos.TaskStatus_Reason{
		mesos.TaskStatus_REASON_AGENT_DRAINING, mesos.TaskStatus_REASON_AGENT_RESTARTED,
		mesos.TaskStatus_REASON_AGENT_REMOVED, mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR,
	}, status.GetReason()) || status.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR
}

func failureMessage(status *mesos.TaskStatus) string {
	if status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING {
		return "killed because its node was drained"
	}
	return statusMessage(status)
}

func statusMessage(status *mesos.TaskStatus) string {
	return shorten.Text(cmp.Or(status.GetMessage(), status.GetState().String()), maxMessage)
}
