package agent

import (
	"errors"
	"fmt"
	"time"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/isolate/lib/crash"
	"muster/node/agent/sandbox"
	"muster/node/agent/state"
	"muster/node/agent/supervise"
	"muster/node/agent/verdict"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// start starts a task's container in a background job, which ends with startDone. If the container already exists,
// start reattaches to it. Every path sets t.Cancel, which a kill calls in the phase Starting.
func (a *Agent) start(t *workload.Task) {
	t.SetPhase(workload.Starting)

	// Wait for the tasks that this one depends on. Both waits poll, and then call start again.
	if service := a.startup.Awaited(orderedTask(t)); service != "" {
		a.log.Info("task is waiting for a dependency on this node", "task_id", t.Key.Task, "service", service)
		a.awaitDependencies(t)
		return
	}
	container := a.work.Spec(t)
	ownerName, owner := a.work.NetworkOwner(t)
	if owner != nil {
		container.NetworkOf = owner.ContainerID()
	} else if ownerName != "" {
		a.awaitNetworkOwner(t, time.Now().Add(networkOwnerTimeout))
		return
	}

	// The job runs outside the event loop, so read the task's state for it now.
	prepareSandbox := a.prepare(t.User(), a.volumesToChown(t), t)
	egressPolicy := a.egressOf(t)
	view := a.work.View(t)
	if a.cfg.Inputs != nil {
		container.Inputs = a.cfg.Inputs(view)
	}

	prepare := func(spec *isolate.Spec) error {
		if a.cfg.AwaitEgress != nil {
			if err := a.cfg.AwaitEgress(a.ctx, view.Framework, t.Key.Task); err != nil {
				return err
			}
		}
		spec.Egress = egressPolicy()
		spec.Boot = a.boot
		a.protectBeforeStart(spec, view)

		if err := prepareSandbox(spec); err != nil {
			return err
		}
		if spec.Parent != "" {
			if err := sandbox.LinkTask(*spec, t.Key.Task); err != nil {
				a.log.Warn("failed to link sandbox by task ID", "task_id", t.Key.Task, "err", err)
			}
		}
		return nil
	}
	done := func(s isolate.Status, measured bool, err error) { a.startDone(t, s, measured, err) }
	t.Cancel = a.supervisor.Start(t.Framework.ID, container, prepare, done)
}

// startDone handles the result of starting a task's container.
func (a *Agent) startDone(t *workload.Task, s isolate.Status, measured bool, err error) {
	switch {
	case t.Phase == workload.Terminated: // the task terminated with its executor in the meantime
		a.destroy(t.SupervisorHandle(), measured, t.Info().GetResources())
	case err != nil:
		a.handleStartError(t, err)
	case t.PendingStep() != nil: // the container runs an init step; start is called again when that has succeeded
		a.stepStarted(t, s, measured)
	default:
		a.attached(t, s, measured)
	}
}

// frozenPodRetry is the delay before a task's start is retried while its pod is frozen.
const frozenPodRetry = 5 * time.Second

// handleStartError retries or finishes a task whose container did not start.
func (a *Agent) handleStartError(t *workload.Task, err error) {
	// Two errors are not launch failures: a kill cancels the start, and a frozen pod only postpones it.
	if t.Kill != nil {
		a.neverStarted(t)
		return
	}
	p, inPod := t.Executor.Runner.(*pod)
	if inPod && errors.Is(err, isolate.ErrFrozen) {
		t.SetPhase(workload.WaitingForExecutor)
		a.loop.After(frozenPodRetry, p.deliver)
		return
	}

	// Revocable tasks get only idle CPU time, so a busy node can starve one while it starts.
	if errors.Is(err, isolate.ErrStartTimeout) && t.Claim.Revocable.Scalar("cpus") > 0 && t.Restart.Exit == nil {
		a.finishTask(t, verdict.Preempted(t.Framework.Info, "the node had no idle CPU time to start the container"))
		return
	}

	a.counts.LaunchFailures.Add(1)
	if t.Restart.Exit != nil {
		a.restartFailed(t, err)
		return
	}

	v := verdict.ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
		"Failed to launch container: "+isolate.StartFailureReason(err))
	v.Labels = generation.FailureLabels(err)
	if t.RanStep() {
		a.startFailed(t, v)
		return
	}
	a.finishTask(t, v)
}

// attached is called once a task's container is known to have started. It continues with commandStarted, after any
// post_start hooks. If the task is being killed, it continues the kill instead.
func (a *Agent) attached(t *workload.Task, s isolate.Status, measured bool) {
	t.SetPhase(workload.Running)
	t.Container = s
	t.Measured = measured
	t.FinalMemory = state.FinalMemory{}
	restarted := t.Restart.Exit != nil
	if restarted {
		a.recordRestart(t)
	}

	// Watch the container even if the task is being killed, because its exit completes the kill.
	if t.Executor.AgentManaged() {
		a.outputWatcher.ContainerStarted(a.taskOutputs(t))
	}
	a.watch(t)
	if t.Kill != nil {
		a.advanceKill(t)
		return
	}

	recovered := t.HasReached(mesos.TaskState_TASK_RUNNING) && !restarted
	a.runPostStart(t, recovered, func() { a.commandStarted(t, restarted) })
	a.killInReplacedNetworks(t)
}

// commandStarted reports TASK_RUNNING and starts the task's checks. restarted is true after an offline restart.
func (a *Agent) commandStarted(t *workload.Task, restarted bool) {
	if restarted {
		t.Restart.NotifyWaiters(true, nil)
	}

	// A task that resumes after a restart of the daemon or of its container has already reported TASK_RUNNING.
	resumed := t.HasReached(mesos.TaskState_TASK_RUNNING)
	a.watchPorts(t, resumed) // must precede the first TASK_RUNNING
	if !resumed {
		a.report(t, a.work.Status(t, mesos.TaskState_TASK_RUNNING, mesos.TaskStatus_SOURCE_EXECUTOR))
	}
	a.published.PutTask(t.Key, a.work.View(t))

	a.startCompletionTimer(t)
	a.beginChecks(t, resumed && !restarted)
	a.reportRestarts(t)
}

// protectBeforeStart adds Config.ProtectTask to spec.BeforeStart, at which point the container has its address.
func (a *Agent) protectBeforeStart(spec *isolate.Spec, t *state.Task) {
	if a.cfg.ProtectTask == nil {
		return
	}
	next := spec.BeforeStart
	spec.BeforeStart = func() error {
		if err := a.cfg.ProtectTask(t); err != nil {
			return err
		}
		if next == nil {
			return nil
		}
		return next()
	}
}

// egressOf returns a function that reads a task's current egress policy. Any goroutine may call that function.
func (a *Agent) egressOf(t *workload.Task) func() *egress.Policy {
	framework, task := t.Framework.Info, t.Key.Task
	return func() *egress.Policy {
		if a.cfg.Egress == nil {
			return nil
		}
		return a.cfg.Egress(framework, task)
	}
}

// prepare returns the function that the start job runs before it starts a container. The function creates the sandbox
// and applies volume quotas. own lists the volumes to chown to the container's user.
func (a *Agent) prepare(user string, own []volume.Volume, tasks ...*workload.Task) func(*isolate.Spec) error {
	useVolumes := a.useVolumes(tasks...)
	record := launchRecord(tasks)
	return func(spec *isolate.Spec) error {
		if len(spec.Volumes)+len(spec.Container.GetVolumes()) > 0 {
			a.awaitVolumeChange()
		}
		if err := useVolumes(); err != nil {
			return err
		}
		if err := a.sandboxes.Create(*spec, a.sandboxOwner(spec.Container, user)); err != nil {
			return err
		}
		if record != nil && spec.Parent == "" {
			if err := sandbox.RecordLaunch(spec.Sandbox, record); err != nil {
				return fmt.Errorf("create sandbox: %w", err)
			}
		}
		spec.ChownDirs = a.applyVolumeQuotas(own)
		crash.At(crash.SandboxCreated)
		return nil
	}
}

// startCompletionTimer kills a task when it has run for max_completion_time.
func (a *Agent) startCompletionTimer(t *workload.Task) {
	if t.Info().GetMaxCompletionTime().GetNanoseconds() <= 0 {
		return // 0 is no limit. Mesos: src/launcher/executor.cpp, CommandExecutor::launch.
	}
	began := t.Container.Started
	if began.IsZero() {
		began = time.Now()
	}
	left := time.Until(began.Add(time.Duration(t.Info().GetMaxCompletionTime().GetNanoseconds())))
	t.CompletionTimer = a.loop.After(max(left, 0), func() { a.kill(t, workload.Kill{TimedOut: true}) })
}

// sandboxOwner returns the user who should own a container's sandbox before the container starts. It returns "" if the
// host does not know the user, who may exist only in the container's image.
func (a *Agent) sandboxOwner(c *mesos.ContainerInfo, user string) string {
	if supervise.HasImage(c) {
		if _, _, err := a.cfg.lookup(user); err != nil {
			return ""
		}
	}
	return user
}
