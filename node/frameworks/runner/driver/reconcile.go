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

	// A long list of tasks is reconciled in parts, so that other status updates need not wait for all responses.
	maxReconciled, partInterval = 5000, 250 * time.Millisecond

	// maxPolledLaunches limits the new tasks in one poll. In a large rollout, most of them have not been sent yet.
	maxPolledLaunches = 500
)

// taskSet holds the tasks whose state the scheduler needs to know.
type taskSet struct {
	agents      map[string]string // agent ID by task ID
	byAgent     idSets            // the inverse of agents
	unconfirmed map[string]bool   // tasks without a status update since Track
	launching   map[string]bool   // the unconfirmed tasks that this driver has just launched
	launches    []string          // those tasks in the order in which they are polled, and earlier ones
	queued      []string          // tasks that the next parts of a reconciliation will name
	nextPart    time.Time         // zero unless tasks are queued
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
	delete(d.tasks.launching, task)
	d.tasks.nextPoll = now
}

// Untrack stops reconciling a task.
func (d *Driver) Untrack(task string) {
	d.tasks.byAgent.remove(d.tasks.agents[task], task)
	delete(d.tasks.agents, task)
	d.tasks.confirm(task)
}

func (t *taskSet) confirm(task string) {
	delete(t.unconfirmed, task)
	delete(t.launching, task)
}

// recordLaunches notes the tracked tasks that a call launches.
func (t *taskSet) recordLaunches(c *scheduler.Call) {
	for _, op := range c.GetAccept().GetOperations() {
		for _, task := range op.Launched() {
			if id := task.GetTaskId().GetValue(); t.unconfirmed[id] {
				t.launching[id] = true
				t.launches = append(t.launches, id)
			}
		}
	}
}

// Unconfirmed reports whether a tracked task has had no status update since Track.
func (d *Driver) Unconfirmed(task string) bool { return d.tasks.unconfirmed[task] }

// PendingLaunches returns the number of launched tasks that have had no status update yet.
func (d *Driver) PendingLaunches() int { return len(d.tasks.launching) }

// handleAgentFailure immediately reconciles the tasks on a failed agent. The leader sends no updates for some of these
// tasks: tasks that have already terminated, and tasks whose agent never registered with this leader.
func (t *taskSet) handleAgentFailure(now time.Time, agent string) {
	for task := range t.byAgent[agent] {
		t.unconfirmed[task], t.nextPoll = true, now
		delete(t.launching, task)
	}
}

func (t *taskSet) deadline() time.Time {
	if len(t.agents) == 0 && !t.mayHaveStrays {
		return time.Time{}
	}
	return Earliest(t.nextFull, t.nextPoll, t.nextPart)
}

func (d *Driver) reconcileTasks(now time.Time) {
	t := &d.tasks
	switch {
	case due(now, t.nextFull, fullReconcileInterval):
		t.queued = slices.Sorted(maps.Keys(t.agents))
		t.nextPart = now
		if t.mayHaveStrays && !t.nextFull.IsZero() {
			d.Call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
		}
		// Right after a new subscription, some agents have not registered yet. The next full reconciliation must
		// therefore search for untracked tasks again.
		t.mayHaveStrays = t.nextFull.IsZero()
		t.nextFull, t.nextPoll = now.Add(fullReconcileInterval), time.Time{}
	case !t.nextPoll.IsZero() && due(now, t.nextPoll, pollInterval):
		t.queuePoll()
		t.nextPart = now
		t.nextPoll = time.Time{}
	}
	if len(t.launching) == 0 {
		t.launches = nil
	}
	if len(t.unconfirmed) == 0 {
		t.nextPoll = time.Time{}
	} else if t.nextPoll.IsZero() {
		t.nextPoll = now.Add(pollInterval)
	}
	if !t.nextPart.IsZero() && due(now, t.nextPart, partInterval) {
		d.reconcilePart(now)
	}
}

// queuePoll adds the unconfirmed tasks to the queue. They come first, because the scheduler may be waiting for them.
func (t *taskSet) queuePoll() {
	polled := map[string]bool{}
	for len(t.launches) > 0 && len(polled) < maxPolledLaunches {
		if t.launching[t.launches[0]] {
			polled[t.launches[0]] = true
		}
		t.launches = t.launches[1:]
	}
	t.launches = append(t.launches, slices.Sorted(maps.Keys(polled))...)

	for id := range t.unconfirmed {
		if !t.launching[id] {
			polled[id] = true
		}
	}
	rest := slices.DeleteFunc(t.queued, func(id string) bool { return polled[id] })
	t.queued = append(slices.Sorted(maps.Keys(polled)), rest...)
}

// reconcilePart requests the states of the first queued tasks.
func (d *Driver) reconcilePart(now time.Time) {
	t := &d.tasks
	call := &scheduler.Call_Reconcile{}
	for len(t.queued) > 0 && len(call.Tasks) < maxReconciled {
		id := t.queued[0]
		t.queued = t.queued[1:]
		if agent, tracked := t.agents[id]; tracked {
			call.Tasks = append(call.Tasks, &scheduler.Call_Reconcile_Task{
				TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent},
			})
		}
	}
	if len(call.Tasks) > 0 { // an empty list would request the state of all tasks
		d.Call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: call})
	}

	t.nextPart = now.Add(partInterval)
	if len(t.queued) == 0 {
		t.queued = nil
		t.nextPart = time.Time{}
	}
}
