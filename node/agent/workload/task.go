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
	"muster/node/agent/sandbox"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Phase is how far a task has come.
type Phase int

const (
	Writing             Phase = iota // its launch is not on disk yet
	WaitingForResources              // tasks of a removed framework still use them, or its volumes are not made
	WaitingForExecutor               // its pod's container, or its program, is not ready for it
	Starting                         // a job starts its container
	Running                          // its container was started, or its executor was given it
	Ended                            // its terminal status was decided
)

// Task is one that is not both terminal and acknowledged.
type Task struct {
	Key       checkpoint.Key
	Framework *Framework
	Launch    *checkpoint.Launch
	Executor  *Executor
	Claim     *inventory.Claim
	order     uint64

	Phase     Phase // changed by Enter alone
	Container isolate.Status
	Measured  bool
	Cancel    context.CancelCauseFunc // of the start job
	Kill      *Kill
	Limit     *time.Timer // max_completion_time
	Checks    checks.Checks

	// A refusal says that nothing was ever started. It is kept in memory alone:
	// should the agent die, it truly knows nothing of the task.
	Refusal  bool
	Updates  []*Update // all
	Acked    int       // so many of updates
	Delivery leader.Delivery

	// UUIDs of updates that were forgotten for later ones. An executor whose connection broke says them
	// again, and the framework is not to hear the past.
	Replaced [][]byte
}

// Enter takes t to another phase, unless it has ended.
func (t *Task) Enter(p Phase) {
	if t.Phase != Ended {
		t.Phase = p
	}
}

// Info returns what the framework asked for.
func (t *Task) Info() *mesos.TaskInfo { return t.Launch.GetTask() }

func (t *Task) ContainerID() isolate.ID { return isolate.ID(t.Launch.GetContainerId()) }

// Supervised is t's container as its supervisor knows it.
func (t *Task) Supervised() supervise.Container {
	return supervise.Container{ID: t.ContainerID(), Owner: t.Framework.ID}
}

// ContainerPath is the ID of t's container with those of its parents.
func (t *Task) ContainerPath() string { return t.Launch.GetContainerId() }

// pid is the first process of t's container, or of its executor's, on the host; 0
// until there is one.
func (t *Task) pid() int {
	if t.Executor.AgentManaged() {
		return t.Container.PID
	}
	return t.Executor.Container.PID
}

// revocable tells whether t runs on CPUs that may be taken back.
func (t *Task) revocable() bool { return t.Claim.Revocable.Scalar("cpus") > 0 }

// State is the newest state that is on disk.
func (t *Task) State() mesos.TaskState {
	for _, u := range slices.Backward(t.Updates) {
		if u.Durable {
			return u.Status.GetState()
		}
	}
	return mesos.TaskState_TASK_STAGING
}

// Was tells whether t has ever been in state.
func (t *Task) Was(state mesos.TaskState) bool {
	for _, u := range t.Updates {
		if u.Status.GetState() == state {
			return true
		}
	}
	return false
}

// Update is one status update of a task.
type Update struct {
	Status  *mesos.TaskStatus
	Durable bool
	Then    func()            // what follows when it is on disk; nil: nothing
	bare    *mesos.TaskStatus // status without data, once somebody asked for that
}

// told is what all but the framework get of an update: its data may be any amount, and a leader
// is told of all tasks at once. Mesos clears it, too (MESOS-1746).
func (u *Update) told() *mesos.TaskStatus {
	if u.Status.Data == nil {
		return u.Status
	}
	if u.bare == nil {
		u.bare = proto.CloneOf(u.Status)
		u.bare.Data = nil
	}
	return u.bare
}

// Done tells whether the end of t was acknowledged, be it not on disk yet: for its framework its ID
// is free, and its executor's if that has ended.
func (t *Task) Done() bool {
	return t.Delivery.Acknowledged && t.Updates[t.Acked].Status.GetState().Terminal()
}

// ForgetRepeated drops an acknowledged update that the next one, acknowledged too, has
// replaced: it said more of the same state. The checkpoint does the same.
func (t *Task) ForgetRepeated() {
	const kept = 64 // UUIDs
	if i := t.Acked - 2; i >= 0 && t.Updates[i].Status.GetState() == t.Updates[i+1].Status.GetState() {
		t.Replaced = append(t.Replaced[max(0, len(t.Replaced)+1-kept):], t.Updates[i].Status.GetUuid())
		t.Updates = slices.Delete(t.Updates, i, i+1)
		t.Acked--
	}
}

// UpdateRecord keeps a status update of t.
func UpdateRecord(t *Task, s *mesos.TaskStatus) *checkpoint.Record {
	return &checkpoint.Record{Record: &checkpoint.Record_Update{Update: &checkpoint.Update{
		FrameworkId: t.Launch.GetFrameworkId(), Status: s,
	}}}
}

// UpdateMessage tells the leader of one.
func UpdateMessage(t *Task, s *mesos.TaskStatus, latest mesos.TaskState) *protocol.AgentToMaster {
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: t.Launch.GetFrameworkId(), Status: s, LatestState: &latest,
	}}}
}

// Full tells whether no more updates of t are taken but its last.
func (t *Task) Full() bool {
	waiting, size := t.Updates[t.Acked:], 0
	for _, u := range waiting {
		size += proto.Size(u.Status)
	}
	return len(waiting) >= maxUnheard || size > maxUnheardBytes
}

// What an executor says of a task while its framework acknowledges nothing is bounded: the framework
// may be away for long, and what a program repeats must fill neither disk nor memory.
const (
	maxUnheard      = 1024
	maxUnheardBytes = 8 << 20
)

// Kill is the end of a task on purpose.
type Kill struct {
	At              time.Time // when SIGTERM is due
	Grace           time.Duration
	Completion      bool              // it ran longer than it may
	Preempted       string            // why what it borrowed was taken back; "" if it was not
	Unhealthy       string            // why its health check has it killed; "" if that does not
	FailedGroupTask string            // task of its group that did not finish, and so ends it; "" if none does; not kept over a restart
	Operator        *string           // who asked for it, if it was not the framework
	Policy          *mesos.KillPolicy // as its executor is told; nil: as the task says
	Begun           bool              // the framework is told
	Asked           bool              // SIGTERM was sent
	Timer           *time.Timer
}

// Stop has nothing more done to a task that has ended.
func (k *Kill) Stop() {
	if k != nil && k.Timer != nil {
		k.Timer.Stop()
	}
}

// Killed is the verdict on t, which was ended on purpose.
func (t *Task) Killed(message string) verdict.Verdict {
	k := t.Kill
	if k.Preempted != "" {
		return verdict.Preempted(t.Framework.Info, k.Preempted)
	}
	v := verdict.Verdict{State: mesos.TaskState_TASK_KILLED, Source: mesos.TaskStatus_SOURCE_EXECUTOR, Message: message}
	if k.Completion {
		v.State, v.Reason = mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED.Enum()
		v.Message += fmt.Sprintf("; it was killed because it ran for longer than its max_completion_time of %s", time.Duration(t.Info().GetMaxCompletionTime().GetNanoseconds()))
		return v
	}
	if k.FailedGroupTask != "" {
		v.Message += fmt.Sprintf("; it was killed because task '%s' of its group did not finish", k.FailedGroupTask)
	}
	if k.Operator != nil {
		v.Message += strings.TrimSuffix("; it was killed by operator "+*k.Operator, " ")
	}
	if k.Unhealthy != "" {
		v.Healthy, v.Message = proto.Bool(false), message+"; it was killed because its "+k.Unhealthy
	}
	return v
}

// PodVolumes are those of t's pod of which t has all, to write. Nobody else owns them: the
// pod's own container runs no command.
func (t *Task) PodVolumes() []volume.Volume {
	if !t.Executor.AgentManaged() {
		return nil
	}
	var list []volume.Volume
	for _, v := range t.Executor.Claim.Volumes {
		if slices.ContainsFunc(t.Info().GetContainer().GetVolumes(), func(s *mesos.Volume) bool {
			return sandbox.OfParent(s) && s.GetMode() == mesos.Volume_RW && path.Clean(s.GetSource().GetSandboxPath().GetPath()) == v.Target
		}) {
			list = append(list, v)
		}
	}
	return list
}
