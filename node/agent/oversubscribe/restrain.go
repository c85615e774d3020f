package oversubscribe

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"muster/isolate"
	"muster/node/agent/state"
	"muster/telemetry/qos"
)

// unrestrainAll thaws all revocable tasks and removes their CPU limits. It is used when QoS is off, to undo any
// corrections that a previous daemon made.
func (o *Oversubscriber) unrestrainAll() {
	var d qos.Decision
	tasks := o.agent.State().SplitTaskCgroups().TopLevelContainers()
	for _, t := range tasks {
		if t.Revocable && t.Running {
			d.Targets = append(d.Targets, qos.Target{ID: t.ContainerID, CPUs: math.Inf(1)})
		}
	}
	o.restrainAll(d, tasks)
}

// restrainAll applies the CPU limit and frozen state that the QoS controller has chosen to every revocable task. It
// works on several tasks concurrently, because freezing a task that is blocked on disk I/O is slow. After a failure,
// the task's state is unknown, since the freeze may still complete. Both settings are therefore applied again in the
// next interval.
func (o *Oversubscriber) restrainAll(d qos.Decision, tasks []*state.Task) {
	inExecutor := map[string]bool{}
	for _, t := range tasks {
		if t.CgroupID != "" {
			inExecutor[t.CgroupID] = true
		}
	}
	failed := make([]error, len(d.Targets))
	var all errgroup.Group
	all.SetLimit(16)
	for i, t := range d.Targets {
		was, known := o.protect.done[t.ID]
		if !known {
			was = qos.Target{ID: t.ID, CPUs: math.NaN(), Frozen: !t.Frozen, Expedite: !t.Expedite}
		}
		if t.Evict && !was.Evict {
			o.agent.Evict(t.ID, reasonFor(d, t.ID))
		}
		switch {
		case t == was && !t.Expedite:
		case inExecutor[t.ID]:
			failed[i] = o.restrainInExecutor(t)
		case o.control != nil:
			all.Go(func() error { failed[i] = o.restrain(was, t); return nil })
		}
	}
	_ = all.Wait() // the errors are collected in failed
	if errors.Join(failed...) == nil {
		delete(o.warned, "control")
	}
	done := make(map[string]qos.Target, len(d.Targets))
	for i, t := range d.Targets {
		if err := failed[i]; err == nil {
			done[t.ID] = t
		} else if !errors.Is(err, isolate.ErrUnknownContainer) {
			o.warn("control", "failed to restrict revocable task", "container_id", t.ID, "err", err)
		}
	}
	for id, was := range o.protect.done {
		if _, there := done[id]; !there && !slices.ContainsFunc(d.Targets, func(t qos.Target) bool { return t.ID == id }) {
			o.agent.FreezeTracker().Set(id, false) // the container is gone
			if err := o.expedite(was, qos.Target{ID: id}); err != nil {
				o.warn("control", "failed to restrict revocable task", "container_id", id, "err", err)
			}
		}
	}
	o.protect.done = done
}

// expediter is the optional part of isolate.Control that changes the CPU priority of a revocable container.
type expediter interface {
	Expedite(id isolate.ID, on bool) error
}

// expedite raises or restores a task's CPU priority. A raise must be repeated, because other starts and exits undo it.
func (o *Oversubscriber) expedite(was, to qos.Target) error {
	if control, ok := o.control.(expediter); ok && (was.Expedite || to.Expedite) {
		return control.Expedite(isolate.ID(to.ID), to.Expedite)
	}
	return nil
}

// restrain changes one task's CPU limit, priority and frozen state from the current values to the desired values.
func (o *Oversubscriber) restrain(was, to qos.Target) error {
	errs := []error{o.expedite(was, to)}
	if was.CPUs != to.CPUs {
		if err := o.control.LimitCPU(isolate.ID(to.ID), to.CPUs); err != nil {
			errs = append(errs, fmt.Errorf("limit: %w", err))
		}
	}
	if was.Frozen != to.Frozen {
		errs = append(errs, o.freeze(isolate.ID(to.ID), to.Frozen))
	}
	return errors.Join(errs...)
}

// restrainInExecutor throttles a task whose cgroup belongs to a custom executor. The task gets the smallest CPU quota
// instead of being frozen, because the executor's runtime would hang when it enters or stops a frozen cgroup.
func (o *Oversubscriber) restrainInExecutor(to qos.Target) error {
	if to.Frozen {
		to.CPUs = 0
	}
	return o.agent.LimitTaskCgroup(to.ID, to.CPUs)
}

func (o *Oversubscriber) freeze(id isolate.ID, frozen bool) error {
	if frozen {
		o.agent.FreezeTracker().Set(string(id), true)
		if err := o.control.Freeze(id); err != nil {
			return fmt.Errorf("freeze: %w", err)
		}
		return nil
	}
	err := o.control.Thaw(id)
	if err == nil || errors.Is(err, isolate.ErrUnknownContainer) {
		o.agent.FreezeTracker().Set(string(id), false)
	}
	if err != nil {
		return fmt.Errorf("thaw: %w", err)
	}
	return nil
}

func reasonFor(d qos.Decision, id string) string {
	for _, a := range d.Actions {
		if a.Kind == qos.Evict && a.Task == id {
			return a.Reason
		}
	}
	return "other tasks need its revocable resources"
}

// logCorrection logs a QoS action and adds it to the report.
func (o *Oversubscriber) logCorrection(a qos.Action, tasks []*state.Task) {
	c := Correction{At: o.cfg.Now(), Action: string(a.Kind), CPUs: a.CPUs, Reason: a.Reason}
	for _, t := range tasks {
		id := t.Task.GetTaskId().GetValue()
		if t.ContainerID == a.Task {
			c.FrameworkID, c.TaskID = t.Framework.GetId().GetValue(), id
		}
		if t.ContainerID == a.Cause {
			c.Cause = id
		}
	}
	o.log.Info("applied QoS corrections to revocable tasks", "action", c.Action, "task_id", c.TaskID, "framework_id", c.FrameworkID, "reason", c.Reason)
	o.published.addCorrection(c)
}
