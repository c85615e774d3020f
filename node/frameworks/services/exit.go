package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// Exit records that an instance's command has exited, and that the restart policy leaves it stopped. The instance stays
// dormant in its slot until StartExited, or until the service is updated, restarted or scaled down. An Exit is immutable.
type Exit struct {
	Task    string `json:"taskId"`
	Agent   string `json:"agentId"`
	Host    string `json:"host"`
	Config  string `json:"config"` // the LastConfigChange of the definition that the task ran
	Failed  bool   `json:"failed,omitempty"`
	Message string `json:"message,omitempty"`

	KeepsFiles bool `json:"keepsFiles,omitempty"` // the task had a persistent writable layer

	// Code is set only in API responses. See app.ExitCode.
	Code int `json:"exitCode,omitempty" since:"0"`
}

// Exits lists the exited instances of a service.
type Exits []*Exit

// Failure returns the first exit that was a failure, or nil.
func (list Exits) Failure() *Exit {
	if at := slices.IndexFunc(list, func(e *Exit) bool { return e.Failed }); at >= 0 {
		return list[at]
	}
	return nil
}

// String describes the exits for users.
func (list Exits) String() string {
	if e := list.Failure(); e != nil {
		return fmt.Sprintf("%d exited; failed on %s: %s", len(list), e.Host, e.Message)
	}
	return fmt.Sprintf("%d exited with status 0", len(list))
}

// commandExited reports whether a task ended because its command did. A restart policy does not apply to a task that
// was killed, could not start, or was lost with its machine.
func commandExited(status *mesos.TaskStatus) bool {
	state, reason := status.GetState(), status.GetReason()
	return state == mesos.TaskState_TASK_FINISHED || state == mesos.TaskState_TASK_FAILED &&
		reason != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED && reason != mesos.TaskStatus_REASON_AGENT_RESTARTED
}

// recordExit suspends an instance that has exited and must not be restarted. It reports whether it did.
func (s *Scheduler) recordExit(now time.Time, sv *Service, i *Instance, status *mesos.TaskStatus) bool {
	a, failed := sv.definitionOf(i), status.GetState() != mesos.TaskState_TASK_FINISHED
	if !commandExited(status) || a == nil || a.RestartsAfterExit(failed) && a.MaxRestarts == 0 ||
		i.Spare || i.Wipe || i.Restart ||
		i.Dormant && i.State == status.GetState().String() || sv.hasSuccessor(i) {
		return false
	}
	if failed && a.MaxRestarts > 0 && i.Killed.IsZero() && !i.Dormant {
		i.FailedRuns += 1 + i.Restarts
	}
	if i.mayRestart(a, failed) {
		return false
	}
	i.State = status.GetState().String()
	i.Exit = &Exit{Task: i.Task, Agent: i.Agent, Host: i.Host, Config: i.Config, Failed: failed, KeepsFiles: i.Layer != ""}
	if failed {
		i.Exit.Message = status.GetMessage()
		s.recordFailure(now, sv, i, i.State, status.GetMessage())
		s.recordWaveFailure(sv, i, status.GetMessage())
	}
	s.emit(statusUpdate(i, status))
	s.suspend(sv, i)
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

// mayRestart reports whether a definition lets an instance restart after its command has exited.
func (i *Instance) mayRestart(a *app.App, failed bool) bool {
	return a.RestartsAfterExit(failed) && (a.MaxRestarts == 0 || i.FailedRuns <= a.MaxRestarts)
}

// hasSuccessor reports whether a replacement for an instance has already been launched.
func (sv *Service) hasSuccessor(i *Instance) bool {
	return slices.ContainsFunc(sv.placed.atIndex[i.Index], func(other *Instance) bool {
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
	return i.Exit.Config == a.VersionInfo.LastConfigChange && !i.mayRestart(a, i.Exit.Failed)
}

// completed reports whether an instance stays stopped after a success.
func (sv *Service) completed(i *Instance) bool { return sv.exited(i) && !i.Exit.Failed }

func (sv *Service) readyOrExited(i *Instance) bool { return sv.ready(i) || sv.exited(i) }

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
