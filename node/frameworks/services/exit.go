package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// commandExited reports whether a task ended because its command did. It is false for a task that was killed, could not
// start, or was lost with its machine.
func commandExited(status *mesos.TaskStatus) bool {
	state, reason := status.GetState(), status.GetReason()
	return state == mesos.TaskState_TASK_FINISHED || state == mesos.TaskState_TASK_FAILED &&
		reason != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED && reason != mesos.TaskStatus_REASON_AGENT_RESTARTED
}

// policyApplies reports whether the restart policy decides if a task that has ended runs again.
func policyApplies(a *definition.App, i *Instance, status *mesos.TaskStatus) bool {
	rebooted := status.GetState() == mesos.TaskState_TASK_FAILED &&
		status.GetReason() == mesos.TaskStatus_REASON_AGENT_RESTARTED
	return commandExited(status) || (rebooted && a.RunsOnce() && !i.Started.IsZero())
}

// recordExit suspends an instance that has exited and must not be restarted. It reports whether it did.
func (u updater) recordExit(i *Instance, status *mesos.TaskStatus) bool {
	a, failed := u.definitionOf(i), status.GetState() != mesos.TaskState_TASK_FINISHED
	if a == nil || !policyApplies(a, i, status) || a.RestartsAfterExit(failed) && a.MaxRestarts == 0 ||
		i.Spare || i.Restart ||
		i.Dormant && i.State == status.GetState().String() || u.hasSuccessor(i) {
		return false
	}
	if failed && a.MaxRestarts > 0 && i.Phase() == instance.Active {
		i.FailedRuns += 1 + i.Restarts
	}
	if i.MayRestart(a, failed) {
		return false
	}
	i.State = status.GetState().String()
	i.Exit = &Exit{Task: i.Task, Agent: i.Agent, Host: i.Host, Config: i.Config, Failed: failed, KeepsFiles: i.Layer != ""}
	if failed {
		i.Exit.Message = status.GetMessage()
		u.recordFailure(i, i.State, status.GetMessage(), generation.UnavailableGroupVolume(status))
		u.recordTrialFailure(i)
		u.recordWaveFailure(i, status.GetMessage())
	}
	u.emit(statusUpdate(i, status))
	u.suspend(i)
	return true
}

// StartExited starts a service's exited instances again, without a new version. It reports whether there were any.
func (s *Scheduler) StartExited(now time.Time, id string) (found bool) {
	sv := s.services[id]
	if sv == nil || sv.App == nil {
		return false
	}
	for _, i := range sv.sortedInstances() {
		if sv.exited(i) {
			i.Exit, i.FailedRuns = &Exit{}, 0 // matches no configuration; with nil, the next task would inherit quota
			s.storeInstance(i)
			s.changed[id], found = true, true
		}
	}
	s.Tick(now)
	return found
}

// hasSuccessor reports whether a replacement for an instance has already been launched.
func (sv *Service) hasSuccessor(i *Instance) bool {
	return slices.ContainsFunc(sv.placed.AtIndex[i.Index], func(other *Instance) bool {
		return other.Config == i.Config && !other.Dormant && other.Staged.After(i.Staged)
	})
}

// exited reports whether the restart policy keeps an instance stopped. The instance may be nil.
func (sv *Service) exited(i *Instance) bool {
	if i == nil || i.Exit == nil || !i.Dormant || sv.Active == nil {
		return false
	}
	a := sv.definitionFor(i.Index)
	if sv.isCanary(i) {
		a = sv.App
	}
	return i.Exit.Config == a.VersionInfo.LastConfigChange && !i.MayRestart(a, i.Exit.Failed)
}

// completed reports whether an instance stays stopped after a success.
func (sv *Service) completed(i *Instance) bool { return sv.exited(i) && !i.Exit.Failed }

func (sv *Service) stableOrExited(i *Instance) bool { return sv.stable(i) || sv.exited(i) }

// exits returns the exits of the instances of the latest configuration, sorted by task ID.
func (sv *Service) exits() (list Exits) {
	for _, i := range sv.Instances {
		if sv.exited(i) && i.Exit.Config == sv.App.VersionInfo.LastConfigChange {
			list = append(list, i.Exit)
		}
	}
	slices.SortFunc(list, func(a, b *Exit) int { return cmp.Compare(a.Task, b.Task) })
	return list
}
