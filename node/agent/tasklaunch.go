package agent

import (
	"cmp"
	"slices"
	"time"
	"uuid"

	"muster/isolate/lib/crash"
	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/leader"
	"muster/node/agent/sandbox"
	"muster/node/agent/workload"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// runTasks launches the task of a LAUNCH or the tasks of a LAUNCH_GROUP. The event loop must not block, so runTasks
// returns when the first write is queued. The task then moves through its phases as each wait ends:
//
//	phase                waits for                     continues in
//	Checkpointing        the journal                   launchCheckpointed
//	WaitingForResources  other tasks, or a volume      admitWaiting
//	WaitingForExecutor   its pod or custom executor    the Runner's deliver
//	Starting             the job that start has begun  startDone
//	Running              the container's exit          exited
//
// A command task whose resources are free goes from Checkpointing directly to Starting. A custom executor's task has no
// container of its own, so it skips Starting, and the executor reports its exit.
//
// Invariants:
//   - A task never runs twice. Its container ID is on disk before the start, and the driver starts each ID only once.
//   - A group is admitted or rejected as a whole, and is checkpointed in one write.
//   - A rejected task gets a terminal status, but is never checkpointed or started.
func (a *Agent) runTasks(m *protocol.RunTask, proofs map[string][]byte) {
	crash.At(crash.LaunchReceived)

	// Remove the framework's completed tasks first, because a new task may reuse the ID of one. The journal must record
	// the acknowledgement of the old task's terminal update before it records the new launch.
	for _, t := range a.work.CompletedTasks(m.GetFramework().GetId().GetValue()) {
		a.removeTask(t)
	}

	// Add the tasks before admitting them, because a rejected task also needs its status delivered and acknowledged.
	tasks := a.addTasks(m, proofs)
	if len(tasks) == 0 {
		return
	}

	unitSize := 1
	if isTaskGroup(m) {
		unitSize = len(tasks)
	}
	for unit := range slices.Chunk(tasks, unitSize) {
		if rejected := a.checkAdmission(unit, m); rejected != nil {
			for _, t := range unit {
				a.rejectTask(t, rejected)
			}
			continue
		}
		a.checkpointLaunch(unit)
	}
}

func isTaskGroup(m *protocol.RunTask) bool { return m.GetExecutor() != nil }

// addTasks adds the tasks of a message to the workload, and returns them. It skips tasks that the agent already has.
func (a *Agent) addTasks(m *protocol.RunTask, proofs map[string][]byte) []*workload.Task {
	f := a.work.Framework(m.GetFramework())
	var group *string
	if isTaskGroup(m) {
		group = new(uuid.New().String())
	}

	var tasks []*workload.Task
	for _, info := range m.GetTasks() {
		key := checkpoint.Key{Framework: f.ID, Task: info.GetTaskId().GetValue()}
		if known := a.work.Tasks[key]; known != nil {
			a.log.Warn("ignoring launch of a task that already exists",
				"framework_id", f.ID, "task_id", key.Task, "state", known.State().String())
			continue
		}

		t := a.newTask(f, info, m.GetExecutor())
		t.Launch.Group = group
		t.Launch.SecretGrants = m.GetSecretGrants()[key.Task]
		t.Launch.Proof = proofs[claim.TaskName(key.Task)]
		t.Launch.CpuClasses = m.CpuClasses // only 0.7.0 reads it, after a rollback
		if launchesExecutor(t) {
			t.Executor.Launch.CpuClasses = m.CpuClasses
			t.Executor.Launch.SecretGrants = m.GetExecutorSecretGrants()
			t.Executor.Launch.Proof = proofs[claim.ExecutorName(t.Executor.ID)]
		}

		// A new executor is not in the workload yet, so newTask has built a separate one for each task of the group.
		if isTaskGroup(m) && len(tasks) > 0 {
			t.Executor = tasks[0].Executor
		}

		a.work.Add(t)
		tasks = append(tasks, t)
	}
	return tasks
}

// launchesExecutor reports whether a task needs an executor that the agent does not have yet.
func launchesExecutor(t *workload.Task) bool {
	e := t.Executor
	return !e.IsCommandTask() && t.Framework.Executors[e.ID] != e
}

// newTask builds a task that runs under the given executor. If executor is nil, the executor in the TaskInfo is used.
// If the TaskInfo has no executor either, the task is a command task.
func (a *Agent) newTask(f *workload.Framework, info *mesos.TaskInfo, executor *mesos.ExecutorInfo) *workload.Task {
	if executor == nil {
		executor = info.GetExecutor()
	}
	key := checkpoint.Key{Framework: f.ID, Task: info.GetTaskId().GetValue()}
	t := &workload.Task{Key: key, Framework: f, Executor: a.executorOf(f, info, executor), Claim: &inventory.Claim{}}
	t.Launch = &checkpoint.Launch{FrameworkId: &mesos.FrameworkID{Value: new(f.ID)}, Task: info}
	switch {
	case t.Executor.IsCommandTask():
		t.Launch.User = new(cmp.Or(info.GetCommand().GetUser(), f.Info.GetUser()))
	case t.Executor.AgentManaged():
		t.Launch.ExecutorId = executor.GetExecutorId()
		t.Launch.User = new(cmp.Or(info.GetCommand().GetUser(), t.Executor.Launch.GetUser()))
	default:
		t.Launch.ExecutorId, t.Launch.User = executor.GetExecutorId(), t.Executor.Launch.User
	}
	return t
}

// checkpointLaunch assigns containers and resources to admitted tasks of one executor, and writes their launch to the
// journal. The launch continues in launchCheckpointed.
func (a *Agent) checkpointLaunch(tasks []*workload.Task) {
	now := time.Now()
	e := tasks[0].Executor
	records := []*checkpoint.Record{{Record: &checkpoint.Record_Framework{Framework: tasks[0].Framework.Info}}}

	// Place the executor first, because its tasks derive their container IDs and sandboxes from it.
	if launchesExecutor(tasks[0]) {
		a.placeExecutor(e, now)
	}
	// Include the executor's launch record with every task until that record is known to be on disk, because an earlier
	// write may still fail.
	if !e.IsCommandTask() && e.State == workload.ExecutorNew {
		records = append(records, &checkpoint.Record{Record: &checkpoint.Record_ExecutorLaunch{ExecutorLaunch: e.Launch}})
	}

	for _, t := range tasks {
		a.placeTask(t, now)
		a.claimOrWait(t) // before the write, so that launches that arrive during it cannot take the same resources
		a.counts.Launches.Add(1)
		records = append(records, &checkpoint.Record{Record: &checkpoint.Record_Launch{Launch: t.Launch}})

		// TASK_STARTING shares the launch's write. A custom executor sends its own updates.
		if e.AgentManaged() {
			s := a.work.Status(t, mesos.TaskState_TASK_STARTING, mesos.TaskStatus_SOURCE_EXECUTOR)
			t.Updates = append(t.Updates, &workload.Update{Status: s})
			records = append(records, workload.UpdateRecord(t, s))
		}
		a.published.PutTask(t.Key, a.work.View(t))
	}

	// A failed write is not retried. The tasks are dropped, so that the framework can launch them elsewhere.
	a.journal.TryAppend(func(err error) {
		a.loop.Post(func() {
			for _, t := range tasks {
				a.launchCheckpointed(t, err)
			}
		})
	}, records...)
}

// launchCheckpointed continues a task's launch after the journal write. If the write failed, it rejects the task.
func (a *Agent) launchCheckpointed(t *workload.Task, err error) {
	if t.Phase == workload.Terminated { // the task terminated with its executor in the meantime
		if t.Executor.AgentManaged() { // the task's updates must still begin with STARTING
			a.updatePersisted(t, t.Updates[0])
		}
		return
	}

	if err != nil {
		// Discard TASK_STARTING, which may have been sent while the disk was hanging.
		t.Delivery.Stop()
		t.Delivery = leader.Delivery{}
		t.Updates = nil
		t.Acked = 0

		a.removeWaiting(t)
		a.rejectTask(t, dropTask(t.Framework, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			"the agent cannot checkpoint the task: %v", err))
		return
	}

	crash.At(crash.LaunchWritten)
	t.Executor.Advance(workload.ExecutorPersisted)
	if len(t.Updates) > 0 {
		a.updatePersisted(t, t.Updates[0]) // sends TASK_STARTING
	}
	a.startOrWait(t)
}

// startOrWait passes a checkpointed task to its executor's Runner, unless the task has been killed or must wait for
// resources. The Runner of a command task calls start.
func (a *Agent) startOrWait(t *workload.Task) {
	if t.Kill != nil {
		a.neverStarted(t)
		return
	}
	if t.Claim.Acquired() {
		t.Executor.Runner.Run(t)
		return
	}

	t.SetPhase(workload.WaitingForResources)
	failed := a.failIfImpossible(t)
	if !failed {
		a.log.Info("task is waiting for its volumes, or for other tasks to release its resources",
			"framework_id", t.Key.Framework, "task_id", t.Key.Task)
	}
}

// placeExecutor assigns a new executor its container ID, sandbox and token, and adds it to the agent.
func (a *Agent) placeExecutor(e *workload.Executor, now time.Time) {
	e.Launch.ContainerId = new(uuid.New().String())
	e.Launch.Directory = new(a.sandboxDir(e, e.Launch.GetContainerId()))
	e.Launch.TimeNanoseconds = new(now.UnixNano())
	e.Launch.Token = new(a.newToken(e))
	a.addExecutor(e)
	a.published.PutExecutor(e.Key(), e.View())
}

// placeTask assigns a task its container ID and sandbox. A command task gets a top-level container.
func (a *Agent) placeTask(t *workload.Task, now time.Time) {
	t.Launch.TimeNanoseconds = new(now.UnixNano())
	e, id := t.Executor, uuid.New().String()
	switch {
	case e.IsCommandTask():
		t.Launch.ContainerId, t.Launch.Directory = &id, new(a.sandboxDir(e, id))
	case e.AgentManaged(): // a pod's task is nested in the executor's container
		t.Launch.ContainerId = new(e.Launch.GetContainerId() + "." + id)
		t.Launch.Directory = new(sandbox.NestedPath(e.Launch.GetDirectory(), id))
	default:
		t.Launch.ContainerId, t.Launch.Directory = e.Launch.ContainerId, e.Launch.Directory
	}
}
