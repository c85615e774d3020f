package agent

import (
	"math"
	"time"

	"muster/node/agent/taskcgroup"
	"muster/node/agent/verdict"
	"muster/node/agent/workload"
)

const (
	// taskCgroupInterval is the time between checks of the cgroups that tasks name.
	taskCgroupInterval = time.Second
	// executorKillTime is how long after the grace period an executor may take to report that it has killed a task.
	executorKillTime = time.Second
)

// LimitTaskCgroup throttles the task with the given state.Task.CgroupID. +Inf restores the task's own limit.
func (a *Agent) LimitTaskCgroup(id string, cpus float64) error {
	return a.taskCgroups.LimitCPU(id, cpus)
}

// watchTaskCgroups starts polling if t names a cgroup. Polling stops when no such task is left.
func (a *Agent) watchTaskCgroups(t *workload.Task) {
	if !a.watchingTaskCgroups && t.Cgroup() != "" {
		a.watchingTaskCgroups = true
		a.syncTaskCgroups(false)
	}
}

// syncTaskCgroups passes the current tasks to the tracker. wasEmpty means that the previous call found none.
func (a *Agent) syncTaskCgroups(wasEmpty bool) {
	var tasks []taskcgroup.Task
	for _, t := range a.work.SortedTasks() {
		if t.Phase == workload.Running && t.Cgroup() != "" && t.Executor.Running() {
			tasks = append(tasks, cgroupTaskOf(t))
		}
	}
	if wasEmpty && len(tasks) == 0 {
		a.watchingTaskCgroups = false
		return
	}
	a.loop.Spawn(func() {
		a.taskCgroups.Sync(tasks)
		a.loop.Post(func() { a.loop.After(taskCgroupInterval, func() { a.syncTaskCgroups(len(tasks) == 0) }) })
	})
}

func cgroupTaskOf(t *workload.Task) taskcgroup.Task {
	limit := math.Inf(1)
	if l, ok := t.Info().GetLimits()["cpus"]; ok {
		limit = l.GetValue()
	}
	return taskcgroup.Task{
		ID: t.CgroupID(), Path: t.Cgroup(), CPULimit: limit,
		Executor: string(t.Executor.ContainerID()), ExecutorCgroups: t.Executor.Container.Cgroups,
		Revocable: !t.Claim.Revocable.Empty(), RevocableCPUs: t.Claim.Revocable.Scalar("cpus") > 0,
	}
}

func preemptedFromExecutor(t *workload.Task) bool { return t.Evicted() && t.Cgroup() != "" }

// enforcePreemption kills the cgroup of a preempted task, unless the executor terminates the task in time. After
// repeated calls, the earliest deadline applies.
func (a *Agent) enforcePreemption(t *workload.Task) {
	if !preemptedFromExecutor(t) || !t.Executor.Running() {
		return
	}
	a.loop.After(time.Until(t.Kill.At.Add(t.Kill.Grace).Add(executorKillTime)), func() {
		if t.Phase != workload.Running {
			return
		}
		task := cgroupTaskOf(t)
		a.supervisor.Control(t.Framework.ID, func() {
			if err := task.Kill(); err != nil {
				a.log.Warn("failed to kill a preempted task", "task_id", t.Key.Task, "err", err)
			}
			a.loop.Post(func() { a.finishTask(t, verdict.Preempted(t.Framework.Info, t.Kill.Preempted)) })
		})
	})
}
