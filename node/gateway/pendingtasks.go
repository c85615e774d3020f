package gateway

import (
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// Every accepted task must get a status update, even if the leader fails before the agent receives the task. The
// gateway that forwarded the ACCEPT call therefore tracks the task until it sees a status update.
//
// If the framework's stream is on another node or has been closed, this gateway may never see the update. Such tasks
// are tracked only for a limited time, long enough to detect a leader that had already failed.
const (
	pendingFor = 20 * time.Second // the time to detect a dead leader, plus a margin
	pendingMax = 100_000
)

type taskKey struct{ framework, task string }

type pendingTask struct {
	task  *protocol.Pending_Task
	since time.Time
	call  uint64 // ID of the ACCEPT call
	from  string // the call's stream ID

	authorization string
}

// launches calls do for each task that call would launch.
func launches(call *scheduler.Call, do func(key taskKey, t *mesos.TaskInfo)) {
	framework := call.GetFrameworkId().GetValue()
	for _, op := range call.GetAccept().GetOperations() {
		for _, t := range op.Launched() {
			do(taskKey{framework, t.GetTaskId().GetValue()}, t)
		}
	}
}

// trackTasks starts tracking the tasks that a call launches.
func (g *Gateway) trackTasks(id uint64, c *inflight) {
	now := time.Now()
	missed := 0
	launches(c.call, func(key taskKey, t *mesos.TaskInfo) {
		if _, twice := g.pending[key]; twice {
			return // keep the existing entry from an earlier launch with the same task ID
		}
		if len(g.pending) >= pendingMax && now.Sub(g.expired) >= time.Second {
			g.expire(now)
		}
		if len(g.pending) >= pendingMax {
			missed++
			return
		}
		g.pending[key] = pendingTask{since: now, call: id, from: c.session, task: &protocol.Pending_Task{
			TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), ExecutorId: t.GetExecutor().GetExecutorId(),
		}, authorization: c.authorization}
	})
	if missed > 0 {
		g.log.Warn("cannot track accepted tasks: too many are still waiting for a status update", "framework_id", c.call.GetFrameworkId().GetValue(), "tasks", missed)
	}
}

// untrackTasks stops tracking the tasks of a rejected call. Entries that belong to other calls are kept, even if they
// have the same task ID.
func (g *Gateway) untrackTasks(id uint64, call *scheduler.Call) {
	launches(call, func(key taskKey, _ *mesos.TaskInfo) {
		if g.pending[key].call == id {
			delete(g.pending, key)
		}
	})
}

// confirmTask stops tracking a task because its framework has been sent a status.
func (g *Gateway) confirmTask(framework, task string) { delete(g.pending, taskKey{framework, task}) }

// expire removes pending tasks that have timed out. A task can time out only if its framework's stream is closed or is
// on another node. expire scans all entries.
func (g *Gateway) expire(now time.Time) {
	g.expired = now
	for key, p := range g.pending {
		if g.sessions[p.from] == nil && now.Sub(p.since) > pendingFor {
			delete(g.pending, key)
		}
	}
}

// pendingByFramework returns the pending tasks to report to a new leader, grouped by framework and credentials.
func (g *Gateway) pendingByFramework() []*protocol.GatewayToMaster {
	type group struct{ framework, authorization string }
	byFramework := map[group]*protocol.Pending{}
	var all []*protocol.GatewayToMaster
	for key, p := range g.pending {
		in := group{key.framework, p.authorization}
		f := byFramework[in]
		if f == nil {
			f = &protocol.Pending{FrameworkId: &mesos.FrameworkID{Value: new(key.framework)}}
			byFramework[in] = f
			all = append(all, &protocol.GatewayToMaster{
				Message: &protocol.GatewayToMaster_Pending{Pending: f}, Authorization: optional(p.authorization),
			})
		}
		f.Tasks = append(f.Tasks, p.task)
	}
	return all
}
