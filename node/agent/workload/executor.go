package workload

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/spec"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Runner runs the tasks of one executor. Each kind of executor has its own implementation. All methods are called on
// the agent's event loop.
type Runner interface {
	// Run starts a task whose launch has been checkpointed and whose resources have been claimed.
	Run(t *Task)
	// Kill kills a starting or running task as its Kill field specifies. It is called again when the grace period is
	// shortened.
	Kill(t *Task)
	// TaskTerminated is called after a task's terminal status has been checkpointed.
	TaskTerminated(t *Task)
	// RecoverTask resumes a non-terminal task from a previous agent.
	RecoverTask(t *Task, rebooted bool)
}

// Controller controls an executor that has a container of its own.
type Controller interface {
	Runner
	// RecoverExecutor resumes an executor from a previous agent. It is called before RecoverTask.
	RecoverExecutor(rebooted bool)
	// Shutdown gracefully stops the executor and all its tasks.
	Shutdown()
	// Preempt stops the executor to reclaim its revocable resources. Grace periods are shortened to limit.
	Preempt(why string, limit time.Duration)
	// Message forwards a framework message to the executor. Delivery is best effort.
	Message(data []byte)
	// Exited is called when the executor has exited, before its tasks get their terminal status.
	Exited()
	// MayHaveLostAgent reports whether the executor may have exited because it lost its connection to a previous
	// daemon.
	MayHaveLostAgent() bool
}

// Executor is the state of one executor. A command task has a placeholder Executor with the same ID as the task. The
// placeholder has no container; the container belongs to the task.
type Executor struct {
	ID        string
	Framework *Framework
	Runner    Runner                   // runs the executor's tasks
	Control   Controller               // the same object as Runner, or nil for a command task
	Tasks     map[checkpoint.Key]*Task // tasks whose terminal update has not been acknowledged
	order     uint64

	// The remaining fields apply only to an executor that has its own container.
	Launch      *checkpoint.ExecutorLaunch // nil for a command task
	State       ExecutorState              // changed only by Advance and BeginRestart
	Stop        *ExecutorStop              // nil while the executor accepts tasks
	PendingExit *isolate.Exit              // the withheld exit of a pod's container that is waiting for a restart, or nil
	Claim       *inventory.Claim
	Container   isolate.Status
	Measured    bool
	Cancel      context.CancelCauseFunc // cancels the job that starts the container
	Allocation  Allocation              // current resources, limits and volumes of the container
	Resizing    bool                    // a job is resizing the container
	Status      int32                   // wait status after exit; -1 if unknown
}

// ExecutorState is a stage in an executor's life cycle. It only moves forward, unless a pod is restarted.
type ExecutorState int

const (
	ExecutorNew           ExecutorState = iota // the launch is not checkpointed yet
	ExecutorPersisted                          // the launch is checkpointed; waiting for a task to get its resources
	ExecutorStarting                           // a job is starting the container
	ExecutorRunning                            // the container has started
	ExecutorExited                             // the executor and its tasks have a terminal status
	ExecutorExitPersisted                      // the exit is checkpointed
	ExecutorExitReported                       // the exit was reported to the leader, or needs no report
)

func (e *Executor) Advance(to ExecutorState) { e.State = max(e.State, to) }

// BeginRestart prepares a pod whose container is down to be started again.
func (e *Executor) BeginRestart() { e.State, e.PendingExit = ExecutorStarting, nil }

func (e *Executor) Running() bool { return e.State == ExecutorRunning && e.PendingExit == nil }

func (e *Executor) Exited() bool { return e.State >= ExecutorExited }

// ExecutorStop describes a deliberate shutdown of an executor.
type ExecutorStop struct {
	Deadline time.Time        // deadline after which the executor is killed
	Verdict  *verdict.Verdict // terminal status for the remaining tasks; if nil, derived from the exit
}

// Info returns the framework's ExecutorInfo, or nil for a command task.
func (e *Executor) Info() *mesos.ExecutorInfo { return e.Launch.GetInfo() }

func (e *Executor) ContainerID() isolate.ID { return isolate.ID(e.Launch.GetContainerId()) }

// SupervisorHandle returns the handle by which the supervisor knows the executor's container.
func (e *Executor) SupervisorHandle() supervise.Container {
	return supervise.Container{ID: e.ContainerID(), Owner: e.Framework.ID}
}

// IsCommandTask reports whether the executor is only the placeholder for a command task.
func (e *Executor) IsCommandTask() bool { return e.Launch == nil }

// AgentManaged reports whether the agent acts as the executor, as it does for command tasks and pods. Each task then
// has its own container.
func (e *Executor) AgentManaged() bool {
	return e.IsCommandTask() || e.Info().GetType() == mesos.ExecutorInfo_DEFAULT
}

// SortedTasks returns the executor's tasks in launch order.
func (e *Executor) SortedTasks() []*Task {
	return slices.SortedFunc(maps.Values(e.Tasks), ByOrder)
}

// GroupSiblings returns the other tasks in the same task group as the given task.
func (e *Executor) GroupSiblings(t *Task) []*Task {
	if t.Launch.Group == nil && !e.AgentManaged() {
		return nil
	}
	return slices.DeleteFunc(e.SortedTasks(), func(o *Task) bool { return o == t || o.Launch.GetGroup() != t.Launch.GetGroup() })
}

// HasActiveTasks reports whether the executor has a task that has not terminated.
func (e *Executor) HasActiveTasks() bool {
	for _, t := range e.Tasks {
		if t.Phase != Terminated {
			return true
		}
	}
	return false
}

func (e *Executor) Key() checkpoint.ExecutorKey {
	return checkpoint.ExecutorKey{Framework: e.Framework.ID, Executor: e.ID}
}

// NewChange returns an ExecutorChange journal record in which only the executor's IDs are filled in.
func (e *Executor) NewChange() *checkpoint.ExecutorChange {
	return &checkpoint.ExecutorChange{
		FrameworkId: e.Launch.GetFrameworkId(), ExecutorId: e.Info().GetExecutorId(), ContainerId: e.Launch.ContainerId,
	}
}

func ChangeRecord(c *checkpoint.ExecutorChange) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_ExecutorChange{ExecutorChange: c}}
}

// Allocation holds the resources, limits and volumes of an executor's container.
type Allocation struct {
	Resources resource.Set
	Limits    map[string]float64
	Volumes   []volume.Volume // mounted volumes; set only for custom executors
	// ExtraTasks is the number of a custom executor's tasks beyond the first. Each of them raises the process limit.
	ExtraTasks int
}

func (s Allocation) Equal(o Allocation) bool {
	return maps.Equal(s.Limits, o.Limits) && s.Resources.Equal(o.Resources) && slices.Equal(s.Volumes, o.Volumes) &&
		s.ExtraTasks == o.ExtraTasks
}

// RequiredAllocation returns the resources, limits and volumes that the executor's container needs. It counts the
// executor and all of its tasks that have claimed their resources.
func (e *Executor) RequiredAllocation() Allocation {
	all := e.Claim.All
	var separate resource.Set // revocable resources of the tasks that have their own cgroups
	var infos []*mesos.TaskInfo
	for _, t := range e.SortedTasks() {
		if t.Claim.Acquired() {
			all, infos = all.Add(t.Claim.All), append(infos, t.Info())
			if t.Cgroup() != "" {
				separate = separate.Add(t.Claim.All.Revocable())
			}
		}
	}
	s := Allocation{Resources: all, Limits: spec.CombinedLimits(e.Info().GetResources(), infos)}
	if !e.AgentManaged() {
		s.Volumes, s.ExtraTasks = e.VolumesWithout(nil), max(len(infos)-1, 0)
		s.excludeRevocable(separate)
	}
	return s
}

// VolumesWithout returns the distinct volumes of the executor and its tasks, ignoring the given task.
func (e *Executor) VolumesWithout(except *Task) []volume.Volume {
	list := slices.Clone(e.Claim.Volumes)
	for _, t := range e.SortedTasks() {
		for _, v := range t.Claim.Volumes {
			if t != except && t.Claim.Acquired() && !slices.Contains(list, v) {
				list = append(list, v)
			}
		}
	}
	return list
}

// Ports returns the ports allocated to the executor and its tasks.
func (e *Executor) Ports() []resource.Range {
	lists := [][]*mesos.Resource{e.Info().GetResources()}
	for _, t := range e.Tasks { // includes terminated tasks that are not acknowledged yet
		lists = append(lists, t.Info().GetResources())
	}
	var out []resource.Range
	for _, l := range lists {
		if set, err := resource.FromProto(l); err == nil { // the resources were validated before the launch
			out = append(out, set.Ranges("ports")...)
		}
	}
	return out
}
