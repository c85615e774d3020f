package simulation

import (
	"cmp"
	"slices"
	"time"

	"muster/offers/mesos"
)

// The model records the data that the invariant checks need: users' requests, the events that the schedulers received,
// and the tasks that they launched. It is independent of the schedulers' state and survives leader changes.
type model struct {
	attempts map[string]*attempt   // by the ID of each task
	byOwner  map[string][]*attempt // oldest first

	serviceModels map[string]*serviceModel
	serviceIDs    []string // keys of serviceModels, in order of creation
	gates         []*dependencyGate

	claims     map[string]*claim // by persistence ID
	data       map[slot]*volume  // the volume that holds each slot's data
	deadAgents map[string]bool   // agents whose machines were replaced
	goneAgents map[string]bool   // agents that an operator has declared gone

	jobModels map[string]*jobModel
	runs      map[string]*runModel
	setBack   time.Duration // sum of the backward clock steps
}

func newModel() model {
	return model{
		attempts: map[string]*attempt{}, byOwner: map[string][]*attempt{}, serviceModels: map[string]*serviceModel{},
		claims: map[string]*claim{}, data: map[slot]*volume{}, deadAgents: map[string]bool{},
		goneAgents: map[string]bool{}, jobModels: map[string]*jobModel{}, runs: map[string]*runModel{},
	}
}

// An attempt is a launch of a task, or of a pod's task group, that a scheduler has stored. The launch may never reach
// an agent.
type attempt struct {
	id     string // ID of the first task
	serial uint64 // orders attempts
	time   time.Time
	owner  string // service ID or job ID
	agent  string
	layer  string
	env    map[string]string // environment of the first task
	does   string            // the task's simulated behavior; see process
	mounts []*mesos.Resource // persistent volumes

	hasHealthCheck    bool
	hasReadinessCheck bool

	process *process // nil until an agent has received the task

	reports     []report // latest status that the scheduler received for each task
	reportedIn  uint64   // the last term in which the scheduler received a status
	wasLost     bool     // the task was reported as unreachable or unknown at some point
	cutOff      bool     // the latest status says that its agent is unreachable or unknown, or is gone with its volumes
	killed      bool     // the scheduler has decided to kill the task
	killAllowed bool     // a user has requested the kill
	finished    bool     // the task was reported as successful
	updated     bool     // the task belongs to a global service, and was killed for an update
	superseded  bool     // the scheduler has launched a replacement for this attempt
}

type report struct {
	task           string
	state          mesos.TaskState
	healthy, ready bool // check results; true if the task has no such check
}

func (a *attempt) index() string { return a.env["MUSTER_INSTANCE"] }

func (a *attempt) version() string { return a.env["MARATHON_APP_VERSION"] }

// reportedReady reports whether the status updates that the scheduler has received show the task as ready.
func (a *attempt) reportedReady() bool {
	return !slices.ContainsFunc(a.reports, func(r report) bool {
		return r.state != mesos.TaskState_TASK_RUNNING || !r.healthy || !r.ready
	})
}

// recordUpdates records the status updates of a stored batch in the model.
func (w *world) recordUpdates(b *batch, each func(*attempt)) {
	for _, s := range b.updates {
		id := s.GetTaskId().GetValue()
		a := w.attempts[id]
		if a == nil {
			continue
		}
		r := &a.reports[slices.IndexFunc(a.reports, func(r report) bool { return r.task == id })]
		if !r.state.Terminal() {
			r.state = s.GetState()
		}
		if s.Healthy != nil {
			r.healthy = s.GetHealthy()
		}
		a.reportedIn = w.term
		r.ready = r.ready || s.GetCheckStatus().GetHttp().GetStatusCode() != 0
		a.wasLost = a.wasLost || r.state == mesos.TaskState_TASK_UNREACHABLE || r.state == mesos.TaskState_TASK_UNKNOWN
		a.cutOff = s.GetState() == mesos.TaskState_TASK_UNREACHABLE || s.GetState() == mesos.TaskState_TASK_UNKNOWN ||
			s.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR && w.hasVolumes(a)
		each(a)
	}
}

// recordLaunches records the task launches of a stored batch in the model. ownerVariable is the environment variable
// that names a task's service or job.
func (w *world) recordLaunches(b *batch, ownerVariable string, each func(*attempt)) {
	add := func(executor *mesos.ExecutorInfo, tasks ...*mesos.TaskInfo) {
		a := newAttempt(executor, tasks)
		a.serial, a.time, a.owner = w.nextSerial(), w.now, a.env[ownerVariable]
		w.checkBackoff(a)
		w.checkReleaseLaunch(a)
		each(a)
		for _, r := range a.reports {
			if w.attempts[r.task] != nil {
				w.fail("duplicate-task", "task ID %s is used again", r.task)
			}
			w.attempts[r.task] = a
		}
		w.byOwner[a.owner] = append(w.byOwner[a.owner], a)
	}
	for _, c := range b.calls {
		for _, op := range c.GetAccept().GetOperations() {
			for _, t := range op.GetLaunch().GetTaskInfos() {
				add(t.GetExecutor(), t)
			}
			if g := op.GetLaunchGroup(); g != nil {
				add(g.GetExecutor(), g.GetTaskGroup().GetTasks()...)
			}
		}
	}
}

// These constants limit how often a task may be relaunched. The limits tolerate a few launches in quick succession,
// which user requests and lost offers can cause.
const (
	maxLaunches  = 10
	launchWindow = 5 * time.Second
)

// checkBackoff checks that the same service instance or job task is not relaunched too often.
func (w *world) checkBackoff(next *attempt) {
	launches := 1
	for _, a := range slices.Backward(w.byOwner[next.owner]) {
		if w.now.Sub(a.time) >= launchWindow {
			break
		}
		if a.index() == next.index() && a.run() == next.run() && a.number() == next.number() {
			launches++
		}
	}
	if launches > maxLaunches {
		w.fail("backoff", "task %s is launch %d within %v", next.id, launches, launchWindow)
	}
}

// readinessPath is the path or the command of every generated readiness check. The simulation uses it to tell readiness checks from
// other checks.
const readinessPath = "/ready"

func newAttempt(executor *mesos.ExecutorInfo, tasks []*mesos.TaskInfo) *attempt {
	variables := cmp.Or(tasks[0].GetCommand(), executor.GetCommand()).GetEnvironment().GetVariables()
	a := &attempt{
		id: tasks[0].GetTaskId().GetValue(), agent: tasks[0].GetAgentId().GetValue(),
		env: make(map[string]string, len(variables)), mounts: persistent(executor.GetResources()),
	}
	for _, v := range variables {
		a.env[v.GetName()] = cmp.Or(v.GetValue(), v.GetSecret().GetReference().GetName())
	}
	a.does = a.env["DOES"]
	for _, t := range tasks {
		health, readiness := t.HealthCheck != nil, t.GetCheck().GetHttp().GetPath() == readinessPath ||
			t.GetCheck().GetCommand().GetCommand().GetValue() == readinessPath
		a.hasHealthCheck, a.hasReadinessCheck = a.hasHealthCheck || health, a.hasReadinessCheck || readiness
		a.reports = append(a.reports, report{
			task: t.GetTaskId().GetValue(), state: mesos.TaskState_TASK_STAGING, healthy: !health, ready: !readiness,
		})
		a.mounts = append(a.mounts, persistent(t.GetResources())...)
	}
	return a
}

// reloaded checks that a new leader has loaded the definitions that the previous leader stored.
func (w *world) reloaded(f *framework) {
	if f != w.services {
		return
	}
	for _, id := range w.serviceIDs {
		stored, loaded := w.serviceModels[id].stored, w.scheduler().App(id)
		if stored != nil && (loaded == nil || loaded.Version != stored.Version || !loaded.Equal(stored)) {
			w.fail("reload", "a new leader does not have version %s of %s", stored.Version, id)
		}
	}
}

// frameworkLost records that a scheduler was notified that all its tasks are gone.
func (w *world) frameworkLost(f *framework) {
	for _, a := range w.attempts {
		if isJob := w.jobModels[a.owner] != nil; isJob == (f == w.jobs) {
			a.wasLost = true
		}
	}
}
