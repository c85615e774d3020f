package metronome

import (
	"context"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/problems"
)

// Observe stores the jobs in a snapshot.
func Observe(ctx context.Context, run *Runner, into *problems.Snapshot) error {
	var views []jobs.View
	if err := run.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error { views = s.LastResults(); return nil }); err != nil {
		return err
	}
	into.Jobs = ObservedJobs(views)
	return nil
}

// ObservedJobs converts the result of jobs.Scheduler.LastResults for a problems.Snapshot.
func ObservedJobs(views []jobs.View) []problems.Job {
	all := make([]problems.Job, len(views))
	for i, v := range views {
		s := summaryOf(v) // without the active runs, so that a failure stays listed until a run succeeds
		all[i] = problems.Job{
			ID: s.ID, State: s.State, Why: s.Why, Ended: problems.UnixTime(s.Ended), Due: problems.UnixTime(s.Due),
			LastSuccess: problems.UnixTime(unixSeconds(v.History.LastSuccess)), Failing: v.Failing,
			Wait: observedWait(v), Skipped: problems.SkippedRuns(v.Skips),
		}
	}
	return all
}

func observedWait(v jobs.View) problems.RunWait {
	w := problems.RunWait{Run: v.Wait.Run, Cause: v.Wait.Reason, Progress: v.Wait.Progress, Revocable: v.Run.Revocable}
	if o := v.Wait.Obstacle; o != nil {
		w.Remedy = o.Remedy
		w.Final = o.Final()
	}
	return w
}
