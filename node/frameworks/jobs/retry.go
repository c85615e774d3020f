package jobs

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Retry creates a run for the items of a failed run that have not succeeded. It has the job's current definition and
// the failed run's parameters and inputs. It also lists that run's successful tasks, so that it leads to all results.
//
// If the run has been retried before, Retry continues from its latest retry, or returns that while it is active.
func (s *Scheduler) Retry(now time.Time, id, run string) (Run, error) {
	s.advanceTo(now)
	defer s.settle()
	past, err := s.Run(id, s.LatestRetry(id, run))
	if err != nil {
		return Run{}, err
	}
	if past.ID != run && past.Result == "" {
		return past, nil
	}
	if past.ID != run && past.Result == Success {
		return Run{}, fmt.Errorf("run %s has no failed items left: its retry %s has succeeded", run, past.ID)
	}

	j := s.jobs[id]
	if err := j.checkRetry(past); err != nil {
		return Run{}, err
	}
	if err := j.Run.checkValues(past.Parameters); err != nil {
		return Run{}, err
	}
	after, err := s.chooseInputs(j, past.Parameters, past.After)
	if err != nil {
		return Run{}, err
	}
	if old := j.finished[past.ID]; old != nil { // a lost task that returns must not reopen it
		old.Stopped = true
		s.markChanged(old)
	}
	r := s.createRun(j, s.now)
	r.RetryOf = past.ID
	s.setAfter(r, after)
	maps.Copy(r.Parameters, past.Parameters)
	for _, t := range past.Tasks {
		if t.Status == Success && t.Number < r.Count && !j.Run.StartTogether {
			r.tasks.add(t)
		}
	}
	s.advanceDirtyRuns()
	return s.viewRun(r), nil
}

// LatestRetry returns the ID of the run that has last taken over the items of a run, or run itself if there is none.
func (s *Scheduler) LatestRetry(id, run string) string {
	j := s.jobs[id]
	if j == nil || run == "" {
		return run
	}

	// A retry finishes after the run that it repeats, so one pass finds the retries of retries.
	latest := run
	attempts := map[string]bool{run: true}
	for _, r := range j.history.Runs {
		if !attempts[r.RetryOf] {
			continue
		}
		if r.Result == Success {
			return r.ID
		}
		latest = r.ID
		attempts[r.ID] = true
	}
	for _, r := range sortedRuns(j.active) {
		if attempts[r.RetryOf] {
			return r.ID
		}
	}
	return latest
}

// hasOriginalOf reports whether r is the retry of a run in the history. It is then the only record that the items of
// that run have been repeated.
func (h *History) hasOriginalOf(r *Run) bool { return r.RetryOf != "" && h.index(r.RetryOf) >= 0 }

func (j *job) checkRetry(past Run) error {
	switch {
	case past.Result == "" || slices.ContainsFunc(past.Tasks, func(t Task) bool { return t.active() }):
		return fmt.Errorf("run %s %w: wait until its tasks have ended, or stop it", past.ID, ErrInUse)
	case past.Result == Success:
		return fmt.Errorf("run %s has no failed items", past.ID)
	case past.Recovered:
		return fmt.Errorf("the items of run %s are unknown after the cluster's recovery: start a new run", past.ID)
	case past.Count != 0 && past.Count != j.Run.count():
		return fmt.Errorf("run %s has %d items, but count is now %d: start a new run", past.ID, past.Count, j.Run.count())
	}
	return nil
}
