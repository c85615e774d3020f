package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/limitation"
	"muster/node/agent/sandbox"
	"muster/offers/mesos"
)

// Agent is an agent at one moment, for readers. Nothing in it is ever modified.
type Agent struct {
	Agent       *mesos.AgentInfo // with its ID once registered
	Incarnation string
	Started     time.Time
	Term        uint64
	Link

	Drain      *mesos.DrainConfig // nil unless it is draining
	DrainStart time.Time

	Frameworks []*mesos.FrameworkInfo // of the tasks and executors, by ID
	Tasks      []*Task                // not terminal, or not acknowledged; in the order of their launch
	Completed  []*Task                // oldest first, bounded
	Executors  []*Executor            // that are more than the inside of a command task; in the order of their launch
	Ended      []*Executor            // completed, oldest first, bounded
	Operations []*mesos.Operation     // not ended, or not acknowledged
	Containers []*Container           // launched by calls, that run; in the order of their launch
	Counts     Counts
	Collected  sandbox.Collected             // sandboxes, since the agent started
	Disks      map[string]limitation.DiskUse // what sandboxes held when they were measured last, by container

	UnavailableVolumes int // persistent volumes and disks that failed their last check
}

// Executor is one that is more than the inside of a command task.
type Executor struct {
	Info        *mesos.ExecutorInfo
	Framework   *mesos.FrameworkInfo
	ContainerID string
	Directory   string // host path of its sandbox
	PID         int    // 0 until it runs
	Launched    time.Time
	Running     bool // its container has not ended, as far as is known
	Over        bool // it has ended, and is but not forgotten
	Order       uint64
}

// Task is one task with its container.
type Task struct {
	Task        *mesos.Task
	Info        *mesos.TaskInfo
	Framework   *mesos.FrameworkInfo
	ExecutorID  string
	ContainerID string // "" if it was never launched
	Directory   string // host path of its sandbox
	PID         int    // 0 until it runs
	Launched    time.Time
	Running     bool                // its container has not ended, as far as is known
	Revocable   bool                // it runs on CPUs that may be taken back
	Executor    *mesos.ExecutorInfo // whose it is; nil for a command task
	Order       uint64
}

// Units are what uses the machine, each with an outermost container of its own, whose
// limits and figures are for all that is nested in it: command tasks, and executors. An
// executor counts with its tasks, as if all were one task that bears its ID.
func (s *Agent) Units() []*Task {
	inside := make(map[string][]*mesos.Resource, len(s.Executors)) // by container
	for _, e := range s.Executors {
		inside[e.ContainerID] = nil
	}
	var units []*Task
	for _, t := range s.Tasks {
		outermost, _, within := strings.Cut(t.ContainerID, ".")
		tasks, shared := inside[outermost]
		if shared && !t.Task.GetState().Terminal() {
			inside[outermost] = append(tasks, t.Task.GetResources()...)
		}
		if !within && !shared {
			units = append(units, t)
		}
	}
	for _, e := range s.Executors {
		if !e.Over {
			units = append(units, e.unit(inside[e.ContainerID]))
		}
	}
	slices.SortFunc(units, func(x, y *Task) int { return cmp.Compare(x.Order, y.Order) })
	return units
}

// Parts are the Units, each pod followed by its tasks, which have containers nested in its
// own: what they use was counted there.
func (s *Agent) Parts() []*Task {
	inside := make(map[string][]*Task) // by outermost container
	for _, t := range s.Tasks {
		if t.Nested() {
			outermost, _, _ := strings.Cut(t.ContainerID, ".")
			inside[outermost] = append(inside[outermost], t)
		}
	}
	var parts []*Task
	for _, u := range s.Units() {
		parts = append(append(parts, u), inside[u.ContainerID]...)
	}
	return parts
}

// Nested tells whether t is a task of a pod, of whose figures its own are part.
func (t *Task) Nested() bool { return strings.Contains(t.ContainerID, ".") }

// unit is e with the resources of its tasks.
func (e *Executor) unit(tasks []*mesos.Resource) *Task {
	state := mesos.TaskState_TASK_STAGING
	if e.Running {
		state = mesos.TaskState_TASK_RUNNING
	}
	all := slices.Concat(e.Info.GetResources(), tasks)
	return &Task{
		Task: &mesos.Task{
			Name: proto.String(e.Info.GetName()), TaskId: &mesos.TaskID{Value: proto.String(e.Info.GetExecutorId().GetValue())},
			FrameworkId: e.Framework.GetId(), ExecutorId: e.Info.GetExecutorId(), State: state.Enum(), Resources: all,
		},
		Framework: e.Framework, ExecutorID: e.Info.GetExecutorId().GetValue(), ContainerID: e.ContainerID, Directory: e.Directory, PID: e.PID,
		Launched: e.Launched, Running: e.Running, Revocable: onRevocableCPUs(all), Executor: e.Info, Order: e.Order,
	}
}

// onRevocableCPUs tells whether CPUs are among resources, and all of them may be taken back.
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

// Container is one that a call launched: nested, at any depth, or standalone.
type Container struct {
	ID        *mesos.ContainerID // with its parents
	User      string             // "" is root, or its parent's
	Driver    string             // its ID for the driver, and for who measures it
	PID       int
	Directory string // host path of its sandbox
	Resources []*mesos.Resource
	Networks  []*mesos.NetworkInfo // of its own
	Order     uint64
}

// Has tells whether t is e's, in this run of it.
func (e *Executor) Has(t *Task) bool {
	return t.ContainerID == e.ContainerID || strings.HasPrefix(t.ContainerID, e.ContainerID+".")
}
