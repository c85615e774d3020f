package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/node/agent/limitation"
	"muster/node/agent/sandbox"
	"muster/offers/mesos"
)

// Agent is an immutable snapshot of an agent's state.
type Agent struct {
	Revision uint64 // grows whenever Agent, a task or an executor changes; 0 if unknown

	Agent       *mesos.AgentInfo // includes the agent's ID once it has registered
	Incarnation string
	Started     time.Time
	Term        uint64
	Link

	Drain      *mesos.DrainConfig // nil unless the agent is draining
	DrainStart time.Time

	Frameworks         []*mesos.FrameworkInfo // frameworks of the tasks and executors, sorted by ID
	Tasks              []*Task                // active or unacknowledged tasks, in launch order
	Completed          []*Task                // most recent completed tasks, oldest first
	Executors          []*Executor            // custom and default executors, in launch order
	CompletedExecutors []*Executor            // most recent completed executors, oldest first
	Operations         []*mesos.Operation     // pending or unacknowledged operations
	Containers         []*Container           // running API containers, in launch order
	Counts             Counts
	GCStats            sandbox.GCStats               // sandbox garbage collection since the agent started
	Disks              map[string]limitation.DiskUse // last measured sandbox usage, by container ID

	UnavailableVolumes   int // persistent volumes and disks that failed their last check
	UnreadableContainers int // recovered containers that are not checked or measured, because their status is unreadable
}

// Executor is a snapshot of a custom or default executor. Command tasks have no Executor.
type Executor struct {
	Info        *mesos.ExecutorInfo
	Framework   *mesos.FrameworkInfo
	ContainerID string
	Directory   string // host path of the executor's sandbox
	PID         int    // host PID of the executor; 0 until it has started
	Launched    time.Time
	Running     bool // the container has started and is not known to have exited
	Exited      bool // the container has exited but has not been removed yet
	Batch       bool // the container is, or is about to start, in the batch CPU class
	Order       uint64
}

// Task is a snapshot of a task and its container.
type Task struct {
	Task        *mesos.Task
	Info        *mesos.TaskInfo
	Framework   *mesos.FrameworkInfo
	ExecutorID  string
	ContainerID string // "" if the task was never launched
	CgroupID    string // identifies the task's own cgroup in its custom executor; "" if it names none
	Directory   string // host path of the task's sandbox
	PID         int    // host PID of the task; 0 until it has started
	Launched    time.Time
	Running     bool                // the executor or task has started and is not known to have terminated
	Ready       bool                // the task runs and passes the checks that the agent runs; current also while updates are withheld
	Revocable   bool                // the task uses revocable CPUs
	Batch       bool                // the task or its executor is, or is about to start, in the batch CPU class
	Evicted     bool                // the task has been told to stop, to reclaim its resources
	Executor    *mesos.ExecutorInfo // the task's executor; nil for a command task
	Order       uint64
	Proof       []byte      // see package offers/claim
	FinalMemory FinalMemory // set once this daemon has seen the container exit
}

// FinalMemory is the kernel's record of a container that has exited, and whose cgroup can no longer be read.
type FinalMemory struct {
	Peak uint64 // in bytes, including the file cache; 0 if unknown
	OOM  bool
}

// SplitTaskCgroups returns a copy of the snapshot for measuring usage. In the copy, each task that names its own cgroup
// appears as a top-level container with the ID CgroupID, so TopLevelContainers and MeasuredContainers list it
// separately from its executor.
func (s *Agent) SplitTaskCgroups() *Agent {
	split := *s
	split.Tasks = slices.Clone(s.Tasks)
	for i, t := range s.Tasks {
		if t.CgroupID != "" {
			separate := *t
			separate.ContainerID = t.CgroupID
			split.Tasks[i] = &separate
		}
	}
	return &split
}

// TopLevelContainers returns one entry for each top-level container, that is, for each command task and each executor.
// The limits and metrics of a top-level container include everything that is nested in it. An executor is represented
// as a single task, which has the executor's ID and the combined resources of the executor and its tasks.
func (s *Agent) TopLevelContainers() []*Task {
	inside := make(map[string][]*mesos.Resource, len(s.Executors)) // task resources by executor container
	for _, e := range s.Executors {
		inside[e.ContainerID] = nil
	}
	var units []*Task
	spared := map[string]bool{} // the executors with tasks, except for pods whose tasks are all evicted
	for _, t := range s.Tasks {
		outermost, _, within := strings.Cut(t.ContainerID, ".")
		tasks, shared := inside[outermost]
		if shared && !t.Task.GetState().Terminal() {
			inside[outermost] = append(tasks, t.Task.GetResources()...)
			spared[outermost] = spared[outermost] || !within || !t.Evicted
		}
		if !within && !shared {
			units = append(units, t)
		}
	}
	for _, e := range s.Executors {
		if !e.Exited {
			unit := e.unit(inside[e.ContainerID])
			unit.Evicted = len(inside[e.ContainerID]) > 0 && !spared[e.ContainerID]
			units = append(units, unit)
		}
	}
	slices.SortFunc(units, func(x, y *Task) int { return cmp.Compare(x.Order, y.Order) })
	return units
}

// MeasuredContainers is like TopLevelContainers, but also lists the tasks of each pod, right after the pod. The usage
// of these tasks is already included in the usage of their pod.
func (s *Agent) MeasuredContainers() []*Task {
	inside := make(map[string][]*Task) // nested tasks by top-level container
	for _, t := range s.Tasks {
		if t.Nested() {
			outermost, _, _ := strings.Cut(t.ContainerID, ".")
			inside[outermost] = append(inside[outermost], t)
		}
	}
	var parts []*Task
	for _, u := range s.TopLevelContainers() {
		parts = append(append(parts, u), inside[u.ContainerID]...)
	}
	return parts
}

// Nested reports whether the task belongs to a pod. If so, its usage is included in the usage of the pod.
func (t *Task) Nested() bool { return strings.Contains(t.ContainerID, ".") }

// unit represents an executor as a single task that has the combined resources of the executor and its tasks.
func (e *Executor) unit(tasks []*mesos.Resource) *Task {
	state := mesos.TaskState_TASK_STAGING
	if e.Running {
		state = mesos.TaskState_TASK_RUNNING
	}
	all := slices.Concat(e.Info.GetResources(), tasks)
	return &Task{
		Task: &mesos.Task{
			Name: new(e.Info.GetName()), TaskId: &mesos.TaskID{Value: new(e.Info.GetExecutorId().GetValue())},
			FrameworkId: e.Framework.GetId(), ExecutorId: e.Info.GetExecutorId(), State: state.Enum(), Resources: all,
		},
		Framework: e.Framework, ExecutorID: e.Info.GetExecutorId().GetValue(), ContainerID: e.ContainerID, Directory: e.Directory, PID: e.PID,
		Launched: e.Launched, Running: e.Running, Revocable: onRevocableCPUs(all), Executor: e.Info, Order: e.Order,
		Batch: e.Batch,
	}
}

// onRevocableCPUs reports whether resources contains CPUs and all of them are revocable.
func onRevocableCPUs(resources []*mesos.Resource) bool {
	revocable := false
	for _, r := range resources {
		if r.GetName() == "cpus" && r.GetScalar().GetValue() > 0 {
			if revocable = r.GetRevocable() != nil; !revocable {
				return false
			}
		}
	}
	return revocable
}

// Container is a snapshot of a nested or standalone container launched through the API.
type Container struct {
	ID        *mesos.ContainerID // the container's ID, including the IDs of its parents
	User      string             // if "", a nested container uses its parent's user and a standalone one root
	DriverID  string             // the container's ID in the driver and the meter
	PID       int
	Directory string // host path of the container's sandbox
	Resources []*mesos.Resource
	Networks  []*mesos.NetworkInfo // set only if the container has its own network
	Order     uint64
}

// HasTask reports whether a task belongs to this run of the executor.
func (e *Executor) HasTask(t *Task) bool {
	return t.ContainerID == e.ContainerID || strings.HasPrefix(t.ContainerID, e.ContainerID+".")
}
