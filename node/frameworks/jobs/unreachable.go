package jobs

import (
	"slices"

	"muster/offers/mesos"
)

// A task on an unreachable node may still be running. If its job forbids concurrent runs, the task is not lost. It stays
// active until its node reports it or is declared gone, so neither a replacement nor a scheduled run starts next to it.

const unreachableMessage = "its node is unreachable"

// unreachable reports whether an active task waits for its node. No other active task has a message.
func (t *Task) unreachable() bool { return t.active() && t.Message != "" }

// forbidsOverlap also counts a disabled schedule, which may be enabled before the node returns. j may be nil.
func (j *job) forbidsOverlap() bool {
	return j != nil && slices.ContainsFunc(j.schedules, func(s Schedule) bool { return s.Concurrency == Forbid })
}

// awaitNode keeps an unreachable task active. It polls the task, because no agent reports a launch that it never got.
func (s *Scheduler) awaitNode(r *run, t *task) {
	s.driver.Track(t.ID, t.Agent)
	if !t.unreachable() {
		t.Message = unreachableMessage
		s.markTaskChanged(r, t)
	}
}

// recordReturn ends the wait for a task's node if a status shows that the task is still running there.
func (s *Scheduler) recordReturn(r *run, t *task, state mesos.TaskState) {
	if t.unreachable() && !state.Terminal() && !isLost(state) {
		t.Message = ""
		s.markTaskChanged(r, t)
	}
}

// unreachableHost returns the name of a node that the run waits for, or "".
func (r *run) unreachableHost() (host string) {
	for t := range r.tasks.unreachable {
		if host == "" || t.Host < host {
			host = t.Host
		}
	}
	return host
}

// awaitsOnlyNodes reports whether all active tasks of a run are unreachable. The time limit then waits too: it could
// stop none of them, and they may have succeeded in time.
func (r *run) awaitsOnlyNodes() bool {
	return r.hasActiveTasks() && len(r.tasks.unreachable) == len(r.tasks.active)
}
