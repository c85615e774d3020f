package jobs

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// States of runs and tasks, as Metronome names them.
const (
	Initial  = "INITIAL" // it waits for an offer
	Starting = "STARTING"
	Active   = "ACTIVE"
	Success  = "SUCCESS"
	Failed   = "FAILED"
)

// Run is one execution of a job, as it is stored. Readers get copies.
type Run struct {
	ID         string    `json:"id"`
	Job        string    `json:"job"`
	Created    time.Time `json:"created"`
	Completed  time.Time `json:"completed,omitzero"`
	StartUntil time.Time `json:"startUntil,omitzero"` // else it has failed
	Tasks      []Task    `json:"tasks"`               // all that it has had
	Until      time.Time `json:"until,omitzero"`      // the next may start, after a failure
	Delay      float64   `json:"delay,omitempty"`     // seconds
	Stopped    bool      `json:"stopped,omitempty"`
	Result     string    `json:"result,omitempty"` // Success or Failed, once it is over
}

// Task is one of a run.
type Task struct {
	ID        string    `json:"id"`
	Number    int       `json:"number"` // among those side by side
	Agent     string    `json:"agent"`
	Host      string    `json:"host"`
	Status    string    `json:"status"`
	Message   string    `json:"message,omitempty"`
	Staged    time.Time `json:"staged"`
	Started   time.Time `json:"started,omitzero"`
	Completed time.Time `json:"completed,omitzero"`
	Killed    time.Time `json:"killed,omitzero"` // it was told to end
}

const retry = 30 * time.Second // until what was not answered is said again

func (t *Task) active() bool { return t.Status == Starting || t.Status == Active }

// Status of the run, by its tasks.
func (r *Run) Status() string {
	status := Initial
	for i := range r.Tasks {
		switch r.Tasks[i].Status {
		case Active:
			return Active
		case Starting:
			status = Starting
		}
	}
	if r.Result != "" {
		return r.Result
	}
	return status
}

// due is when the passing of time changes something, zero for never.
func (r *Run) due() (next time.Time) {
	sooner := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	if len(r.Tasks) == 0 {
		sooner(r.StartUntil)
	}
	sooner(r.Until)
	for i := range r.Tasks {
		if t := &r.Tasks[i]; t.active() && !t.Killed.IsZero() {
			sooner(t.Killed.Add(retry))
		}
	}
	return next
}

// latest is the last task with a number, nil if there was none.
func (r *Run) latest(number int) *Task {
	for i := len(r.Tasks) - 1; i >= 0; i-- {
		if r.Tasks[i].Number == number {
			return &r.Tasks[i]
		}
	}
	return nil
}

// again says whether a failed task is started once more.
func (j *job) again(now time.Time, r *Run) bool {
	restart := j.Run.Restart
	return !r.Stopped && restart.Policy == OnFailure && (restart.ActiveDeadline == 0 || now.Before(r.Created.Add(seconds(restart.ActiveDeadline))))
}

// missing are the numbers of tasks that are to be started now.
func (s *Scheduler) missing(now time.Time, r *Run) (out []int) {
	j := s.jobs[r.Job]
	if j == nil || r.Stopped || now.Before(r.Until) {
		return nil
	}
	for n := range j.Run.count() {
		if t := r.latest(n); t == nil || t.Status == Failed && j.again(now, r) {
			out = append(out, n)
		}
	}
	return out
}

// place starts the missing tasks on offers, the oldest run first.
func (s *Scheduler) place(now time.Time, offers []*mesos.Offer) {
	b := placement.NewBatch(now, offers, s.driver.Rand())
	for _, r := range s.sorted() {
		missing := s.missing(now, r)
		if len(missing) == 0 {
			continue
		}
		a, err := s.jobs[r.Job].app()
		if err != nil {
			continue // it was checked
		}
		request := &placement.Request{App: a}
		for _, n := range missing {
			o := b.Choose(request)
			launch := &placement.Instance{
				Task: fmt.Sprintf("%s_%s.%s", r.Job, r.ID, strings.ReplaceAll(s.driver.UUID(), "-", "")),
				Env:  map[string]string{"METRONOME_JOB_ID": r.Job, "METRONOME_RUN_ID": r.ID, "MUSTER_TASK_NUMBER": strconv.Itoa(n)},
			}
			if o == nil || b.Launch(request, o, launch) != nil {
				break
			}
			r.Tasks = append(r.Tasks, Task{ID: launch.Task, Number: n, Agent: launch.Agent, Host: launch.Host, Status: Starting, Staged: now})
			s.tasks[launch.Task] = r
			s.driver.Track(launch.Task, launch.Agent)
			s.write(runKeys+r.ID, r)
		}
	}
	s.driver.Call(b.Calls()...)
}

// update takes the status of a task.
func (s *Scheduler) update(now time.Time, status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	r := s.tasks[id]
	if r == nil {
		if !state.Terminal() && state != mesos.TaskState_TASK_UNREACHABLE && state != mesos.TaskState_TASK_UNKNOWN {
			s.driver.Kill(id, status.GetAgentId().GetValue()) // of a run that is over, or given up with its node
		}
		return
	}
	t := &r.Tasks[slices.IndexFunc(r.Tasks, func(t Task) bool { return t.ID == id })]
	switch {
	case state == mesos.TaskState_TASK_FINISHED:
		s.end(now, r, t, Success, "")
		return
	case state == mesos.TaskState_TASK_DROPPED && t.Started.IsZero(): // the offer was gone: nothing has failed
		delete(s.tasks, id)
		s.driver.Untrack(id)
		r.Tasks = slices.DeleteFunc(r.Tasks, func(t Task) bool { return t.ID == id })
		s.driver.Revive()
	case state.Terminal(), state == mesos.TaskState_TASK_UNKNOWN:
		s.end(now, r, t, Failed, status.GetMessage())
		return
	case state == mesos.TaskState_TASK_UNREACHABLE:
		s.end(now, r, t, Failed, "its node is silent")
		return
	case state == mesos.TaskState_TASK_RUNNING && t.Status != Active:
		t.Status = Active
		if t.Started.IsZero() {
			t.Started = now
		}
	default:
		return
	}
	s.write(runKeys+r.ID, r)
}

// end notes that a task is over. A failure delays the next start.
func (s *Scheduler) end(now time.Time, r *Run, t *Task, status, message string) {
	t.Status, t.Message, t.Completed = status, message, now
	delete(s.tasks, t.ID)
	s.driver.Untrack(t.ID)
	if status == Failed && s.jobs[r.Job] != nil {
		r.Delay = min(max(1, r.Delay*1.15), s.jobs[r.Job].Run.MaxLaunchDelay)
		r.Until = now.Add(seconds(r.Delay))
		s.driver.Revive()
	}
	s.write(runKeys+r.ID, r)
}

// lead takes a run on: to its end, if nothing of it is to start or to be waited for.
func (s *Scheduler) lead(now time.Time, r *Run) {
	j := s.jobs[r.Job]
	if !now.Before(r.Until) {
		r.Until = time.Time{}
	}
	failed := j == nil || r.Stopped || len(r.Tasks) == 0 && !r.StartUntil.IsZero() && !now.Before(r.StartUntil)
	done := !failed
	for n := 0; j != nil && n < j.Run.count(); n++ {
		t := r.latest(n)
		if t != nil && t.Status == Failed && !j.again(now, r) {
			failed = true
		}
		done = done && t != nil && t.Status == Success
	}
	running := false
	for i := range r.Tasks {
		t := &r.Tasks[i]
		if !t.active() {
			continue
		}
		running = true
		if failed && !now.Before(t.Killed.Add(retry)) {
			t.Killed = now
			s.driver.Kill(t.ID, t.Agent)
			s.write(runKeys+r.ID, r)
		}
	}
	switch {
	case running:
	case failed:
		s.finish(now, r, Failed)
	case done:
		s.finish(now, r, Success)
	}
}

// finish ends a run, and begins those that waited for it.
func (s *Scheduler) finish(now time.Time, r *Run, result string) {
	r.Completed, r.Result, r.Until = now, result, time.Time{}
	delete(s.runs, r.ID)
	s.write(runKeys+r.ID, nil)
	j := s.jobs[r.Job]
	if j == nil {
		return
	}
	s.remember(j, r)
	if result != Success {
		return
	}
	for _, child := range s.jobs {
		if slices.Contains(child.Dependencies, Dependency{r.Job}) && s.ready(child) {
			s.begin(now, child, now, time.Time{})
		}
	}
}

// ready: the last run of every job that this one depends on has succeeded since this one ran.
func (s *Scheduler) ready(j *job) bool {
	for _, d := range j.Dependencies {
		p := s.jobs[d.ID]
		if p == nil || !p.history.LastSuccess.After(j.clock.Last) || p.history.LastFailure.After(p.history.LastSuccess) {
			return false
		}
	}
	return true
}
