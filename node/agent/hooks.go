package agent

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"muster/isolate"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/node/agent/supervise"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// A Compose hook runs in a debug container, like an exec session. Its progress is not checkpointed. Instead, its
// container has a fixed ID and is kept until the result has taken effect. A restarted daemon goes through the list
// again, and the driver returns the exit status of each hook that has already run.

const (
	// minPreStopTimeout is the least time that a task's pre_stop hooks get together. A longer grace period extends it.
	minPreStopTimeout = 10 * time.Second
	// parentExitWait is how long a failure is held back if the exit of the task's container could have caused it.
	parentExitWait = time.Second
	// frozenHookRetry is the delay before a hook's start is retried while the task is frozen.
	frozenHookRetry = time.Second
)

var errHookCanceled = errors.New("hook was canceled")

// runPostStart calls succeeded when a task's post_start hooks have finished. If one fails, it stops the container.
// recovered is true if an earlier daemon may have finished the hooks.
func (a *Agent) runPostStart(t *workload.Task, recovered bool, succeeded func()) {
	hooks := t.HooksOf(workload.PostStart)
	if len(hooks) == 0 {
		succeeded()
		return
	}

	run := &workload.HookRun{Kind: workload.PostStart, Hooks: hooks}
	run.Done = func(_ time.Time, failure string) {
		if failure != "" {
			t.Restart.NotifyWaiters(false, fmt.Errorf("%w: %s", ErrRestartFailed, failure))
			a.stopForRestart(t, workload.RestartCause{Reason: failure, HookFailed: true})
			return
		}
		succeeded()
		a.destroyPostStartHooks(t, len(hooks))
	}
	t.Hooks = run
	a.published.PutTask(t.Key, a.work.View(t))

	if !t.HasReached(mesos.TaskState_TASK_RUNNING) && !t.BeganPostStart() {
		a.report(t, a.work.PostStartStatus(t)) // also publishes the address, which others need to admit the hooks
	}
	if !recovered {
		a.startHook(t, run)
		return
	}

	// The hooks of an offline restart are unfinished for as long as the first one has a container.
	a.supervisor.ReadStatus(hookHandle(t, t.HookID(run.Kind, 0)), func(_ isolate.Status, err error) {
		if t.Hooks != run {
			return
		}
		if err == nil {
			a.startHook(t, run)
			return
		}
		t.Hooks = nil
		succeeded()
	})
}

// destroyPostStartHooks removes the containers of hooks that have succeeded. A daemon that is restarted meanwhile must
// not run one again, so TASK_RUNNING is on disk first, and the first hook's container is removed before the others.
func (a *Agent) destroyPostStartHooks(t *workload.Task, count int) {
	var ids []isolate.ID
	for i := range count {
		ids = append(ids, t.HookID(workload.PostStart, i))
	}
	destroyOthers := func(err error) {
		if err != nil {
			return // the supervisor tries again
		}
		for _, id := range ids[1:] {
			a.destroyHook(t, id, func(error) {})
		}
	}
	a.journal.AppendOrReport(func(error) {
		a.loop.Post(func() { a.destroyHook(t, ids[0], destroyOthers) })
	})
}

// cancelPostStart abandons the post_start hooks of a task that is about to be stopped.
func (a *Agent) cancelPostStart(t *workload.Task) {
	if t.Hooks != nil && t.Hooks.Kind == workload.PostStart {
		a.cancelHooks(t)
	}
}

// runPreStop starts a task's pre_stop hooks, and reports whether it has any. If so, done is called when they have ended
// or timed out, unless the container exits first.
func (a *Agent) runPreStop(t *workload.Task, grace time.Duration, done func(ended time.Time)) bool {
	hooks := t.HooksOf(workload.PreStop)
	if len(hooks) == 0 || t.Container.InitStep {
		return false
	}
	finish := func(ended time.Time, _ string) { done(ended) }

	// A kill takes over the hooks of a restart, and does not repeat them.
	if t.Hooks != nil {
		t.Hooks.Done = finish
		return true
	}
	if t.Kill != nil && t.Restart.Stopping != nil {
		return false
	}

	run := &workload.HookRun{Kind: workload.PreStop, Hooks: hooks, Done: finish}
	t.Hooks = run
	timeout := max(grace, minPreStopTimeout)
	a.loop.After(timeout, func() {
		if t.Hooks == run {
			a.interruptHooks(t, fmt.Sprintf("the hooks did not finish within %v", timeout))
		}
	})
	a.startHook(t, run)
	return true
}

// startHook starts the current hook of a run, or finds the container in which an earlier daemon has started it.
func (a *Agent) startHook(t *workload.Task, run *workload.HookRun) {
	if t.Hooks != run {
		return
	}
	container := a.work.HookSpec(t, run)
	if t.HookContainers == nil {
		t.HookContainers = map[isolate.ID]bool{}
	}
	t.HookContainers[container.ID] = false // even a failed start may leave something behind

	started := func(_ isolate.Status, measured bool, err error) {
		t.HookContainers[container.ID] = measured
		switch {
		case t.Hooks != run:
			a.destroyHook(t, container.ID, func(error) {})
		case errors.Is(err, isolate.ErrFrozen):
			a.loop.After(frozenHookRetry, func() { a.startHook(t, run) })
		case err != nil:
			a.failUnlessParentExits(t, run, time.Now(), isolate.StartFailureReason(err))
		default:
			a.supervisor.AwaitExit(container.ID, func(exit isolate.Exit, err error) { a.hookExited(t, run, exit, err) })
		}
	}
	run.Cancel = a.supervisor.Start(t.Framework.ID, container, func(*isolate.Spec) error { return nil }, started)
}

func (a *Agent) hookExited(t *workload.Task, run *workload.HookRun, exit isolate.Exit, err error) {
	if t.Hooks != run {
		return
	}
	if err != nil {
		exit = isolate.Exit{Lost: true, Message: "its container is gone"}
	}
	ended := time.Now()
	if !exit.At.IsZero() {
		ended = clampToNow(exit.At.UnixNano())
	}

	switch {
	case exit.Lost || exit.Signal == int(syscall.SIGKILL):
		a.failUnlessParentExits(t, run, ended, spec.DescribeExit(exit))
	case exit.Message != "":
		a.failUnlessParentExits(t, run, ended, exit.Message)
	case exit.Code != 0 || exit.Signal != 0:
		a.failHooks(t, run, ended, spec.DescribeExit(exit))
	case run.Current+1 < len(run.Hooks):
		run.Current++
		a.startHook(t, run)
	default:
		t.Hooks = nil
		run.Done(ended, "")
	}
}

// failUnlessParentExits fails a run, unless the task's own exit turns out to be the cause and so the better message.
func (a *Agent) failUnlessParentExits(t *workload.Task, run *workload.HookRun, ended time.Time, why string) {
	a.loop.After(parentExitWait, func() {
		if t.Hooks == run {
			a.failHooks(t, run, ended, why)
		}
	})
}

// failHooks ends a run without its remaining hooks, and writes the reason to the task's log.
func (a *Agent) failHooks(t *workload.Task, run *workload.HookRun, ended time.Time, why string) {
	failure := fmt.Sprintf("%s failed: %s", run.Name(), why)
	dir, task := t.Launch.GetDirectory(), t.Key.Task
	a.loop.Spawn(func() {
		if err := sandbox.AppendToLog(dir, failure); err != nil {
			a.log.Warn("failed to write a hook's failure to the task's log", "task_id", task, "err", err)
		}
	})
	t.Hooks = nil
	run.Done(ended, failure)
}

// interruptHooks kills a task's running hook, and treats that as its failure.
func (a *Agent) interruptHooks(t *workload.Task, why string) {
	run := t.Hooks
	a.cancelHooks(t)
	a.failHooks(t, run, time.Now(), why)
}

// cancelHooks kills a task's running hook, if there is one. The run's Done is not called.
func (a *Agent) cancelHooks(t *workload.Task) {
	run := t.Hooks
	if run == nil {
		return
	}
	t.Hooks = nil
	if run.Cancel != nil {
		run.Cancel(errHookCanceled)
	}
	a.destroyHook(t, t.HookID(run.Kind, run.Current), func(error) {})
}

// discardHooks removes all hooks of a task whose container has stopped.
func (a *Agent) discardHooks(t *workload.Task) {
	a.cancelHooks(t)
	for id := range t.HookContainers {
		a.destroyHook(t, id, func(error) {})
	}
}

func (a *Agent) destroyHook(t *workload.Task, id isolate.ID, tried func(error)) {
	measured := t.HookContainers[id]
	delete(t.HookContainers, id)
	a.supervisor.Destroy(hookHandle(t, id), measured, tried)
}

func hookHandle(t *workload.Task, id isolate.ID) supervise.Container {
	return supervise.Container{ID: id, Owner: t.Framework.ID}
}
