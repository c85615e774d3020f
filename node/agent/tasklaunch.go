package agent

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/crash"
	"muster/node/agent/checkpoint"
	"muster/node/agent/leader"
	"muster/node/agent/sandbox"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// launch checkpoints tasks of one executor, together, and has them started. What is on disk before anything
// starts is never run twice: the driver runs a container once per ID.
func (a *Agent) launch(tasks []*workload.Task) {
	f, e, now := tasks[0].Framework, tasks[0].Executor, time.Now()
	records := []*checkpoint.Record{{Record: &checkpoint.Record_Framework{Framework: f.Info}}}
	if !e.IsCommandTask() && f.Executors[e.ID] != e {
		a.placeExecutor(e, now)
	}
	if !e.IsCommandTask() && e.State == workload.ExecutorNew { // again, where what it was to be written with may fail
		records = append(records, &checkpoint.Record{Record: &checkpoint.Record_ExecutorLaunch{ExecutorLaunch: e.Launch}})
	}
	for _, t := range tasks {
		a.placeTask(t, now)
		a.claimOrWait(t)
		a.counts.Launches.Add(1)
		records = append(records, &checkpoint.Record{Record: &checkpoint.Record_Launch{Launch: t.Launch}})
		if e.AgentManaged() {
			s := a.work.Status(t, mesos.TaskState_TASK_STARTING, mesos.TaskStatus_SOURCE_EXECUTOR)
			t.Updates = append(t.Updates, &workload.Update{Status: s})
			records = append(records, workload.UpdateRecord(t, s))
		}
		a.published.PutTask(t.Key, a.work.View(t))
	}
	a.journal.Try(func(err error) {
		a.loop.Post(func() {
			for _, t := range tasks {
				a.launched(t, err)
			}
		})
	}, records...)
}

// placeExecutor gives a new executor its container and sandbox.
func (a *Agent) placeExecutor(e *workload.Executor, now time.Time) {
	e.Launch.ContainerId = proto.String(uuid.NewString())
	e.Launch.Directory = proto.String(a.sandboxDir(e, e.Launch.GetContainerId()))
	e.Launch.TimeNanoseconds, e.Launch.Token = proto.Int64(now.UnixNano()), proto.String(a.newToken(e))
	a.addExecutor(e)
	a.published.PutExecutor(e.Key(), e.View())
}

// placeTask says where t runs: a command task in a container of its own.
func (a *Agent) placeTask(t *workload.Task, now time.Time) {
	t.Launch.TimeNanoseconds = proto.Int64(now.UnixNano())
	e, id := t.Executor, uuid.NewString()
	switch {
	case e.IsCommandTask():
		t.Launch.ContainerId, t.Launch.Directory = &id, proto.String(a.sandboxDir(e, id))
	case e.AgentManaged(): // a container nested in that of its executor
		t.Launch.ContainerId = proto.String(e.Launch.GetContainerId() + "." + id)
		t.Launch.Directory = proto.String(sandbox.Nested(e.Launch.GetDirectory(), id))
	default:
		t.Launch.ContainerId, t.Launch.Directory = e.Launch.ContainerId, e.Launch.Directory
	}
}

// claimOrWait claims t's resources, or has it wait for them.
func (a *Agent) claimOrWait(t *workload.Task) {
	if a.fits(t) {
		a.take(t)
		return
	}
	a.waiting = append(a.waiting, t)
}

// launched: t's launch is on disk, or cannot be written.
func (a *Agent) launched(t *workload.Task, err error) {
	if t.Phase == workload.Ended { // with its executor, meanwhile
		if t.Executor.AgentManaged() { // what is told of it begins with STARTING
			a.written(t, t.Updates[0])
		}
		return
	}
	if err != nil {
		t.Delivery.Stop() // while the disk hung STARTING may have been told
		t.Updates, t.Acked, t.Delivery = nil, 0, leader.Delivery{}
		a.removeWaiting(t)
		a.refuse(t, &refusal{verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			fmt.Sprintf("the agent cannot checkpoint the task: %v", err)})
		return
	}
	crash.At(crash.LaunchWritten)
	t.Executor.Advance(workload.ExecutorPersisted)
	if len(t.Updates) > 0 {
		a.written(t, t.Updates[0])
	}
	a.advance(t)
}

// advance starts t unless it must wait or was killed meanwhile.
func (a *Agent) advance(t *workload.Task) {
	switch {
	case t.Kill != nil:
		a.neverStarted(t)
	case t.Claim.Taken():
		t.Executor.Runner.Run(t)
	default:
		t.Enter(workload.WaitingForResources)
		if !a.failIfImpossible(t) {
			a.log.Info("task waits for its volumes, or for resources of a removed framework", "framework_id", t.Key.Framework, "task_id", t.Key.Task)
		}
	}
}

// admitWaiting starts the tasks whose resources have become free.
func (a *Agent) admitWaiting() {
	waiting := a.waiting
	a.waiting = nil
	for _, t := range waiting {
		if t.Phase == workload.Ended || a.failIfImpossible(t) { // one before it may have taken it along
			continue
		}
		if a.claimOrWait(t); t.Claim.Taken() && t.Phase == workload.WaitingForResources {
			t.Executor.Runner.Run(t)
		}
	}
}

// failIfImpossible ends a task that waits for what will not be: the operation that was to make
// it has failed. It reports false while there is hope.
func (a *Agent) failIfImpossible(t *workload.Task) bool {
	needs := t.Claim.All.Add(t.Executor.Claim.All)
	switch {
	case a.inventory.Has(needs):
		return false
	case t.Phase == workload.Writing:
		a.waiting = append(a.waiting, t) // its turn comes when it is written
		return true
	}
	a.end(t, verdict.ByAgent(verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_INVALID_OFFERS,
		fmt.Sprintf("task needs %v, which the agent's %v do not have", needs.Unallocate(), a.inventory.Total)))
	return true
}

func (a *Agent) removeWaiting(t *workload.Task) {
	for i, h := range a.waiting {
		if h == t {
			a.waiting = append(a.waiting[:i:i], a.waiting[i+1:]...)
			return
		}
	}
}

// start has t's container started. Done again for a container that exists, it
// finds it.
func (a *Agent) start(t *workload.Task) {
	t.Enter(workload.Starting)
	prepare := a.prepare(t.Launch.GetUser(), a.ownVolumes(t))
	t.Cancel = a.supervisor.Start(t.Framework.ID, a.work.Spec(t), func(spec *isolate.Spec) error {
		if err := prepare(spec); err != nil || spec.Parent == "" {
			return err
		}
		if err := sandbox.LinkTask(*spec, t.Key.Task); err != nil {
			a.log.Warn("sandbox cannot be found by its task's ID", "task_id", t.Key.Task, "err", err)
		}
		return nil
	}, func(s isolate.Status, measured bool, err error) { a.startDone(t, s, measured, err) })
}

// prepare returns what is done as a job before a container starts that has its user's volumes own.
func (a *Agent) prepare(user string, own []volume.Volume) func(*isolate.Spec) error {
	return func(spec *isolate.Spec) error {
		if err := a.sandboxes.Make(*spec, a.owner(spec.Container, user)); err != nil {
			return err
		}
		spec.Own = a.boundVolumes(own)
		crash.At(crash.SandboxMade)
		return nil
	}
}

// thawing is how long a task waits at a time for its pod, which stands still for others.
const thawing = 5 * time.Second

// startDone: t's container was started, or cannot be.
func (a *Agent) startDone(t *workload.Task, s isolate.Status, measured bool, err error) {
	if t.Phase == workload.Ended { // with its executor, meanwhile
		a.destroy(t.Supervised(), measured, t.Info().GetResources())
		return
	}
	if err != nil {
		if t.Kill != nil {
			a.neverStarted(t)
			return
		}
		if p, nested := t.Executor.Runner.(*pod); nested && errors.Is(err, isolate.ErrFrozen) {
			t.Enter(workload.WaitingForExecutor)
			a.loop.After(thawing, p.deliver)
			return
		}
		a.counts.LaunchFailures.Add(1)
		a.end(t, verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			fmt.Sprintf("Failed to launch container: %v", err)))
		return
	}
	a.attached(t, s, measured)
}

// attached: t's container is known to run, or to have run.
func (a *Agent) attached(t *workload.Task, s isolate.Status, measured bool) {
	t.Enter(workload.Running)
	t.Container, t.Measured = s, measured
	if t.Executor.AgentManaged() {
		a.outputWatcher.Begun(a.taskOutputs(t))
	}
	a.watch(t)
	if t.Kill != nil {
		a.beginKill(t)
		return
	}
	resumed := t.Was(mesos.TaskState_TASK_RUNNING)
	if !resumed {
		a.report(t, a.work.Status(t, mesos.TaskState_TASK_RUNNING, mesos.TaskStatus_SOURCE_EXECUTOR))
	}
	a.published.PutTask(t.Key, a.work.View(t))
	a.limitTime(t)
	a.beginChecks(t, resumed)
}

// limitTime ends t when it has run for max_completion_time.
func (a *Agent) limitTime(t *workload.Task) {
	if t.Info().GetMaxCompletionTime().GetNanoseconds() <= 0 {
		return // 0 is no limit. Mesos: src/launcher/executor.cpp, CommandExecutor::launch.
	}
	began := t.Container.Started
	if began.IsZero() {
		began = time.Now()
	}
	left := time.Until(began.Add(time.Duration(t.Info().GetMaxCompletionTime().GetNanoseconds())))
	t.Limit = a.loop.After(max(left, 0), func() { a.kill(t, workload.Kill{Completion: true}) })
}

// owner is to whom a container's sandbox is given before it starts: "" if
// only its image may know its user.
func (a *Agent) owner(c *mesos.ContainerInfo, user string) string {
	if supervise.HasImage(c) {
		if _, _, err := a.cfg.lookup(user); err != nil {
			return ""
		}
	}
	return user
}
