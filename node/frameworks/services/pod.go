package services

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/listening"
	"muster/offers/mesos"
)

// An instance of a pod has one task per container. The rest of the package treats the instance as if it had a single
// task. This file derives the state and health of that task from the containers.

// Member is one container of a pod's instance.
type Member struct {
	Name    string    `json:"name"`
	Task    string    `json:"task"`
	State   string    `json:"state"`
	Healthy *bool     `json:"healthy,omitempty"`
	Since   time.Time `json:"since,omitzero"` // when State last changed
	Message string    `json:"message,omitempty"`

	Restarts int `json:"restarts,omitempty"` // restarts by its agent while that had no leader

	AwaitsPorts bool `json:"awaitsPorts,omitempty" since:"0"` // see Instance
}

// Terminated reports whether the container has ended.
func (m Member) Terminated() bool {
	s := mesos.TaskState(mesos.TaskState_value[m.State])
	return s.Terminal() || s == mesos.TaskState_TASK_UNKNOWN
}

// taskIDs returns the IDs of all of an instance's tasks.
func (i *Instance) taskIDs() (out []string) {
	if len(i.Members) == 0 {
		return []string{i.Task}
	}
	for _, m := range i.Members {
		out = append(out, m.Task)
	}
	return out
}

// live returns the IDs of an instance's tasks that may still be running.
func (i *Instance) live() (out []string) {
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
		mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING,
	}
	endStates = []mesos.TaskState{
		mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_ERROR, mesos.TaskState_TASK_GONE_BY_OPERATOR, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_LOST,
		mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_KILLED, mesos.TaskState_TASK_FINISHED,
	}
)

// mergeMemberStatus applies the status of one of a pod's containers, and returns the status of the whole instance.
func (s *Scheduler) mergeMemberStatus(now time.Time, sv *Service, i *Instance, status *mesos.TaskStatus) *mesos.TaskStatus {
	i.Members = slices.Clone(i.Members) // readers may hold the old slice
	n := slices.IndexFunc(i.Members, func(m Member) bool { return m.Task == status.GetTaskId().GetValue() })
	m := &i.Members[n]
	if before := *m; before.State != status.GetState().String() {
		m.State, m.Since = status.GetState().String(), now
		c := *i
		c.Task, c.State = m.Task, m.State
		s.emit(statusUpdate(&c, status))
	}
	m.Message, m.AwaitsPorts = status.GetMessage(), listening.StatusOf(status).Waiting
	if m.Healthy = status.Healthy; m.Terminated() {
		m.Healthy = nil
		s.driver.Untrack(m.Task)
	}
	whole := proto.CloneOf(status)
	whole.TaskId, whole.State = taskID(i.Task), i.mergedState().Enum()
	whole.Healthy = i.healthOfMembers(sv.definitionOf(i))
	if at := slices.IndexFunc(i.Members, func(m Member) bool { return m.State == whole.State.String() && m.Message != "" }); at >= 0 && whole.State.Terminal() {
		whole.Message = proto.String("container " + i.Members[at].Name + ": " + i.Members[at].Message)
	}
	return whole
}

// mergedState returns the state of a pod's instance.
func (i *Instance) mergedState() mesos.TaskState {
	for _, list := range [][]mesos.TaskState{liveStates, endStates} {
		for _, state := range list {
			if slices.ContainsFunc(i.Members, func(m Member) bool { return m.State == state.String() }) {
				return state
			}
		}
	}
	return mesos.TaskState_TASK_STAGING
}

// healthOfMembers reports whether all containers that have a health check are healthy. It returns nil while any of
// these containers has no result yet.
func (i *Instance) healthOfMembers(a *app.App) *bool {
	if a == nil || a.Pod == nil {
		return nil
	}
	all, checked := true, false
	for _, m := range i.Members {
		at := slices.IndexFunc(a.Pod.Containers, func(c app.PodContainer) bool { return c.Name == m.Name && c.HealthCheck != nil })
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

// HasHealthChecks reports whether a definition has health checks.
func HasHealthChecks(a *app.App) bool {
	return len(a.HealthChecks) > 0 || a.Pod != nil && slices.ContainsFunc(a.Pod.Containers, func(c app.PodContainer) bool { return c.HealthCheck != nil })
}

func taskID(id string) *mesos.TaskID { return &mesos.TaskID{Value: &id} }
