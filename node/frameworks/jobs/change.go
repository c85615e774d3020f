package jobs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
)

// Create adds a job with its schedules.
func (s *Scheduler) Create(now time.Time, def *Job, schedules ...Schedule) error {
	if s.jobs[def.ID] != nil {
		return fmt.Errorf("job %s: %w", def.ID, ErrExists)
	}
	if err := s.check(def, schedules); err != nil {
		return err
	}
	j := &job{Job: def, schedules: schedules, clock: clock{Due: now}}
	s.jobs[def.ID] = j
	s.storeJob(j)
	s.write(clockKeys+j.ID, j.clock)
	return nil
}

// Replace gives a job another definition, and other schedules if they are not nil. Runs go on as
// they began.
func (s *Scheduler) Replace(now time.Time, def *Job, schedules []Schedule) error {
	j := s.jobs[def.ID]
	if j == nil {
		return unknown("job", def.ID)
	}
	if schedules == nil {
		schedules = j.schedules
	}
	if err := s.check(def, schedules); err != nil {
		return err
	}
	if !slices.Equal(schedules, j.schedules) {
		j.clock.Due = now
		s.write(clockKeys+j.ID, j.clock)
	}
	j.Job, j.schedules = def, schedules
	s.storeJob(j)
	return nil
}

// check refuses what does not fit with other jobs.
func (s *Scheduler) check(def *Job, schedules []Schedule) error {
	if len(schedules) > 1 {
		return fmt.Errorf("job %s has a schedule, and can have only one: %w", def.ID, ErrExists)
	}
	if len(def.Dependencies) > 0 && len(schedules) > 0 {
		return invalid("/dependencies", "cannot be used together with a schedule")
	}
	seen := map[string]bool{}
	var circle func(id string) bool
	circle = func(id string) bool {
		if id == def.ID {
			return true
		}
		if seen[id] || s.jobs[id] == nil {
			return false
		}
		seen[id] = true
		return slices.ContainsFunc(s.jobs[id].Dependencies, func(d Dependency) bool { return circle(d.ID) })
	}
	for i, d := range def.Dependencies {
		if s.jobs[d.ID] == nil && d.ID != def.ID {
			return app.Errors{{Path: fmt.Sprintf("/dependencies(%d)", i), Errors: []string{"there is no job " + d.ID}}}
		}
		if circle(d.ID) {
			return app.Errors{{Path: fmt.Sprintf("/dependencies(%d)", i), Errors: []string{d.ID + " depends on " + def.ID + " itself"}}}
		}
	}
	return nil
}

// Delete removes a job with its history; its runs only if stop is set.
func (s *Scheduler) Delete(now time.Time, id string, stop bool) (*Job, error) {
	j := s.jobs[id]
	if j == nil {
		return nil, unknown("job", id)
	}
	for _, other := range s.jobs {
		if slices.Contains(other.Dependencies, Dependency{id}) {
			return nil, fmt.Errorf("job %s: %w: %s depends on it", id, ErrInUse, other.ID)
		}
	}
	if len(s.runsOf(id)) > 0 && !stop {
		return nil, fmt.Errorf("job %s: %w: it runs; stop its runs, or ask for that by stopCurrentJobRuns=true", id, ErrInUse)
	}
	delete(s.jobs, id)
	for _, r := range j.history.Runs {
		s.write(pastKeys+id+"/"+r.ID, nil)
	}
	for _, key := range []string{jobKeys, clockKeys, countKeys} {
		s.write(key+id, nil)
	}
	s.Tick(now)
	return j.Job, nil
}

// Start creates a run now.
func (s *Scheduler) Start(now time.Time, id string) (Run, error) {
	j := s.jobs[id]
	if j == nil {
		return Run{}, unknown("job", id)
	}
	r := s.begin(now, j, now, time.Time{})
	s.Tick(now)
	return r.copy(), nil
}

// Stop ends a run, which has failed then.
func (s *Scheduler) Stop(now time.Time, id, run string) error {
	r := s.runs[run]
	if r == nil || r.Job != id {
		return unknown("run", run)
	}
	r.Stopped = true
	s.write(runKeys+run, r)
	s.Tick(now)
	return nil
}

// View is a job as it is now. It shares nothing that changes.
type View struct {
	*Job
	Schedules []Schedule
	Next      []time.Time // of the schedules
	Runs      []Run       // that are not over, oldest first
	History   History
}

// Jobs returns all, by ID.
func (s *Scheduler) Jobs() (out []View) {
	runs := map[string][]Run{}
	for _, r := range s.sorted() {
		runs[r.Job] = append(runs[r.Job], r.copy())
	}
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		out = append(out, s.view(s.jobs[id], runs[id]))
	}
	return out
}

// Job returns one.
func (s *Scheduler) Job(id string) (View, error) {
	if j := s.jobs[id]; j != nil {
		return s.view(j, s.runsOf(id)), nil
	}
	return View{}, unknown("job", id)
}

func (s *Scheduler) view(j *job, runs []Run) View {
	v := View{Job: j.Job, Schedules: slices.Clone(j.schedules), Runs: runs, History: j.history}
	v.History.Runs = slices.Clone(j.history.Runs) // which change no more
	for _, c := range j.schedules {
		v.Next = append(v.Next, j.next(c))
	}
	return v
}

func (s *Scheduler) runsOf(id string) []Run {
	out := []Run{}
	for _, r := range s.sorted() {
		if r.Job == id {
			out = append(out, r.copy())
		}
	}
	return out
}

func (r *Run) copy() Run {
	c := *r
	c.Tasks = slices.Clone(r.Tasks)
	return c
}
