package jobs

import (
	"container/list"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/timers"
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
	Tasks     []Task    `json:"tasks"`             // in launch order; old attempts are trimmed
	Count     int       `json:"count,omitempty"`   // of items
	RetryOf   string    `json:"retryOf,omitempty"` // the ID of the run whose items this one repeats
	Items     Items     `json:"-"`

	Parameters map[string]string `json:"parameters,omitempty"` // includes the defaults; never modified
	After      []RunRef          `json:"after,omitempty"`      // the runs of the dependencies; never modified
	Inherited  map[string]string `json:"inherited,omitempty"`  // their parameters, declared or not; never modified

	StartUntil   time.Time `json:"startUntil,omitzero"`   // the run fails if no task is launched by this time
	RestartUntil time.Time `json:"restartUntil,omitzero"` // deadline for restarting failed tasks
	RunUntil     time.Time `json:"runUntil,omitzero"`     // the run is stopped at this time

	// Definition is the job definition with which the run was created. It is set only if the job has been updated since
	// then.
	Definition *Job `json:"definition,omitempty"`

	// Recovered means that the run may have had tasks that a disaster recovery has lost. It launches no further ones.
	Recovered bool `json:"recovered,omitempty"`

	Stopped bool   `json:"stopped,omitempty"` // the run was aborted; task updates cannot change that
	Result  string `json:"result,omitempty"`  // Success or Failed, once the run has finished
	Message string `json:"message,omitempty"` // why the run failed; in a View, also why it is waiting
	Order   int64  `json:"order,omitempty"`   // sequence number of the completion; see Scheduler.nextOrder

	Obstacle *placement.Obstacle `json:"-"` // in a View, why its wait cannot end
}

// Status returns the result of a finished run. For an active run, it returns the state of the task that has progressed
// furthest.
func (r *Run) Status() string {
	if r.Result != "" {
		return r.Result
	}
	if r.Tasks == nil && r.Items.Running > 0 { // see Progress
		return Active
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

// run is the in-memory state of a Run. It exists while the run is active. After the run has finished, it is retained as
// long as any of the run's tasks are lost or being killed.
type run struct {
	Run // the run, with Tasks set to nil
	runStorage
	tasks    *taskTable
	job      *job // nil after the job was deleted
	template *template
	timer    *timers.Timer
	fatal    slotState // the last result of classifySlots

	queue      *queue // the queue that the run waits in, or nil
	position   *list.Element
	claim      claim
	quotaClaim quotaClaim
	exchange   exchange
	ticket     int64     // the run's position among all waiting runs
	since      time.Time // when the run began to wait
	avoidUntil time.Time // until this time, the run avoids agents on which the job has failed
	awaitUntil time.Time // deadline for lost tasks to report; zero until their status is requested
	rejection  string    // why a task was rejected or evicted since the last launch, or ""

	limitedByImage bool // its image has excluded a node, so similar runs with other images must not wait behind it

	dirty       bool // the run is listed in Scheduler.dirty
	tasksKilled bool // the run has finished, and KILL has been sent for its remaining tasks
}

// snapshot returns a copy of the run with its tasks.
func (r *run) snapshot() *Run {
	c := r.Run
	c.Items = r.items()
	c.Tasks = make([]Task, 0, r.tasks.len())
	for t := range r.tasks.all() {
		c.Tasks = append(c.Tasks, t.Task)
	}
	return &c
}

func (r *run) hasActiveTasks() bool { return len(r.tasks.active) > 0 }

func (r *run) spec() *Spec { return &r.template.def.Run }

// tasksAtOnce returns the number of tasks that must fit before a waiting run can launch any.
func (r *run) tasksAtOnce(now time.Time) int {
	if r.spec().StartTogether {
		return max(r.missingTasks(now), 1)
	}
	return 1
}

// createRun creates a run of a job. The run's ID begins with the time at which the run was due.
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
	return s.addRun(j, id)
}

func (s *Scheduler) addRun(j *job, id string) *run {
	r := &run{ID: id, Job: j.ID, Created: s.now, Count: j.Run.count(), job: j, template: j.template}
	r.Parameters, r.tasks = j.Run.defaults(), newTaskTable(j.Run, nil)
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
	if limit := r.spec().Restart.ActiveDeadline; limit != 0 && r.RestartUntil.IsZero() {
		r.RestartUntil = r.Created.Add(definition.Duration(limit))
	}
}

// reached reports whether a deadline is set and has passed.
func reached(now, deadline time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// advanceRun updates a run's state after its tasks have changed or time has passed.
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
	if r.Stopped { // for example, a run that was loaded without its job
		s.abortRun(r, "stopped")
		return
	}
	spec := r.spec()
	// Cap the run's deadline. It may have been set by a previous leader whose clock was ahead.
	if limit := s.now.Add(definition.Duration(spec.MaxRunTime)); r.RunUntil.After(limit) {
		r.RunUntil = limit
	}
	r.tasks.delays.FireDue(s.now)
	_, r.fatal = r.classifySlots(s.now)
	failed, unfinished := r.tasks.count(r.fatal), r.tasks.count(^slotSucceeded)
	switch needsTasks := r.missingTasks(s.now) > 0; {
	case unfinished == 0:
		s.finishRun(r, Success, "")
	case (failed > r.toleratedFailures() || failed == unfinished) && !r.Recovered:
		reason := r.describeFailures(slices.Sorted(r.tasks.numbers(r.fatal)))
		if failed < unfinished && !spec.StartTogether {
			reason += fmt.Sprintf("; the run was stopped because maxFailed is %d", spec.maxFailed())
		}
		s.finishRun(r, Failed, reason)
	case reached(s.now, r.RunUntil) && !r.awaitsOnlyNodes():
		s.abortRun(r, fmt.Sprintf("exceeded the maximum run time of %v", definition.Duration(spec.MaxRunTime)))
	case r.Recovered:
		s.advanceRecoveredRun(r)
	case needsTasks && r.template.problem != "":
		s.abortRun(r, "the job is quarantined: "+r.template.problem)
	case r.tasks.len() == 0 && reached(s.now, r.StartUntil):
		reason, _ := s.explainWait(r, nil)
		s.abortRun(r, "did not start within its starting deadline: "+reason)
	default:
		s.stopBrokenAttempt(r)
		s.setWaiting(r, needsTasks && r.tasks.count(slotKilling) == 0)
		s.armRunTimer(r)
	}
}

func (s *Scheduler) armRunTimer(r *run) {
	next := r.tasks.delays.Next()
	for _, t := range r.deadlines() {
		if t.After(s.now) {
			next = driver.Earliest(next, *t)
		}
	}
	if !next.IsZero() {
		r.timer = s.timers.Schedule(next, func() { s.advanceRun(r) })
	}
}

func (r *run) deadlines() []*time.Time {
	return []*time.Time{&r.StartUntil, &r.RestartUntil, &r.RunUntil, &r.avoidUntil, &r.awaitUntil}
}

// abortRun fails a run permanently: later status updates of its tasks do not change the result.
func (s *Scheduler) abortRun(r *run, reason string) {
	r.Stopped = true
	s.finishRun(r, Failed, reason)
}

// lastTaskEnd returns when the last successful task of a finished run ended, or r.Completed if there is none.
func (r *run) lastTaskEnd() (last time.Time) {
	for t := range r.tasks.all() {
		if t.Status == Success && t.Completed.After(last) {
			last = t.Completed
		}
	}
	if last.IsZero() || last.After(r.Completed) {
		return r.Completed
	}
	return last
}

// finishRun records the result of a run, and starts the jobs that were waiting for it.
func (s *Scheduler) finishRun(r *run, result, reason string) {
	s.setWaiting(r, false)
	r.Result, r.Message, r.Completed, r.Order = result, reason, s.now, s.nextOrder()
	r.tasksKilled = false
	s.markChanged(r)
	s.stats.ActiveRuns--
	if result == Success {
		r.Completed = r.lastTaskEnd() // earlier than now if the task's node was offline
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
		s.notifyDependents(r)
	}
}

// cleanUpRun kills the remaining tasks of a finished run, and releases the run once it can no longer change.
func (s *Scheduler) cleanUpRun(r *run) {
	if !r.tasksKilled {
		r.tasksKilled = true
		s.killActiveTasks(r)
	}
	if r.hasActiveTasks() || r.tasks.lost > 0 && r.historyIndex() >= 0 {
		return
	}
	for t := range r.tasks.all() {
		s.untrackTask(t.ID)
	}
	if r.tasks.lost > 0 && r.job == nil {
		s.driver.Write(strayKey, true)
	}
	r.Definition = nil
	delete(s.runs, r.ID)
	if r.job != nil {
		delete(r.job.finished, r.ID)
	}
	r.updateHistory()
	s.markUnsaved(r)
}

// reopenRun reactivates a run that has ended only because its tasks were lost.
func (s *Scheduler) reopenRun(r *run) {
	if r.Result != Failed || r.Stopped || r.historyIndex() < 0 || r.tasks.count(slotKilling|slotLostKilling) > 0 ||
		r.tasks.count(slotAnyFailed) > r.toleratedFailures() {
		return
	}
	s.retractFailure(r)
	r.Result, r.Message, r.Completed, r.Order = "", "", time.Time{}, 0
	s.markChanged(r)
	delete(r.job.finished, r.ID)
	r.job.active[r.ID] = r
	s.stats.ActiveRuns++
	s.events = append(s.events, Event{Kind: RunReopened, Job: r.Job, Run: r.ID})
	s.awaitLostTasks(r) // other lost tasks may be on the same node
}
