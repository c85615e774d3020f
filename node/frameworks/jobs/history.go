package jobs

import (
	"slices"
	"time"
)

// historyLimit is the number of runs kept per job and result: this many successful runs and this many failed runs.
const historyLimit = 50

// maxHistoryItems limits the items of those runs together, so that fewer large runs are kept.
const maxHistoryItems = 50_000

// History summarizes the finished and skipped runs of a job.
type History struct {
	Successes   int       `json:"successes"`
	Failures    int       `json:"failures"`
	Skipped     int       `json:"skipped,omitempty"` // number of scheduled runs that were skipped
	LastSuccess time.Time `json:"lastSuccess,omitzero"`
	LastFailure time.Time `json:"lastFailure,omitzero"`
	LastSkip    time.Time `json:"lastSkip,omitzero"`
	SkipReason  string    `json:"skipReason,omitempty"` // why the last skipped run was skipped
	Runs        []*Run    `json:"-"`                    // finished runs, in order of completion; the slice is replaced, never modified
}

// Last returns the run that finished last, or nil if there is none.
func (h *History) Last() *Run {
	if len(h.Runs) == 0 {
		return nil
	}
	return h.Runs[len(h.Runs)-1]
}

func (h *History) index(run string) int {
	return slices.IndexFunc(h.Runs, func(r *Run) bool { return r.ID == run })
}

// addToHistory records a finished run, and evicts the oldest run with the same result if there are too many.
// Runs that a dependent job still needs are kept, and so is the retry of a run that is kept.
func (s *Scheduler) addToHistory(r *run) {
	j, h := r.job, &r.job.history
	if r.Result == Success {
		h.Successes, h.LastSuccess = h.Successes+1, r.Completed
		s.markStable(r)
	} else {
		h.Failures, h.LastFailure = h.Failures+1, r.Completed
	}
	s.storeCounts(j)
	h.Runs = append(h.Runs, r.snapshot())
	count, items := 0, 0
	needed := s.runsNeededByDependents(j)
	for i := len(h.Runs) - 1; i >= 0; i-- {
		if h.Runs[i].Result != r.Result {
			continue
		}
		count, items = count+1, items+h.Runs[i].Count
		excess := count > historyLimit || items > maxHistoryItems
		if excess && !needed[h.Runs[i].ref()] && !h.hasOriginalOf(h.Runs[i]) {
			s.evictFromHistory(j, i)
		}
	}
}

// pastRun returns the run at the given index of the history. A finished run can still change until it is released, and
// its history record is updated only then. Until the release, pastRun returns a copy of the live run.
func (j *job) pastRun(i int) *Run {
	if r := j.finished[j.history.Runs[i].ID]; r != nil {
		return r.snapshot()
	}
	return j.history.Runs[i]
}

// updateHistory refreshes the record of a finished run.
func (r *run) updateHistory() {
	if i := r.historyIndex(); i >= 0 {
		r.job.history.Runs[i] = r.snapshot()
	}
}

// historyIndex returns the position of a run in its job's history, or -1.
func (r *run) historyIndex() int {
	if r.job == nil {
		return -1
	}
	return r.job.history.index(r.ID)
}

func (s *Scheduler) evictFromHistory(j *job, i int) {
	id := j.history.Runs[i].ID
	j.history.Runs = slices.Delete(j.history.Runs, i, i+1)
	s.driver.Write(pastKey(j.ID, id), nil)
	if r := s.runs[id]; r != nil {
		s.markDirty(r) // the run's lost tasks may no longer need tracking
	}
}

// retractFailure removes a failed run from the history and from its counts.
func (s *Scheduler) retractFailure(r *run) {
	h := &r.job.history
	s.evictFromHistory(r.job, r.historyIndex())
	h.Failures, h.LastFailure = h.Failures-1, time.Time{}
	for _, past := range h.Runs {
		if past.Result == Failed {
			h.LastFailure = past.Completed
		}
	}
	s.storeCounts(r.job)
}
