package jobs

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// View is a snapshot of a job. It shares nothing that the Scheduler modifies.
type View struct {
	*Job
	Schedules []Schedule
	Next      []time.Time // next due time of each schedule; zero if it is never due
	Runs      []Run       // active runs, oldest first
	History   History
	Pending   []RunRef // successful runs of dependencies that wait for the other dependencies
	Failing   string   // which items of an active run keep failing, or ""; set only by LastResults
	Wait      Wait     // set only by LastResults
	Skips     Skips    // likewise
	Problem   string   // why the job is quarantined, or ""
}

// Jobs returns all jobs, sorted by ID.
func (s *Scheduler) Jobs() []View {
	views := make([]View, 0, len(s.jobs))
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		views = append(views, s.view(s.jobs[id]))
	}
	return views
}

// LastResults is like Jobs, but copies only the last finished run of each job.
func (s *Scheduler) LastResults() []View {
	views := make([]View, 0, len(s.jobs))
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		v := s.jobs[id].viewWithHistory(1)
		v.Wait = s.longestWait(s.jobs[id])
		v.Skips = s.jobs[id].currentSkips()
		for _, r := range s.jobs[id].active {
			v.Failing = max(v.Failing, r.persistentFailures()) // the newest run's, because an ID begins with its time
		}
		views = append(views, v)
	}
	return views
}

// JobsWithPrefix is like Jobs for the IDs that have a prefix, but copies only the last finished run of each.
func (s *Scheduler) JobsWithPrefix(prefix string) (views []View) {
	for id, j := range s.jobs {
		if !strings.HasPrefix(id, prefix) {
			continue
		}
		v := j.viewWithHistory(1)
		for _, r := range sortedRuns(j.active) {
			v.Runs = append(v.Runs, s.viewRun(r))
		}
		views = append(views, v)
	}
	slices.SortFunc(views, func(a, b View) int { return strings.Compare(a.ID, b.ID) })
	return views
}

// StoppingJobs returns the IDs of the jobs, which may have been deleted, whose finished runs still have active tasks.
func (s *Scheduler) StoppingJobs() map[string]bool {
	ids := map[string]bool{}
	for _, r := range s.runs {
		if r.Result != "" && r.hasActiveTasks() {
			ids[r.Job] = true
		}
	}
	return ids
}

// Job returns one job.
func (s *Scheduler) Job(id string) (View, error) {
	if j := s.jobs[id]; j != nil {
		return s.view(j), nil
	}
	return View{}, unknown("job", id)
}

// Definition returns a job's definition, or nil if there is no such job. Unlike Job, it copies no runs.
func (s *Scheduler) Definition(id string) *Job {
	if j := s.jobs[id]; j != nil {
		return j.Job
	}
	return nil
}

// SetHolders makes the messages of waiting runs name the holders of the missing resources. They depend on the reader,
// so the caller must reset them to nil after its request.
func (s *Scheduler) SetHolders(h placement.Holders) { s.holders = h }

// Run returns an active or finished run of a job.
func (s *Scheduler) Run(job, id string) (Run, error) {
	j := s.jobs[job]
	if j == nil {
		return Run{}, unknown("job", job)
	}
	if r := j.active[id]; r != nil {
		return s.viewRun(r), nil
	}
	if i := j.history.index(id); i >= 0 {
		return *j.pastRun(i), nil
	}
	return Run{}, unknown("run", id)
}

// Progress is like Run, but omits the tasks. Its cost does not depend on their number.
func (s *Scheduler) Progress(job, id string) (Run, error) {
	if r := s.runs[id]; r != nil && r.Job == job && r.Result == "" {
		v := r.Run
		v.Items = r.items()
		v.Message, v.Obstacle = s.explainWait(r, s.holders)
		return v, nil
	}
	v, err := s.Run(job, id)
	v.Tasks = nil
	return v, err
}

// Demand returns the tasks that wait for offers.
func (s *Scheduler) Demand() (all []placement.Demand) {
	for _, key := range slices.Sorted(maps.Keys(s.waiting.queues)) {
		q := s.waiting.queues[key]
		d := placement.Demand{Path: q.first().quotaAccount().Path, App: q.first().template.app}
		for e := q.runs.Front(); e != nil; e = e.Next() {
			d.Tasks += e.Value.(*run).missingTasks(s.now)
		}
		all = append(all, d)
	}
	return all
}

// viewWithHistory returns a View with the given number of finished runs, and no active ones.
func (j *job) viewWithHistory(runs int) View {
	v := View{Job: j.Job, Schedules: slices.Clone(j.schedules), History: j.history, Problem: j.template.problem}
	first := max(0, len(j.history.Runs)-runs)
	v.History.Runs = slices.Clone(j.history.Runs[first:])
	for i := range v.History.Runs {
		v.History.Runs[i] = j.pastRun(first + i)
	}
	if v.Next = make([]time.Time, len(j.schedules)); j.trigger != nil {
		v.Next[0] = j.next
	}
	return v
}

func (s *Scheduler) view(j *job) View {
	v := j.viewWithHistory(len(j.history.Runs))
	for _, past := range s.pendingRuns(j) {
		v.Pending = append(v.Pending, past.ref())
	}
	for _, r := range sortedRuns(j.active) {
		v.Runs = append(v.Runs, s.viewRun(r))
	}
	return v
}

func (s *Scheduler) viewRun(r *run) Run {
	v := *r.snapshot()
	if r.Result == "" {
		v.Message, v.Obstacle = s.explainWait(r, s.holders)
	}
	return v
}

// Problems returns the quarantined jobs, sorted by ID.
func (s *Scheduler) Problems() []driver.Problem {
	var problems []driver.Problem
	for _, id := range slices.Sorted(maps.Keys(s.quarantined)) {
		problems = append(problems, driver.Problem{ID: id, Reason: s.quarantined[id].template.problem})
	}
	return problems
}

// Stats are the Scheduler's metrics.
type Stats struct {
	Jobs, Quarantined, ActiveRuns       int
	Started, Succeeded, Failed, Skipped int // counts of runs since the Scheduler was created
}

// Stats returns the current metrics.
func (s *Scheduler) Stats() Stats {
	stats := s.stats
	stats.Jobs, stats.Quarantined = len(s.jobs), len(s.quarantined)
	return stats
}

// Event is a notification from the Scheduler that is of interest to operators.
type Event struct {
	Kind     EventKind
	Job, Run string // job and run IDs, if the event has them
	Count    int    // number of skipped runs
	Reason   string
}

// EventKind identifies the kind of an Event. Its value is suitable as a log message.
type EventKind string

// Kinds of events.
const (
	RunSucceeded   EventKind = "job run succeeded"
	RunFailed      EventKind = "job run failed"
	RunReopened    EventKind = "job run reopened because its node returned"
	RunsSkipped    EventKind = "scheduled job run skipped"
	JobQuarantined EventKind = "job quarantined"
	EntryDiscarded EventKind = "discarded an unreadable entry of the job store"
)
