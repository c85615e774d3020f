package agent

import (
	"time"

	"muster/node/agent/ordering"
	"muster/node/agent/workload"
)

const dependencyPoll = 200 * time.Millisecond

func orderedTask(t *workload.Task) ordering.Task {
	return ordering.Task{Framework: t.Framework.Info, Info: t.Info()}
}

// beginStartup notes which of the recovered tasks depend on each other. It must run before any of them starts.
func (a *Agent) beginStartup() {
	var tasks []ordering.Task
	for _, t := range a.work.SortedTasks() {
		if t.Phase != workload.Terminated {
			tasks = append(tasks, orderedTask(t))
		}
	}
	if a.startup = ordering.NewStartup(tasks); !a.startup.Done() {
		a.loop.After(dependencyPoll, a.observeStartup)
	}
}

func (a *Agent) observeStartup() {
	var tasks []ordering.Progress
	for _, t := range a.work.Tasks {
		if t.Phase != workload.Terminated {
			settled := t.Phase == workload.Running && t.Hooks == nil &&
				(t.Checks.Passing(t.Info()) || t.Checks.Unhealthy())
			tasks = append(tasks, ordering.Progress{Task: orderedTask(t), Settled: settled})
		}
	}
	for _, service := range a.startup.Observe(time.Now(), tasks) {
		a.log.Warn("service is not ready on this node; starting its dependents anyway", "service", service)
	}
	if !a.startup.Done() {
		a.loop.After(dependencyPoll, a.observeStartup)
	}
}

// awaitDependencies starts t as soon as the startup no longer holds it back.
func (a *Agent) awaitDependencies(t *workload.Task) {
	t.Cancel = func(error) {} // the next poll sees the kill
	a.loop.After(dependencyPoll, func() {
		switch {
		case t.Phase != workload.Starting:
		case t.Kill != nil:
			a.neverStarted(t)
		case a.startup.Awaited(orderedTask(t)) != "":
			a.awaitDependencies(t)
		default:
			a.start(t)
		}
	})
}
