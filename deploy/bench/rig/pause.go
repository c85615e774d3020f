package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/node/problems"
)

// pauseDuration exceeds the agents' timeout of 75 seconds.
const pauseDuration = 90 * time.Second

// pauseWorkers freezes all workers, as if the voters had lost their uplink, and times their return. It fails if the
// leader marks a worker unreachable, replaces a task, or does not report one outage.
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
	if err := r.awaitOutage(ctx); err != nil {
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

// awaitOutage waits until the leader reports an outage, and checks that it is the only problem that is displayed.
func (r *rig) awaitOutage(ctx context.Context) error {
	d := r.voters.Machines[0]
	var list problems.List
	isOutage := func(p problems.Problem) bool { return p.Kind == problems.NodeOutage }
	if err := r.await(ctx, func() error {
		list = problems.List{}
		if err := d.GetJSON(ctx, problems.Path, &list); err != nil || slices.ContainsFunc(list.Problems, isOutage) {
			return err
		}
		return errors.New("the leader reports no outage")
	}); err != nil {
		return err
	}
	status, err := d.Run(ctx, "status", "--api", d.API())
	fmt.Fprintf(os.Stderr, "%s", status)
	if err != nil {
		return err
	}
	shown := slices.DeleteFunc(list.Groups, func(g problems.Group) bool { return g.Severity == problems.Info })
	if r.record("problems", float64(len(shown)), ""); len(shown) != 1 {
		return fmt.Errorf("the outage is displayed as %d problems, want one", len(shown))
	}
	return nil
}

// releaseOutage ends an outage as an admin would, and waits until its workers are unreachable.
func (r *rig) releaseOutage(ctx context.Context, workers int) error {
	if err := r.awaitOutage(ctx); err != nil {
		return err
	}
	d := r.voters.Machines[0]
	if _, err := d.Run(ctx, "cluster", "recovery", "--mark-unreachable", "--api", d.API()); err != nil {
		return err
	}
	began := time.Now()
	if err := r.awaitMetric(ctx, "master/slaves_unreachable", workers); err != nil {
		return err
	}
	r.record("released", time.Since(began).Seconds(), "s")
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
