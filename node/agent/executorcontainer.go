package agent

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent/limitation"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// startExecutor has e's container started, and started called once it runs. Done again for one that
// exists, it finds it. own are the volumes that become its user's.
func (a *Agent) startExecutor(e *workload.Executor, own []volume.Volume, started func(s isolate.Status, measured bool)) {
	e.Advance(workload.ExecutorStarting)
	e.Size = e.Wants()
	a.published.PutExecutor(e.Key(), e.View())
	e.Cancel = a.supervisor.Start(e.Framework.ID, a.work.ExecutorSpec(e), a.prepare(e.Launch.GetUser(), own), func(s isolate.Status, measured bool, err error) {
		switch {
		case e.Exited(): // an earlier daemon's had, as its tasks have told meanwhile
			a.destroy(e.Supervised(), measured, e.Info().GetResources())
		case err != nil:
			if e.Stop == nil {
				a.counts.LaunchFailures.Add(1)
			}
			a.executorExited(e, isolate.Exit{Message: err.Error(), Lost: true})
		default:
			started(s, measured)
		}
	})
}

// executorAttached: e's container is known to run, or to have run.
func (a *Agent) executorAttached(e *workload.Executor, s isolate.Status, measured bool) {
	e.Advance(workload.ExecutorRunning)
	e.Container, e.Measured = s, measured
	a.supervisor.AwaitExit(e.ContainerID(), func(exit isolate.Exit, err error) {
		if err != nil {
			exit = isolate.Exit{Lost: true, Message: "its container is gone"}
		}
		a.executorExited(e, exit)
	})
	a.published.PutExecutor(e.Key(), e.View())
}

// resizeExecutor gives e's container, and its sandbox, what they are to have by now, and reports whether
// that is under way; then is called afterwards. Tasks that wait for it are dropped if it fails.
func (a *Agent) resizeExecutor(e *workload.Executor, then func()) bool {
	want, old := e.Wants(), e.Size
	if e.Resizing || want.Equal(old) {
		return e.Resizing
	}
	e.Resizing = true
	var own []volume.Volume
	for _, t := range e.Sorted() {
		if t.Phase == workload.WaitingForExecutor {
			own = append(own, a.ownVolumes(t)...)
		}
	}
	added := slices.DeleteFunc(slices.Clone(want.Volumes), func(v volume.Volume) bool {
		return slices.Contains(old.Volumes, v)
	})
	a.supervisor.Control(e.Framework.ID, func() {
		_, disk := limitation.SandboxDisk(want.Resources.Proto())
		a.sandboxes.Bound(e.Launch.GetDirectory(), disk)
		err := a.driver.Resize(e.ContainerID(), want.Resources, want.Limits)
		if err == nil && !e.AgentManaged() {
			err = a.volumes.Verify(volume.Mounts(added))
		}
		if err == nil && !e.AgentManaged() {
			err = a.driver.Remount(e.ContainerID(), volume.Mounts(old.Volumes), volume.Mounts(want.Volumes), a.boundVolumes(own))
		}
		if a.ctx.Err() == nil {
			a.loop.Post(func() {
				e.Resizing, e.Size = false, want
				if err != nil && e.Running() {
					a.log.Warn("container does not get what it is to have", "container_id", e.ContainerID(), "err", err)
					a.dropUnfitting(e, err)
				}
				then()
			})
		}
	})
	return true
}

func (a *Agent) dropUnfitting(e *workload.Executor, err error) {
	for _, t := range e.Sorted() {
		if t.Phase == workload.WaitingForExecutor {
			a.endUnfitting(t, err.Error())
		}
	}
}

// endUnfitting ends a task that its executor's container cannot be made fit for.
func (a *Agent) endUnfitting(t *workload.Task, why string) {
	a.end(t, verdict.ByAgent(verdict.Dropped(t.Framework.Info), mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED,
		fmt.Sprintf("Failed to update resources for container: %s", why)))
}

// endExecutor has e, which has ended or needs no longer run, and all its tasks end with the verdict v.
func (a *Agent) endExecutor(e *workload.Executor, v verdict.Verdict, exit isolate.Exit) {
	e.Stop = &workload.ExecutorStop{Verdict: &v}
	a.executorExited(e, exit)
}

// executorExited: e has ended, and with it all tasks that have not.
func (a *Agent) executorExited(e *workload.Executor, exit isolate.Exit) {
	if e.Exited() {
		return
	}
	if e.State == workload.ExecutorStarting {
		e.Cancel(errKilled)
	}
	e.Advance(workload.ExecutorExited)
	e.Status = verdict.WaitStatus(exit)
	e.Control.Exited()
	v := verdict.Executor{
		Framework: e.Framework.Info, Resources: e.Size.Resources, Ran: e.Container.PID != 0, Left: e.Control.LeftByDaemon(),
	}.OfTasks(exit)
	if e.Stop != nil && e.Stop.Verdict != nil {
		v = *e.Stop.Verdict
	}
	for _, t := range e.Sorted() {
		if t.Phase == workload.Starting {
			t.Cancel(errKilled)
		}
		if t.Kill != nil && e.AgentManaged() {
			a.end(t, t.Killed(v.Message))
		} else {
			a.end(t, v)
		}
	}
	a.containers.EndWithin(e.Launch.GetContainerId())
	a.release(e.Claim)
	a.admitWaiting()
	a.published.PutExecutor(e.Key(), e.View())
	change := e.Change()
	change.Status = &e.Status
	a.journal.Append(a.loop.Then(func() { a.executorExitPersisted(e) }), workload.ChangeRecord(change))
	a.log.Info("executor ended", "framework_id", e.Framework.ID, "executor_id", e.ID, "status", e.Status, "message", v.Message)
}

// executorExitPersisted: the end of e and of its tasks is on disk.
func (a *Agent) executorExitPersisted(e *workload.Executor) {
	e.Advance(workload.ExecutorExitPersisted)
	a.destroy(e.Supervised(), e.Measured, e.Info().GetResources())
	a.reportExit(e)
}

// reportExit tells the leader that e has ended, once that is on disk; if it cannot now,
// after the next registration.
func (a *Agent) reportExit(e *workload.Executor) {
	if e.State != workload.ExecutorExitPersisted {
		return
	}
	if a.purging || e.Framework.Shutdown || a.link.Registered && a.sendExited(e) {
		e.Advance(workload.ExecutorExitReported)
	}
	a.settleExecutor(e)
}

func (a *Agent) sendExited(e *workload.Executor) bool {
	return a.link.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorExited{ExecutorExited: &protocol.ExecutorExited{
		FrameworkId: e.Launch.GetFrameworkId(), ExecutorId: e.Info().GetExecutorId(), Status: proto.Int32(e.Status),
	}}})
}
