package agent

import (
	"cmp"
	"math"
	"time"

	"muster/node/agent/verdict"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// ownGrace is the limit that leaves an evicted task its whole grace period.
const ownGrace time.Duration = math.MaxInt64

// Evict stops the revocable task or executor in the given container to reclaim its resources. It gets SIGTERM and its
// own grace period. containerID may also be the CgroupID of a task.
func (a *Agent) Evict(containerID, why string) {
	a.loop.Post(func() {
		for _, e := range a.work.Executors() {
			if e.Launch.GetContainerId() == containerID {
				e.Control.Preempt(why, ownGrace)
				return
			}
		}
		for _, t := range a.work.Tasks {
			if t.Cgroup() != "" && t.CgroupID() == containerID ||
				t.Launch.GetContainerId() == containerID && !t.Claim.Revocable.Empty() {
				a.evict(t, why, ownGrace)
				return
			}
		}
	})
}

// EndGracePeriods kills the tasks and executors that are stopping and still hold revocable memory.
func (a *Agent) EndGracePeriods() {
	const why = "the node is running out of memory"
	a.loop.Post(func() {
		for _, e := range a.work.Executors() {
			if e.Stop != nil && e.Allocation.Resources.Revocable().Scalar("mem") > 0 {
				e.Control.Preempt(why, 0)
			}
		}
		for _, t := range a.work.SortedTasks() {
			mem := t.Claim.Revocable.Scalar("mem") + t.Executor.Claim.Revocable.Scalar("mem")
			if mem > 0 && t.Kill != nil && t.Kill.Grace > 0 {
				a.evict(t, why, 0)
			}
		}
	})
}

// evict stops a task within its own grace period, or within limit if that is shorter. A task that has already been
// evicted keeps its grace period, unless that exceeds limit.
func (a *Agent) evict(t *workload.Task, why string, limit time.Duration) {
	if t.Evicted() && t.Kill.Grace <= limit {
		return
	}
	grace := min(a.gracePeriod(t, nil), limit)
	policy := &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(grace))}}
	a.kill(t, workload.Kill{Grace: grace, Policy: policy, Preempted: why})
}

// Preempt evicts all tasks of the pod. The executor exits when the last task has terminated.
func (p *pod) Preempt(why string, limit time.Duration) {
	for _, t := range p.e.SortedTasks() {
		p.a.evict(t, why, limit)
	}
}

// Preempt shuts the executor down. Like a repeated kill, it can only bring the deadline forward.
func (c *customExecutor) Preempt(why string, limit time.Duration) {
	grace, v := min(c.a.work.ShutdownGracePeriod(c.e), limit), new(verdict.Preempted(c.e.Framework.Info, why))
	if stop := c.e.Stop; stop != nil {
		if time.Until(stop.Deadline) <= grace {
			return
		}
		v = cmp.Or(stop.Verdict, v)
	}
	c.stop(grace, v)
}

// markPreempted rewrites an executor's report that an evicted task was killed or has failed, because the executor does
// not know the cause.
func markPreempted(t *workload.Task, s *mesos.TaskStatus) {
	var v verdict.Verdict
	switch stop := t.Executor.Stop; {
	case s.GetState() != mesos.TaskState_TASK_KILLED && s.GetState() != mesos.TaskState_TASK_FAILED:
		return
	case preemptedFromExecutor(t):
		v = verdict.Preempted(t.Framework.Info, t.Kill.Preempted)
	case stop != nil && stop.Verdict != nil && stop.Verdict.Reason != nil &&
		*stop.Verdict.Reason == mesos.TaskStatus_REASON_CONTAINER_PREEMPTED:
		v = *stop.Verdict
	default:
		return
	}
	s.State, s.Source, s.Reason, s.Message = &v.State, &v.Source, v.Reason, &v.Message
}
