package services

import (
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Instance is one task of a service, as it is stored. Readers get copies.
type Instance struct {
	Service     string             `json:"service"`
	Task        string             `json:"task"`
	Agent       string             `json:"agent"`
	Host        string             `json:"host"`
	Region      string             `json:"region,omitempty"`
	Zone        string             `json:"zone,omitempty"`
	Role        string             `json:"role"`
	At          map[string]string  `json:"at,omitempty"` // attributes of its agent that constraints name
	Version     string             `json:"version"`      // of the App it was started for
	Config      string             `json:"config"`       // that it runs: LastConfigChange of that App
	Ports       []uint64           `json:"ports,omitempty"`
	Addresses   []string           `json:"addresses,omitempty"`
	State       string             `json:"state"` // of its task, TASK_STAGING before any was told
	Staged      time.Time          `json:"staged"`
	Started     time.Time          `json:"started,omitzero"`
	Healthy     *bool              `json:"healthy,omitempty"`  // nil: not known
	Since       time.Time          `json:"since,omitzero"`     // when Healthy became what it is
	Failing     bool               `json:"failing,omitempty"`  // its health checks have failed too often: another takes its place
	Failures    int                `json:"-"`                  // of a health check in a row
	Cause       string             `json:"-"`                  // of the last one
	Answered    int                `json:"answered,omitempty"` // the HTTP status that its readiness check had last
	Ready       bool               `json:"ready,omitempty"`    // that said once that it is
	Checked     CheckResult        `json:"checked,omitzero"`
	Unreachable time.Time          `json:"unreachable,omitzero"`
	Killed      time.Time          `json:"killed,omitzero"` // when its end was decided; it may still run
	Volumes     []placement.Volume `json:"volumes,omitempty"`
	Dormant     bool               `json:"dormant,omitempty"` // its task has ended, and its volumes wait for the next
	Wipe        bool               `json:"wipe,omitempty"`    // its volumes are given up with it
	Members     []Member           `json:"members,omitempty"` // of a pod: its containers; Task is no task then
}

// ID is that of the instance, which its task's begins with.
func (i *Instance) ID() string {
	id, _, _ := strings.Cut(i.Task, "._app.")
	return id
}

func (i *Instance) runs() bool { return i.State == mesos.TaskState_TASK_RUNNING.String() }

// ready: it counts as one of those that a service has to have.
func (i *Instance) ready(a *app.App) bool {
	return i.runs() && i.Killed.IsZero() && (!Checked(a) || i.Healthy != nil && *i.Healthy) && (len(a.ReadinessChecks) == 0 || i.Ready)
}

// inactive: its node has been silent for so long that another takes its place.
func (i *Instance) inactive(now time.Time, a *app.App) bool {
	return !i.Unreachable.IsZero() && !a.UnreachableStrategy.Disabled && !now.Before(i.Unreachable.Add(seconds(a.UnreachableStrategy.InactiveAfter)))
}

// due is when the passing of time changes what is to be done about it, zero for never.
func (i *Instance) due(now time.Time, a *app.App) time.Time {
	if i.Dormant {
		return time.Time{}
	}
	if !i.Killed.IsZero() {
		return i.Killed.Add(retry)
	}
	if i.Unreachable.IsZero() || a.UnreachableStrategy.Disabled {
		return time.Time{}
	}
	for _, after := range []float64{a.UnreachableStrategy.InactiveAfter, a.UnreachableStrategy.ExpungeAfter} {
		if t := i.Unreachable.Add(seconds(after)); t.After(now) {
			return t
		}
	}
	return time.Time{}
}

// Failure is how an instance ended by itself.
type Failure struct {
	Task    string    `json:"task"`
	Agent   string    `json:"agent"`
	Host    string    `json:"host"`
	State   string    `json:"state"`
	Message string    `json:"message"`
	Version string    `json:"version"`
	Time    time.Time `json:"time"`
}

// update takes the status of a task.
func (s *Scheduler) update(now time.Time, status *mesos.TaskStatus) {
	if pod := s.members[status.GetTaskId().GetValue()]; pod != nil {
		status = s.join(now, pod, status)
	}
	id, state := status.GetTaskId().GetValue(), status.GetState()
	i := s.tasks[id]
	if i == nil {
		// Forgotten while its node was silent, or of a service that is gone.
		if !state.Terminal() && state != mesos.TaskState_TASK_UNREACHABLE && state != mesos.TaskState_TASK_UNKNOWN {
			s.driver.Kill(id, status.GetAgentId().GetValue())
		}
		return
	}
	before := *i
	sv := s.services[i.Service]
	switch {
	case state == mesos.TaskState_TASK_UNREACHABLE:
		if i.Unreachable.IsZero() {
			i.Unreachable = now
		}
	case state.Terminal(), state == mesos.TaskState_TASK_UNKNOWN:
		s.ended(now, sv, i, status)
		return
	default:
		i.Unreachable = time.Time{}
	}
	i.State = state.String()
	if i.runs() {
		if i.Started.IsZero() {
			i.Started = now
		}
		s.observe(now, i, status)
		i.Addresses, i.Checked = addresses(status), resultOf(status.GetCheckStatus())
		if answered := int(status.GetCheckStatus().GetHttp().GetStatusCode()); answered != 0 && len(sv.Active.ReadinessChecks) > 0 {
			i.Answered = answered
			i.Ready = i.Ready || slices.Contains(sv.Active.ReadinessChecks[0].Statuses, answered)
		}
	}
	if before.State != i.State && len(i.Members) == 0 {
		s.emit(statusUpdate(i, status))
	}
	if len(i.Members) == 0 && i.sameAs(&before) {
		return
	}
	s.storeInstance(i)
	s.changed[sv.id] = true
}

// sameAs: nothing has come about that the next leader needs to know.
func (i *Instance) sameAs(before *Instance) bool {
	starts := before.State == mesos.TaskState_TASK_STAGING.String() && i.State == mesos.TaskState_TASK_STARTING.String()
	return (before.State == i.State || starts) && before.Healthy == i.Healthy && before.Failing == i.Failing && before.Checked == i.Checked &&
		before.Answered == i.Answered && before.Unreachable.Equal(i.Unreachable) && slices.Equal(before.Addresses, i.Addresses)
}

func addresses(status *mesos.TaskStatus) (out []string) {
	for _, n := range status.GetContainerStatus().GetNetworkInfos() {
		for _, a := range n.GetIpAddresses() {
			out = append(out, a.GetIpAddress())
		}
	}
	return out
}

// ended forgets an instance whose task is over. What ends by itself delays the next; what was killed does not.
func (s *Scheduler) ended(now time.Time, sv *Service, i *Instance, status *mesos.TaskStatus) {
	i.State = status.GetState().String()
	if len(i.Members) == 0 {
		s.emit(statusUpdate(i, status))
	}
	ended := *i
	if len(i.Volumes) > 0 && status.GetState() != mesos.TaskState_TASK_GONE_BY_OPERATOR && (!i.Started.IsZero() || status.GetState() == mesos.TaskState_TASK_FAILED) {
		s.sleep(sv, i)
	} else {
		s.forget(i)
	}
	launched := status.GetState() != mesos.TaskState_TASK_DROPPED || status.GetReason() != mesos.TaskStatus_REASON_INVALID_OFFERS
	unhealthy := status.Healthy != nil && !status.GetHealthy()
	killed := status.GetState() == mesos.TaskState_TASK_KILLED && !unhealthy
	if !ended.Killed.IsZero() || killed || !launched || sv.Active == nil {
		return
	}
	sv.LastFailure = &Failure{
		Task: i.Task, Agent: i.Agent, Host: i.Host, State: i.State, Message: status.GetMessage(), Version: i.Version, Time: now,
	}
	if !unhealthy && i.Config == sv.Active.VersionInfo.LastConfigChange {
		sv.fail(now)
	}
	s.storeService(sv)
}

// fail delays the next start. What has run for longer than any delay has the first one again.
func (sv *Service) fail(now time.Time) {
	a := sv.Active
	most := seconds(a.MaxLaunchDelaySeconds)
	if sv.Delay == 0 || now.After(sv.Until.Add(most)) {
		sv.Delay = seconds(a.BackoffSeconds)
	} else {
		sv.Delay = time.Duration(float64(sv.Delay) * a.BackoffFactor)
	}
	sv.Delay = min(sv.Delay, most)
	sv.Until = now.Add(sv.Delay)
}

// enlist has an instance found by its tasks.
func (s *Scheduler) enlist(sv *Service, i *Instance) {
	s.tasks[i.Task], sv.Instances[i.Task] = i, i
	for _, m := range i.Members {
		s.members[m.Task] = i
	}
	if !i.Dormant {
		for _, task := range i.live() {
			s.driver.Track(task, i.Agent)
		}
	}
}

func (s *Scheduler) delist(sv *Service, i *Instance) {
	delete(s.tasks, i.Task)
	delete(sv.Instances, i.Task)
	for _, m := range i.Members {
		delete(s.members, m.Task)
		s.driver.Untrack(m.Task)
	}
	s.driver.Untrack(i.Task)
}

func (s *Scheduler) forget(i *Instance) {
	s.write(instanceKey(i.Task), nil)
	if sv := s.services[i.Service]; sv != nil {
		s.delist(sv, i)
		s.changed[i.Service] = true
	}
}

// end has an instance killed, and again as long as it runs.
func (s *Scheduler) end(now time.Time, i *Instance) {
	i.Killed = now
	s.storeInstance(i)
	for _, task := range i.live() {
		s.driver.Kill(task, i.Agent)
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
