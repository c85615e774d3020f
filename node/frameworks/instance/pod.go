package instance

import (
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// Member is one container of a pod's instance.
type Member struct {
	Name    string    `json:"name"`
	Task    string    `json:"task"`
	State   string    `json:"state"`
	Healthy *bool     `json:"healthy,omitempty"`
	Since   time.Time `json:"since,omitzero"` // when State last changed
	Message string    `json:"message,omitempty"`

	Restarts int `json:"restarts,omitempty"` // restarts by its agent while that had no leader

	AwaitsPorts bool `json:"awaitsPorts,omitempty"` // see Instance
}

// Terminated reports whether the container has ended.
func (m Member) Terminated() bool {
	s := mesos.TaskState(mesos.TaskState_value[m.State])
	return s.Terminal() || s == mesos.TaskState_TASK_UNKNOWN
}

// TaskIDs returns the IDs of all of an instance's tasks.
func (i *Instance) TaskIDs() (out []string) {
	if len(i.Members) == 0 {
		return []string{i.Task}
	}
	for _, m := range i.Members {
		out = append(out, m.Task)
	}
	return out
}

// LiveTasks returns the IDs of an instance's tasks that may still be running.
func (i *Instance) LiveTasks() (out []string) {
	if len(i.Members) == 0 {
		return []string{i.Task}
	}
	for _, m := range i.Members {
		if !m.Terminated() {
			out = append(out, m.Task)
		}
	}
	return out
}

// These lists give the precedence of container states. A pod instance takes the first listed state that any of its
// containers has.
var (
	liveStates = []mesos.TaskState{
		mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_STAGING,
		mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING,
	}
	endStates = []mesos.TaskState{
		mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_ERROR, mesos.TaskState_TASK_GONE_BY_OPERATOR,
		mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_LOST,
		mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_KILLED, mesos.TaskState_TASK_FINISHED,
	}
)

// MergedState returns the state of a pod's instance.
func (i *Instance) MergedState() mesos.TaskState {
	for _, list := range [][]mesos.TaskState{liveStates, endStates} {
		for _, state := range list {
			if slices.ContainsFunc(i.Members, func(m Member) bool { return m.State == state.String() }) {
				return state
			}
		}
	}
	return mesos.TaskState_TASK_STAGING
}

// HealthOfMembers reports whether all containers that have a health check are healthy. It returns nil while any of
// these containers has no result yet.
func (i *Instance) HealthOfMembers(a *definition.App) *bool {
	if a == nil || a.Pod == nil {
		return nil
	}
	all, checked := true, false
	for _, m := range i.Members {
		at := slices.IndexFunc(a.Pod.Containers, func(c definition.PodContainer) bool { return c.Name == m.Name && c.HealthCheck != nil })
		switch {
		case at < 0 || m.Terminated():
			continue
		case m.Healthy == nil:
			return nil
		}
		all, checked = all && *m.Healthy, true
	}
	if !checked {
		return nil
	}
	return &all
}
