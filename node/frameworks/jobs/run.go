package jobs

import (
	"container/list"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
	"muster/offers/timers"
)

// States of runs and tasks, as Metronome names them.
const (
	Initial  = "INITIAL" // waiting for an offer
	Starting = "STARTING"
	Active   = "ACTIVE"
	Success  = "SUCCESS"
	Failed   = "FAILED"
)

// Run is one execution of a job, as it is stored. Readers get copies.
type Run struct {
	ID        string    `json:"id"`
	Job       string    `json:"job"`
	Created   time.Time `json:"created"`
	Completed time.Time `json:"completed,omitzero"`
	Tasks     []Task    `json:"tasks"` // in launch order; see maxReplacedTasks

	StartUntil   time.Time `json:"startUntil,omitzero"`   // the run fails if it has no task by then
	RestartUntil time.Time `json:"restartUntil,omitzero"` // failed tasks are not restarted after this
	RunUntil     time.Time `json:"runUntil,omitzero"`     // the run is stopped at this time
	Until        time.Time `json:"until,omitzero"`        // the end of the backoff after a failure
	Delay        float64   `json:"delay,omitempty"`       // the length of the last backoff, in seconds

	// Definition is the job as it was when the run was created. It is set only if the job has been replaced since.
	Definition *Job `json:"definition,omitempty"`

	Stopped bool   `json:"stopped,omitempty"` // aborted, regardless of what its tasks report
	Result  string `json:"result,omitempty"`  // Success or Failed, once the run has finished
	Message string `json:"message,omitempty"` // why it failed; in a View, also why it is waiting
	Order   int64  `json:"order,omitempty"`   // sequence number assigned when it finished; see Scheduler.nextOrder
}

// Status returns the result of a finished run, and otherwise the state of its most advanced task.
func (r *Run) Status() string {
	if r.Result != "" {
		return r.Result
	}
	status := Initial
	for i := range r.Tasks {
		switch r.Tasks[i].Status {
		case Active:
			return Active
		case Starting:
			status = Starting
		}
	}
	return status
}

func (r *Run) snapshot() *Run {
	c := *r
	c.Tasks = slices.Clone(r.Tasks)
	return &c
}

func (r *Run) hasActiveTasks() bool {
	return slices.ContainsFunc(r.Tasks, func(t Task) bool { return t.active() })
}

// run is a Run that can still change: it is active, or it has finished and has tasks that are being killed or lost.
type run struct {
	Run
	job      *job // nil after the job was deleted
	template *template
	timer    *timers.Timer

	queue      *queue // the one it waits in, or nil
	position   *list.Element
	ticket     int64     // its place among all waiting runs
	since      time.Time // when it began to wait
	avoidUntil time.Time // until then it may wait for an agent on which the job has not failed
	awaitUntil time.Time // until then it waits for the status of lost tasks; zero if it has not asked yet
	rejection  string    // why an agent rejected a task since the last launch, or ""

	dirty   bool // in Scheduler.dirty
	unsaved bool // in Scheduler.unsaved
}

// createRun adds a run of a job. Its ID begins with the time at which it was due.
func (s *Scheduler) createRun(j *job, due time.Time) *run {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	var id string
	for id == "" || s.runs[id] != nil {
		text := []byte(due.UTC().Format(runIDLayout))
		for range runIDLetters {
			text = append(text, alphabet[s.driver.Rand().IntN(len(alphabet))])
		}
		id = string(text)
	}
	r := &run{Run: Run{ID: id, Job: j.ID, Created: s.now, Tasks: []Task{}}, job: j, template: j.template}
	r.setRestartDeadline()
	s.runs[id], j.active[id] = r, r
	j.clock.Last, j.clock.Order = s.now, s.nextOrder()
	s.storeClock(j)
	s.markChanged(r)
	s.stats.Started++
	s.stats.ActiveRuns++
	return r
}

func (r *run) setRestartDeadline() {
	if limit := r.template.def.Run.Restart.ActiveDeadline; limit != 0 && r.RestartUntil.IsZero() {
		r.RestartUntil = r.Created.Add(app.Duration(limit))
	}
}

// progress describes the newest task of each number in a run.
type progress struct {
	missing   []int // numbers that need a task
	failed    *Task // one that failed and is not restarted
	succeeded bool  // all have succeeded
}

func (r *run) progress(now time.Time) progress {
	restarts := r.template.def.Run.Restart.Policy == OnFailure && !reached(now, r.RestartUntil)
	p := progress{succeeded: true}
	for number, t := range r.newestTasks() {
		p.succeeded = p.succeeded && t != nil && t.Status == Success
		switch {
		case t != nil && t.Status != Failed:
		case t != nil && t.Lost && now.Before(r.awaitUntil):
		case t == nil || restarts:
			p.missing = append(p.missing, number)
		case p.failed == nil:
			p.failed = t
		}
	}
	return p
}

// reached reports whether a deadline is set and has passed.
func reached(now, deadline time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// advanceRun takes the next step of a run after its tasks or the time have changed.
func (s *Scheduler) advanceRun(r *run) {
	s.timers.Stop(r.timer)
	if r.Result == "" {
		s.advanceActiveRun(r)
	}
	if r.Result != "" {
		s.cleanUpRun(r)
	}
}

func (s *Scheduler) advanceActiveRun(r *run) {
	if r.Stopped { // stored by an earlier release, or its job is gone
		s.abortRun(r, "stopped")
		return
	}
	spec := r.template.def.Run
	// The leader that set these deadlines may have had a clock that was ahead.
	if limit := s.now.Add(app.Duration(r.Delay)); r.Until.After(limit) {
		r.Until = limit
	}
	if limit := s.now.Add(app.Duration(spec.MaxRunTime)); r.RunUntil.After(limit) {
		r.RunUntil = limit
	}
	switch p := r.progress(s.now); {
	case p.succeeded:
		s.finishRun(r, Success, "")
	case p.failed != nil:
		s.finishRun(r, Failed, fmt.Sprintf("task failed on %s: %s", p.failed.Host, p.failed.Message))
	case reached(s.now, r.RunUntil):
		s.abortRun(r, fmt.Sprintf("exceeded the maximum run time of %v", app.Duration(spec.MaxRunTime)))
	case len(p.missing) > 0 && r.template.problem != "":
		s.abortRun(r, "the job is quarantined: "+r.template.problem)
	case len(r.Tasks) == 0 && reached(s.now, r.StartUntil):
		s.abortRun(r, "did not start within its starting deadline: "+r.waitReason(s.now))
	default:
		s.setWaiting(r, len(p.missing) > 0 && !s.now.Before(r.Until))
		s.armRunTimer(r)
	}
}

func (s *Scheduler) armRunTimer(r *run) {
	var next time.Time
	for _, t := range r.deadlines() {
		if t.After(s.now) {
			next = driver.Earliest(next, *t)
		}
	}
	if !next.IsZero() {
		r.timer = s.timers.Set(next, func() { s.advanceRun(r) })
	}
}

func (r *run) deadlines() []*time.Time {
	return []*time.Time{&r.StartUntil, &r.RestartUntil, &r.RunUntil, &r.Until, &r.avoidUntil, &r.awaitUntil}
}

// abortRun fails a run for good: nothing that its tasks report later changes the result.
func (s *Scheduler) abortRun(r *run, reason string) {
	r.Stopped = true
	s.finishRun(r, Failed, reason)
}

// finishRun records the result of a run, and starts the jobs that were waiting for it.
func (s *Scheduler) finishRun(r *run, result, reason string) {
	s.setWaiting(r, false)
	r.Result, r.Message, r.Completed, r.Order, r.Until = result, reason, s.now, s.nextOrder(), time.Time{}
	s.markChanged(r)
	s.stats.ActiveRuns--
	if result == Success {
		s.stats.Succeeded++
		s.events = append(s.events, Event{Kind: RunSucceeded, Job: r.Job, Run: r.ID})
	} else {
		s.stats.Failed++
		s.events = append(s.events, Event{Kind: RunFailed, Job: r.Job, Run: r.ID, Reason: reason})
	}
	if j := r.job; j != nil {
		delete(j.active, r.ID)
		j.finished[r.ID] = r
		s.addToHistory(r)
		if result == Success {
			s.triggerDependents(j)
		}
	}
}

// cleanUpRun kills the remaining tasks of a finished run, and releases the run once it can no longer change.
func (s *Scheduler) cleanUpRun(r *run) {
	keep, inHistory := false, r.historyIndex() >= 0
	for i := range r.Tasks {
		t := &r.Tasks[i]
		if t.active() && t.Killed.IsZero() {
			t.Killed = s.now
			s.killTask(t.ID, t.Agent)
			s.markUnsaved(r)
		}
		keep = keep || t.active() || t.Lost && inHistory
	}
	if !keep {
		for _, t := range r.Tasks {
			s.untrackTask(t.ID)
			if t.Lost && r.job == nil {
				s.driver.Write(strayKey, true)
			}
		}
		r.Definition = nil
		delete(s.runs, r.ID)
		if r.job != nil {
			delete(r.job.finished, r.ID)
		}
	}
	r.updateHistory()
}

// reopenRun makes a run active again that failed only because tasks were lost, if it can still succeed.
func (s *Scheduler) reopenRun(r *run) {
	beyondRecovery := func(t *Task) bool {
		return t != nil && t.Status != Success && (!t.Killed.IsZero() || t.Status == Failed && !t.Lost)
	}
	if r.Result != Failed || r.Stopped || r.historyIndex() < 0 || slices.ContainsFunc(r.newestTasks(), beyondRecovery) {
		return
	}
	s.retractFailure(r)
	r.Result, r.Message, r.Completed, r.Order = "", "", time.Time{}, 0
	delete(r.job.finished, r.ID)
	r.job.active[r.ID] = r
	s.stats.ActiveRuns++
	s.events = append(s.events, Event{Kind: RunReopened, Job: r.Job, Run: r.ID})
	s.awaitLostTasks(r) // others may be on the same node
}
