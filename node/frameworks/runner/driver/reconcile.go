package driver

import (
	"maps"
	"slices"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

const (
	fullReconcileInterval = 10 * time.Minute // interval for reconciling all tracked tasks
	pollInterval          = 10 * time.Second // interval for reconciling unconfirmed tasks
)

// taskSet holds the tasks whose state the scheduler needs to know.
type taskSet struct {
	agents      map[string]string // agent ID by task ID
	byAgent     idSets            // the inverse of agents
	unconfirmed map[string]bool   // tasks without a status update since Track
	nextFull    time.Time         // time of the next full reconciliation; zero right after subscribing
	nextPoll    time.Time         // time of the next poll; zero if none is scheduled

	// mayHaveStrays is set if untracked tasks may be running, because a KILL call was lost on this leader or on the
	// previous leader. The next full reconciliation then requests the state of all tasks, so that the scheduler can
	// kill the untracked tasks.
	mayHaveStrays bool
}

// Track adds a task to the set of tasks that are reconciled. The task's state is polled frequently until its next
// status update arrives, and occasionally after that. Polling detects a launch that was lost and a task that terminated
// without an update. To keep polling a task frequently, call Track after each update.
func (d *Driver) Track(task, agent string) {
	if earlier := d.tasks.agents[task]; earlier != agent {
		d.tasks.byAgent.remove(earlier, task)
	}
	d.tasks.byAgent.add(agent, task)
	d.tasks.agents[task], d.tasks.unconfirmed[task] = agent, true
}

// TrackAndReconcile is like Track, but also makes the next Tick request the task's state.
func (d *Driver) TrackAndReconcile(now time.Time, task, agent string) {
	d.Track(task, agent)
	d.tasks.nextPoll = now
}

// Untrack stops reconciling a task.
func (d *Driver) Untrack(task string) {
	d.tasks.byAgent.remove(d.tasks.agents[task], task)
	delete(d.tasks.agents, task)
	delete(d.tasks.unconfirmed, task)
}

// Unconfirmed reports whether a tracked task has had no status update since Track.
func (d *Driver) Unconfirmed(task string) bool { return d.tasks.unconfirmed[task] }

// handleAgentFailure immediately reconciles the tasks on a failed agent. The leader sends no updates for some of these
// tasks: tasks that have already terminated, and tasks whose agent never registered with this leader.
func (t *taskSet) handleAgentFailure(now time.Time, agent string) {
	for task := range t.byAgent[agent] {
		t.unconfirmed[task], t.nextPoll = true, now
	}
}

func (t *taskSet) deadline() time.Time {
	if len(t.agents) == 0 && !t.mayHaveStrays {
		return time.Time{}
	}
	return Earliest(t.nextFull, t.nextPoll)
}

func (d *Driver) reconcileTasks(now time.Time) {
	t := &d.tasks
	var ids []string
	switch {
	case due(now, t.nextFull, fullReconcileInterval):
		ids = slices.Sorted(maps.Keys(t.agents))
		if t.mayHaveStrays && !t.nextFull.IsZero() {
			d.Call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		}
		// Right after a new subscription, some agents have not registered yet. The next full reconciliation must
		// therefore search for untracked tasks again.
		t.mayHaveStrays = t.nextFull.IsZero()
		t.nextFull, t.nextPoll = now.Add(fullReconcileInterval), time.Time{}
	case !t.nextPoll.IsZero() && due(now, t.nextPoll, pollInterval):
		ids = slices.Sorted(maps.Keys(t.unconfirmed))
		t.nextPoll = time.Time{}
	}
	if len(t.unconfirmed) == 0 {
		t.nextPoll = time.Time{}
	} else if t.nextPoll.IsZero() {
		t.nextPoll = now.Add(pollInterval)
	}
	if len(ids) == 0 {
		return // an empty list would request the state of all tasks
	}
	call := &scheduler.Call_Reconcile{}
	for _, id := range ids {
		agent := t.agents[id]
		call.Tasks = append(call.Tasks, &scheduler.Call_Reconcile_Task{
			TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent},
		})
	}
	d.Call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: call})
}
