package instance

import (
	"slices"
	"time"

	"muster/offers/mesos"
)

// Phase is the stage of an instance's task. It is stored as the fields Dormant and Killed.
type Phase int

// The phases in their usual order. A new task gets a new record.
const (
	Active   Phase = iota // the task should run, though it may be starting or unreachable
	Stopping              // KILL has been sent, and the task may still run
	Dormant               // there is no task, but the index and the volumes are kept
)

// Phase returns the stage of the instance's task.
func (i *Instance) Phase() Phase {
	switch {
	case i.Dormant:
		return Dormant
	case !i.Killed.IsZero():
		return Stopping
	}
	return Active
}

// Stop enters Stopping, or restarts its timeout.
func (i *Instance) Stop(now time.Time) { i.Killed = now }

// Suspend enters Dormant, because the task has ended or its end cannot be confirmed.
func (i *Instance) Suspend() {
	i.AgentMissing = i.State == mesos.TaskState_TASK_UNREACHABLE.String() || i.State == mesos.TaskState_TASK_UNKNOWN.String()
	i.KillPending = i.AgentMissing && i.Phase() == Stopping
	i.Failing = i.Failing && i.AgentMissing // the unhealthy task may come back with its agent
	i.Dormant, i.Restart, i.Killed, i.Unreachable, i.Healthy = true, false, time.Time{}, time.Time{}, nil
}

// Resume returns from Dormant to Active, because the task has turned out to be alive.
func (i *Instance) Resume() {
	i.Dormant = false
	i.AgentMissing = false
	i.Members = slices.Clone(i.Members)
	i.State = mesos.TaskState_TASK_STAGING.String()
	for n := range i.Members {
		i.Members[n].State = i.State
	}
}

// Retire takes the instance out of its slot, in any phase.
func (i *Instance) Retire() { i.Spare, i.Exit = true, nil }

// Running reports whether the task's last status was TASK_RUNNING.
func (i *Instance) Running() bool { return i.State == "TASK_RUNNING" }

// Vacant reports whether the instance is only a placeholder that reserves its index. It has neither a task nor volumes.
func (i *Instance) Vacant() bool { return i.Dormant && !i.Resident() }

// Retiring reports whether the instance belongs to no slot, but its task has not terminated yet.
func (i *Instance) Retiring() bool { return i.Spare && !i.Dormant }

// CutOff reports whether an instance's agent is unreachable.
func (i *Instance) CutOff() bool { return !i.Unreachable.IsZero() || i.Dormant && i.AgentMissing }

// BlocksSlot reports whether an instance's task must terminate before a new task with the same instance index may
// start.
func (i *Instance) BlocksSlot() bool { return !i.Dormant && (i.Resident() || i.Restart) }
