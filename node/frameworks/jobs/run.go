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
	Tasks     []Task    `json:"tasks"` // in launch order; old attempts are trimmed

	Parameters map[string]string `json:"parameters,omitempty"` // includes the defaults; never modified

	StartUntil   time.Time `json:"startUntil,omitzero"`   // the run fails if no task is launched by this time
	RestartUntil time.Time `json:"restartUntil,omitzero"` // deadline for restarting failed tasks
	RunUntil     time.Time `json:"runUntil,omitzero"`     // the run is stopped at this time
	Until        time.Time `json:"until,omitzero"`        // the end of the backoff after a failure
	Delay        float64   `json:"delay,omitempty"`       // the length of the last backoff, in seconds

	// Definition is the job definition with which the run was created. It is set only if the job has been updated since
	// then.
	Definition *Job `json:"definition,omitempty"`

	// Recovered means that the run may have had tasks that a disaster recovery has lost. It launches no further ones.
	Recovered bool `json:"recovered,omitempty" since:"4"`

	Stopped bool   `json:"stopped,omitempty"` // the run was aborted; task updates cannot change that
	Result  string `json:"result,omitempty"`  // Success or Failed, once the run has finished
	Message string `json:"message,omitempty"` // why the run failed; in a View, also why it is waiting
	Order   int64  `json:"order,omitempty"`   // sequence number of the completion; see Scheduler.nextOrder
}

// Status returns the result of a finished run. For an active run, it returns the state of the task that has progressed
// furthest.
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

// run is the in-memory state of a Run. It exists while the run is active. After the run has finished, it is retained as
// long as any of the run's tasks are lost or being killed.
type run struct {
	Run // the run, with Tasks set to nil
	runStorage
	tasks    *taskTable
	job      *job // nil after the job was deleted
	template *template
	timer    *timers.Timer

	queue      *queue // the queue that the run waits in, or nil
	position   *list.Element
	claim      claim
	exchange   exchange
	outlook    outlook
	ticket     int64     // the run's position among all waiting runs
	since      time.Time // when the run began to wait
	avoidUntil time.Time // until this time, the run avoids agents on which the job has failed
	awaitUntil time.Time // deadline for lost tasks to report; zero until their status is requested
	rejection  string    // why a task was rejected or evicted since the last launch, or ""

	dirty       bool // the run is listed in Scheduler.dirty
	tasksKilled bool // the run has finished, and KILL has been sent for its remaining tasks
}

// snapshot returns a copy of the run with its tasks.
func (r *run) snapshot() *Run {
	c := r.Run
	c.Tasks = make([]Task, 0, r.tasks.len())
	for t := range r.tasks.all() {
		c.Tasks = append(c.Tasks, t.Task)
	}
	return &c
}

func (r *run) hasActiveTasks() bool { return r.tasks.active > 0 }

func (r *run) spec() *Spec { return &r.template.def.Run }

// missingTasks returns the number of tasks that the run needs now.
func (r *run) missingTasks(now time.Time) int {
	missing, _ := r.classifySlots(now)
	return r.tasks.count(missing)
}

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
	r := &run{Run: Run{ID: id, Job: j.ID, Created: s.now}, job: j, template: j.template}
	r.Parameters, r.tasks = j.Run.defaults(), newTaskTable(j.Run.count(), nil)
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
		r.RestartUntil = r.Created.Add(app.Duration(limit))
	}
}

// classifySlots returns two sets of slot states, where a slot is one of the run's parallel tasks. A slot in the first
// set needs a new task now. A slot in the second set makes the run fail.
func (r *run) classifySlots(now time.Time) (missing, fatal slotState) {
	failed := slotFailed
	if !now.Before(r.awaitUntil) {
		failed |= slotAnyLost
	}
	if r.spec().Restart.Policy == OnFailure && !reached(now, r.RestartUntil) {
		return slotEmpty | failed, 0
	}
	return slotEmpty, failed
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
	// An active run can have Stopped set if an earlier release stored it that way, or if its job has been deleted.
	if r.Stopped {
		s.abortRun(r, "stopped")
		return
	}
	spec := r.spec()
	// Cap the run's deadlines. They may have been set by a previous leader whose clock was ahead.
	if limit := s.now.Add(app.Duration(r.Delay)); r.Until.After(limit) {
		r.Until = limit
	}
	if limit := s.now.Add(app.Duration(spec.MaxRunTime)); r.RunUntil.After(limit) {
		r.RunUntil = limit
	}
	missing, fatal := r.classifySlots(s.now)
	switch needsTasks := r.tasks.count(missing) > 0; {
	case r.tasks.count(slotSucceeded) == len(r.tasks.slots):
		s.finishRun(r, Success, "")
	case r.tasks.count(fatal) > 0 && !r.Recovered:
		t := r.tasks.newest(slices.Collect(r.tasks.numbers(fatal))[0])
		s.finishRun(r, Failed, fmt.Sprintf("task failed on %s: %s", t.Host, t.Message))
	case reached(s.now, r.RunUntil):
		s.abortRun(r, fmt.Sprintf("exceeded the maximum run time of %v", app.Duration(spec.MaxRunTime)))
	case r.Recovered:
		s.advanceRecoveredRun(r)
	case needsTasks && r.template.problem != "":
		s.abortRun(r, "the job is quarantined: "+r.template.problem)
	case r.tasks.len() == 0 && reached(s.now, r.StartUntil):
		s.abortRun(r, "did not start within its starting deadline: "+r.waitReason(s.now))
	default:
		s.setWaiting(r, needsTasks && !s.now.Before(r.Until) && r.tasks.count(slotKilling) == 0)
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
		r.timer = s.timers.Schedule(next, func() { s.advanceRun(r) })
	}
}

func (r *run) deadlines() []*time.Time {
	return []*time.Time{&r.StartUntil, &r.RestartUntil, &r.RunUntil, &r.Until, &r.avoidUntil, &r.awaitUntil}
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
	r.Result, r.Message, r.Completed, r.Order, r.Until = result, reason, s.now, s.nextOrder(), time.Time{}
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
		if result == Success {
			s.triggerDependents(j)
		}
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

// reopenRun reactivates a run that failed only because its tasks were lost, provided that it can still succeed.
func (s *Scheduler) reopenRun(r *run) {
	const beyondRecovery = slotKilling | slotLostKilling | slotFailed
	if r.Result != Failed || r.Stopped || r.historyIndex() < 0 || r.tasks.count(beyondRecovery) > 0 {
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
