package oversubscribe

import (
	"slices"
	"time"

	"muster/node/agent/state"
	"muster/telemetry"
)

// taskList holds what sampling needs to know about the agent's tasks. It is rebuilt only when they change.
type taskList struct {
	revision uint64 // of the agent's state
	total    Amounts
	hasBatch bool
	measured []sampledTask   // the containers that have not terminated, including the tasks of pods
	ids      map[string]bool // of the containers in measured
}

// sampledTask is a container whose usage is sampled.
type sampledTask struct {
	id                      string
	running                 bool
	nonRevocable, revocable Amounts
	allocation              telemetry.Reading // has no usage
	last                    reading           // zero unless the previous sample had a reading
}

// reading is one sample of a container's cumulative CPU time.
type reading struct {
	at  time.Time
	cpu time.Duration
}

// update makes the list match the agent's state.
func (l *taskList) update(agent *state.Agent) {
	if agent.Revision == l.revision {
		return
	}
	l.revision = agent.Revision
	l.total, _ = split(agent.Agent.GetResources())
	l.hasBatch = slices.ContainsFunc(agent.Tasks, isActiveBatch) ||
		slices.ContainsFunc(agent.Executors, func(e *state.Executor) bool { return e.Batch && !e.Exited })

	readings := make(map[string]reading, len(l.measured))
	for _, t := range l.measured {
		readings[t.id] = t.last
	}
	containers := agent.SplitTaskCgroups().MeasuredContainers()
	l.measured = make([]sampledTask, 0, len(containers))
	l.ids = make(map[string]bool, len(containers))
	for _, t := range containers {
		if t.ContainerID != "" && !t.Task.GetState().Terminal() {
			l.measured = append(l.measured, newSampledTask(t, readings[t.ContainerID]))
			l.ids[t.ContainerID] = true
		}
	}
}

func newSampledTask(t *state.Task, last reading) sampledTask {
	nonRevocable, revocable := split(t.Task.GetResources())
	return sampledTask{
		id: t.ContainerID, running: t.Running, nonRevocable: nonRevocable, revocable: revocable, last: last,
		allocation: telemetry.Reading{
			Framework: t.Framework.GetId().GetValue(), Task: t.Task.GetTaskId().GetValue(),
			Revocable: t.Revocable, Nested: t.Nested(),
			CPUsLimit: nonRevocable.CPUs + revocable.CPUs, MemLimit: nonRevocable.Mem + revocable.Mem,
		},
	}
}
