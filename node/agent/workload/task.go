package workload

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/checks"
	"muster/node/agent/inventory"
	"muster/node/agent/leader"
	"muster/node/agent/outputs"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/node/agent/state"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Phase is a stage in a task's life cycle on the agent.
type Phase int

const (
	Checkpointing       Phase = iota // the launch is not checkpointed yet
	WaitingForResources              // waiting for a removed framework to free resources, or for a volume
	WaitingForExecutor               // the pod's container or the custom executor is not ready yet
	Starting                         // a job is starting the container
	Running                          // the container has started, or the task was sent to its executor
	WaitingForRestart                // the container has stopped; waiting for a leader or for the backoff
	Terminated                       // the task has a terminal status
)

// Task is the state of a task from its launch until its terminal update is acknowledged.
type Task struct {
	Key       checkpoint.Key
	Framework *Framework
	Launch    *checkpoint.Launch
	Executor  *Executor
	Claim     *inventory.Claim
	order     uint64

	Phase           Phase // changed only by SetPhase
	Container       isolate.Status
	Measured        bool
	FinalMemory     state.FinalMemory
	Cancel          context.CancelCauseFunc // cancels the start job
	Kill            *Kill
	CompletionTimer *time.Timer // timer that kills the task after max_completion_time
	Checks          checks.Checks
	OutputFiles     []outputs.File // cached, because the files of all tasks are listed after each start
	Offline         tasklabel.OfflinePolicy
	Restart         Restart
	StepsDone       int // init steps that have succeeded since the task last started; not checkpointed

	Hooks          *HookRun            // nil unless hooks are running
	HookContainers map[isolate.ID]bool // whether each is measured; includes hooks that have exited

	// Rejected is true if the task was rejected and never started. Such a task is not checkpointed, so a restarted
	// agent correctly reports it as unknown.
	Rejected bool
	Updates  []*Update // acknowledged and pending updates, oldest first
	Acked    int       // number of acknowledged entries in Updates
	Delivery leader.Delivery

	// Replaced holds the UUIDs of the updates that DropRepeated has dropped. An executor may resend those updates after
	// it reconnects. They are out of date and must not reach the framework.
	Replaced [][]byte
}

// SetPhase moves the task to the given phase, unless the task has already ended.
func (t *Task) SetPhase(p Phase) {
	if t.Phase != Terminated {
		t.Phase = p
	}
}

// Info returns the TaskInfo that the framework submitted.
func (t *Task) Info() *mesos.TaskInfo { return t.Launch.GetTask() }

func (t *Task) ContainerID() isolate.ID { return isolate.ID(t.Launch.GetContainerId()) }

// SupervisorHandle returns the handle by which the supervisor knows the task's container.
func (t *Task) SupervisorHandle() supervise.Container {
	mainOnly := spec.SignalMainOnly(t.Framework.Info, t.Info())
	return supervise.Container{ID: t.ContainerID(), Owner: t.Framework.ID, SignalMainOnly: mainOnly}
}

// ContainerPath returns the ID of t's container, prefixed with the IDs of its parents.
func (t *Task) ContainerPath() string { return t.Launch.GetContainerId() }

// pid returns the host PID of the first process in the task's container, or 0 if the container has not started.
func (t *Task) pid() int {
	if t.Executor.AgentManaged() {
		return t.Container.PID
	}
	return t.Executor.Container.PID
}

func (t *Task) revocable() bool { return t.Claim.Revocable.Scalar("cpus") > 0 }

// Evicted reports whether the task is being killed, or was killed, to reclaim its resources.
func (t *Task) Evicted() bool { return t.Kill != nil && t.Kill.Preempted != "" }

// State returns the task's latest state that has been checkpointed, or acknowledged despite a dead disk.
func (t *Task) State() mesos.TaskState {
	for i, u := range slices.Backward(t.Updates) {
		if u.Durable || i < t.Acked {
			return u.Status.GetState()
		}
	}
	return mesos.TaskState_TASK_STAGING
}

// HasReached reports whether t has ever been in the given state.
func (t *Task) HasReached(state mesos.TaskState) bool {
	for _, u := range t.Updates {
		if u.Status.GetState() == state {
			return true
		}
	}
	return false
}

// Update is one status update of a task.
type Update struct {
	Status    *mesos.TaskStatus
	Durable   bool
	OnDurable func()            // called after the update is checkpointed; may be nil
	bare      *mesos.TaskStatus // cached result of withoutData
}

// withoutData returns the status without its data field. All recipients except the framework get this version, because
// the data can be arbitrarily large and a registration has to fit all tasks into one message. Mesos also clears the
// field (MESOS-1746).
func (u *Update) withoutData() *mesos.TaskStatus {
	if u.Status.Data == nil {
		return u.Status
	}
	if u.bare == nil {
		u.bare = proto.CloneOf(u.Status)
		u.bare.Data = nil
	}
	return u.bare
}

// Done reports whether t's terminal update has been acknowledged, even if the acknowledgement is not checkpointed yet.
// The framework may then reuse the task's ID, and also the executor's ID if the executor has exited.
func (t *Task) Done() bool {
	return t.Delivery.Acknowledged && t.Updates[t.Acked].Status.GetState().Terminal()
}

// DropRepeated drops the second-to-last acknowledged update if it has the same state as the last acknowledged update.
// Package checkpoint applies the same rule to the checkpointed state.
func (t *Task) DropRepeated() {
	const kept = 64 // maximum length of t.Replaced
	if i := t.Acked - 2; i >= 0 && t.Updates[i].Status.GetState() == t.Updates[i+1].Status.GetState() {
		t.Replaced = append(t.Replaced[max(0, len(t.Replaced)+1-kept):], t.Updates[i].Status.GetUuid())
		t.Updates = slices.Delete(t.Updates, i, i+1)
		t.Acked--
	}
}

// UpdateRecord returns the journal record for one of the task's status updates.
func UpdateRecord(t *Task, s *mesos.TaskStatus) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Update{Update: &checkpoint.Update{
		FrameworkId: t.Launch.GetFrameworkId(), Status: s,
	}}}
}

// UpdateMessage returns the message that sends one of the task's status updates to the leader.
func UpdateMessage(t *Task, s *mesos.TaskStatus, latest mesos.TaskState) *protocol.AgentToMaster {
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: t.Launch.GetFrameworkId(), Status: s, LatestState: &latest,
	}}}
}

// UpdateQueueFull reports whether the task has reached the limit on unacknowledged updates. Only a terminal update is
// then still accepted.
func (t *Task) UpdateQueueFull() bool {
	waiting, size := t.Updates[t.Acked:], 0
	for _, u := range waiting {
		size += proto.Size(u.Status)
	}
	return len(waiting) >= maxUnacknowledged || size > maxUnacknowledgedBytes
}

// Limits on the unacknowledged updates of one task. A framework can be disconnected for a long time, and an executor
// that keeps sending updates must not fill the disk or memory.
const (
	maxUnacknowledged      = 1024
	maxUnacknowledgedBytes = 8 << 20
)

// Restart is the state of a task's restarts while the agent has no leader.
type Restart struct {
	History  tasklabel.OfflineRestarts
	Exit     *verdict.Verdict // the withheld verdict of the last run; nil unless a restart is due or in progress
	ExitTime time.Time
	Pending  bool          // a reboot has made a restart necessary
	Delay    time.Duration // the current backoff
	Timer    *time.Timer   // fires at the restart, or at the end of the grace period of Stopping

	Stopping *RestartCause                     // why the container is being stopped for a restart, or nil
	Waiters  []func(restarted bool, err error) // receive the outcome of the next attempt

	MayBeInitStep bool // the recovered container's status is unreadable, so it may not be running the task's command
}

// RestartCause is the reason for which the agent stops a running container in order to restart it.
type RestartCause struct {
	Reason     string // completes "it was killed because", or describes the hook's failure
	Unhealthy  bool
	HookFailed bool // a post_start hook has failed, so the task fails whether or not it may be restarted
}

// NotifyWaiters reports the outcome of an attempt. restarted is false without an error if the task has terminated.
func (r *Restart) NotifyWaiters(restarted bool, err error) {
	for _, notify := range r.Waiters {
		notify(restarted, err)
	}
	r.Waiters = nil
}

// Stop cancels the timer.
func (r *Restart) Stop() {
	if r.Timer != nil {
		r.Timer.Stop()
	}
}

// Kill describes a requested kill of a task and its progress.
type Kill struct {
	At              time.Time // when SIGTERM is due
	Grace           time.Duration
	TimedOut        bool              // the task exceeded its max_completion_time
	Preempted       string            // reason for preemption; "" if the task was not preempted
	Unhealthy       string            // health check failure that caused the kill, or ""
	Offline         string            // how long the agent has had no leader, if that caused the kill
	FailedGroupTask string            // ID of the task in its group whose failure caused the kill, or ""; not checkpointed
	NetworkReplaced bool              // the container whose network it has joined was replaced; not checkpointed
	SkipPreStop     bool              // a repeated kill is a preemption; not checkpointed
	Operator        *string           // operator who requested the kill; nil if there was none
	Policy          *mesos.KillPolicy // kill policy sent to the executor; if nil, the task's own policy applies

	Stage KillStage   // not checkpointed, so a restarted agent sends SIGTERM again
	Timer *time.Timer // ends the current stage
}

// KillStage is the progress of a kill in which the agent signals the container itself. The stage only increases.
type KillStage int

const (
	KillRequested     KillStage = iota // the kill is not checkpointed yet, or the container is not running yet
	KillShutdownDelay                  // any TASK_KILLING has been reported; the task runs until Kill.At
	KillDraining                       // waiting for requests in progress; skipped without a drain timeout
	KillPreStop                        // any pre_stop hooks are running; their end becomes Kill.At
	KillGracePeriod                    // any SIGTERM has been sent; SIGKILL is due at Kill.At plus Kill.Grace
)

// DrainTimeout returns how long SIGTERM may be postponed beyond At while the task has requests in progress.
func (k *Kill) DrainTimeout() time.Duration {
	if k.Grace == 0 || k.Preempted != "" || k.Stage >= KillPreStop {
		return 0
	}
	return time.Duration(max(k.Policy.GetDrainTimeout().GetNanoseconds(), 0))
}

// Stop cancels the timer for the next signal. It may be called on a nil Kill.
func (k *Kill) Stop() {
	if k != nil && k.Timer != nil {
		k.Timer.Stop()
	}
}

// KillVerdict returns the terminal status for a task that terminated because it was killed.
func (t *Task) KillVerdict(message string) verdict.Verdict {
	k := t.Kill
	if k.Preempted != "" {
		return verdict.Preempted(t.Framework.Info, k.Preempted)
	}
	v := verdict.Verdict{State: mesos.TaskState_TASK_KILLED, Source: mesos.TaskStatus_SOURCE_EXECUTOR, Message: message}
	if k.TimedOut {
		v.State, v.Reason = mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED.Enum()
		v.Message += fmt.Sprintf("; it was killed because it ran for longer than its max_completion_time of %s", time.Duration(t.Info().GetMaxCompletionTime().GetNanoseconds()))
		return v
	}
	if k.FailedGroupTask != "" {
		v.Message += fmt.Sprintf("; it was killed because task '%s' of its group did not finish", k.FailedGroupTask)
	}
	if k.NetworkReplaced {
		v.Message += "; it was killed because the container whose network it shares was replaced"
	}
	if k.Offline != "" {
		v.Message += "; it was killed because its " + k.Offline
	}
	if k.Operator != nil {
		v.Message += strings.TrimSuffix("; it was killed by operator "+*k.Operator, " ")
	}
	if k.Unhealthy != "" {
		v.Healthy, v.Message = new(false), message+"; it was killed because its "+k.Unhealthy
	}
	return v
}

// WritesToVolume reports whether the task can write to storage that outlasts it.
func (t *Task) WritesToVolume() bool {
	if len(t.Claim.Volumes) > 0 || len(t.PodVolumes()) > 0 {
		return true
	}
	return slices.ContainsFunc(t.Info().GetContainer().GetVolumes(), func(v *mesos.Volume) bool {
		source := v.GetSource()
		lasts := path.IsAbs(v.GetHostPath()) || source.GetDockerVolume() != nil || source.GetCsiVolume() != nil
		return lasts && v.GetMode() == mesos.Volume_RW
	})
}

// PodVolumes returns the volumes of the task's pod that the task mounts in full and read-write. The task's user becomes
// their owner, because the pod's own container runs no command.
func (t *Task) PodVolumes() []volume.Volume {
	if !t.Executor.AgentManaged() {
		return nil
	}
	var list []volume.Volume
	for _, v := range t.Executor.Claim.Volumes {
		if slices.ContainsFunc(t.Info().GetContainer().GetVolumes(), func(s *mesos.Volume) bool {
			return sandbox.IsParentVolume(s) && s.GetMode() == mesos.Volume_RW && path.Clean(s.GetSource().GetSandboxPath().GetPath()) == v.Target
		}) {
			list = append(list, v)
		}
	}
	return list
}
