package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"muster/deploy/testbed"
)

// pauseDuration exceeds the agents' timeout of 75 seconds.
const pauseDuration = 90 * time.Second

// pauseWorkers freezes all workers, as if the voters had lost their uplink, and times their return. It fails if the
// leader marks a worker unreachable, or replaces a task.
func (r *rig) pauseWorkers(ctx context.Context) error {
	if r.tasks == 0 {
		return errors.New("no task is running: put service or global before pause in -phases")
	}
	before, err := r.listTaskIDs(ctx)
	if err != nil {
		return err
	}
	markedBefore, err := r.countMarkedUnreachable(ctx)
	if err != nil {
		return err
	}
	resume := func() error { return r.signalHosts(syscall.SIGCONT) }
	if err := errors.Join(r.signalHosts(syscall.SIGSTOP), testbed.Pause(ctx, pauseDuration)); err != nil {
		return errors.Join(err, resume())
	}
	if err := r.timed(ctx, resume, r.awaitRegistered); err != nil {
		return errors.Join(err, resume())
	}
	if err := r.awaitTasks(ctx); err != nil {
		return err
	}
	after, listErr := r.listTaskIDs(ctx)
	marked, err := r.countMarkedUnreachable(ctx)
	if err := errors.Join(listErr, err); err != nil {
		return err
	}
	added := slices.DeleteFunc(after, func(id string) bool { return slices.Contains(before, id) })
	r.record("unreachable", marked-markedBefore, "")
	r.record("replaced", float64(len(added)), "")
	if marked != markedBefore || len(added) > 0 {
		return fmt.Errorf("%.0f workers were marked unreachable and %d tasks replaced, want none",
			marked-markedBefore, len(added))
	}
	return nil
}

func (r *rig) signalHosts(s syscall.Signal) (err error) {
	for _, pid := range r.hostPIDs() {
		err = errors.Join(err, syscall.Kill(pid, s))
	}
	return err
}

func (r *rig) listTaskIDs(ctx context.Context) (ids []string, _ error) {
	var list struct{ Tasks []struct{ ID string } }
	err := r.voters.Machines[0].GetJSON(ctx, "/v2/tasks", &list)
	for _, t := range list.Tasks {
		ids = append(ids, t.ID)
	}
	return ids, err
}

// countMarkedUnreachable returns how often the current leader has marked an agent unreachable.
func (r *rig) countMarkedUnreachable(ctx context.Context) (float64, error) {
	leader, _, err := r.leader(ctx)
	if err != nil {
		return 0, err
	}
	return leader.Metric(ctx, "master/slave_unreachable_completed")
}
