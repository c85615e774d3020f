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
	into.Jobs = make([]problems.Job, len(views))
	for i, v := range views {
		s := summaryOf(v) // without the active runs, so that a failure stays listed until a run succeeds
		into.Jobs[i] = problems.Job{
			ID: s.ID, State: s.State, Why: s.Why, Ended: problems.UnixTime(s.Ended), Due: problems.UnixTime(s.Due),
			LastSuccess: problems.UnixTime(unixSeconds(v.History.LastSuccess)), Failing: v.Failing,
		}
	}
	return nil
}
