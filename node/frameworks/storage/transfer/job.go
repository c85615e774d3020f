package transfer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
)

// job is a running task for one piece of stored work, such as an attempt at a move or the passes of a standby copy.
type job struct {
	attempt int // the job is restarted if its work has another
	cancel  context.CancelFunc
	done    Signal // closed when the job has exited
	changed Signal // notified when the catalog may have changed
	adopted Signal // closed by adoptPass

	upload       *pendingUpload // nil unless a restore waits for one; guarded by Worker.mu
	uploadWanted Signal
	passRequests []*passRequest // oldest first; guarded by Worker.mu
	passWanted   Signal

	copyComplete atomic.Bool // the standby copy has had its first pass
	progress     atomic.Pointer[wire.Progress]
}

func (j *job) setProgress(p wire.Progress) { j.progress.Store(&p) }

// storedWork is what the catalog wants done.
type storedWork struct {
	moves          []storage.Move
	backups        []storage.BackupStatus
	failingBackups int
	passes         []protection.Pass
	searches       []protection.BackupSearch
	arrangements   []protection.Arrangement
	unlisted       []placement.Node
}

func (w *Worker) readWork(ctx context.Context) (storedWork, error) {
	var work storedWork
	if err := w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		work.moves = c.Moves()
		work.searches = c.BackupSearches()
		work.passes = c.Passes()
		work.arrangements = c.Arrangements(now)
		work.backups, work.failingBackups = c.RunnableBackups()
		work.unlisted = c.AwaitedCopyLists()
		return nil
	}); err != nil {
		return storedWork{}, err // the function may still be writing to work
	}
	return work, nil
}

// jobSpec describes a job that should be running.
type jobSpec struct {
	attempt int
	run     func(context.Context, *job)
}

func needsJob(m storage.Move) bool { return m.Active() && m.Phase != storage.Reserving }

// jobsFor returns the jobs for the stored work, by their keys in Worker.jobs.
func (w *Worker) jobsFor(work storedWork) map[string]jobSpec {
	specs := map[string]jobSpec{}
	for _, m := range work.moves {
		if needsJob(m) {
			specs[m.ID] = jobSpec{m.Attempt, func(ctx context.Context, j *job) { w.runMove(ctx, j, m.ID) }}
		}
	}
	for _, b := range work.backups {
		specs[backupKey(b)] = jobSpec{run: func(ctx context.Context, _ *job) { w.runBackup(ctx, b) }}
	}
	for _, p := range work.passes {
		attempt := int(p.Interval.Seconds()) // a new interval restarts the job
		specs[p.Copy.Instance] = jobSpec{attempt, func(ctx context.Context, j *job) { w.runStandby(ctx, j, p) }}
	}
	for _, a := range work.arrangements {
		specs[arrangementKey(a)] = jobSpec{run: func(ctx context.Context, _ *job) { w.runArrangement(ctx, a) }}
	}
	for _, n := range work.unlisted {
		specs["list "+n.Agent] = jobSpec{run: func(ctx context.Context, _ *job) { w.runListing(ctx, n) }}
	}
	for _, s := range work.searches {
		specs[fmt.Sprint(s.Service, s.Backup)] = jobSpec{run: func(ctx context.Context, _ *job) { w.runSearch(ctx, s) }}
	}
	return specs
}

func backupKey(b storage.BackupStatus) string { return fmt.Sprint(b.Service, " ", b.Index) }

// update stops the jobs whose work has become obsolete, and then starts those that are missing.
func (w *Worker) update(ctx context.Context) error {
	w.stopJobs(func(_ string, j *job) bool { return j.done.poll() }) // before the read, which then includes their results
	work, err := w.readWork(ctx)
	if err != nil {
		return err
	}

	for _, m := range work.moves {
		if needsJob(m) {
			w.adoptPass(m)
		}
	}
	specs := w.jobsFor(work)
	w.stopJobs(func(key string, j *job) bool {
		spec, wanted := specs[key]
		return !wanted || spec.attempt != j.attempt
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats = statsOf(work.moves, work.failingBackups)
	w.passes = work.passes
	for key, j := range w.jobs {
		j.changed.notify()
		delete(specs, key)
	}
	for _, key := range slices.Sorted(maps.Keys(specs)) {
		w.jobs[key] = w.startJob(ctx, specs[key])
	}
	return nil
}

func (w *Worker) startJob(ctx context.Context, spec jobSpec) *job {
	j := &job{
		attempt: spec.attempt, done: newSignal(), changed: newSignal(), adopted: newSignal(),
		uploadWanted: newSignal(), passWanted: newSignal(),
	}
	j.setProgress(wire.Progress{})
	ctx, j.cancel = context.WithCancel(ctx)
	w.cfg.Runtime.Go(func() {
		spec.run(ctx, j)
		close(j.done)
		w.wake.notify()
	})
	return j
}

// stopJobs cancels and removes the matching jobs, and waits for them.
func (w *Worker) stopJobs(matches func(key string, j *job) bool) {
	var stopped []*job
	w.mu.Lock()
	for key, j := range w.jobs {
		if matches(key, j) {
			j.cancel()
			stopped = append(stopped, j)
			delete(w.jobs, key)
		}
	}
	w.mu.Unlock()

	for _, j := range stopped {
		w.awaitClosed(j.done)
	}
}
