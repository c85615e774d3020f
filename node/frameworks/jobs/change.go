package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"
)

// These errors are returned for failed requests. An invalid definition is reported as definition.Errors instead.
var (
	ErrUnknown = errors.New("not found")
	ErrExists  = errors.New("already exists")
	ErrInUse   = errors.New("is in use")
)

func unknown(kind, id string) error { return fmt.Errorf("%s %.255q %w", kind, id, ErrUnknown) }

// Create adds a job with its schedules.
func (s *Scheduler) Create(now time.Time, def *Job, schedules ...Schedule) error {
	s.advanceTo(now)
	defer s.settle()
	if s.jobs[def.ID] != nil {
		return fmt.Errorf("job %s %w", def.ID, ErrExists)
	}
	if err := s.apply(newJob(), def, schedules); err != nil {
		return err
	}
	s.adoptUnownedTasks()
	return nil
}

// Replace updates the definition of a job. It also replaces the job's schedules, unless the schedules argument is nil.
// Existing runs keep the definition that they were created with.
func (s *Scheduler) Replace(now time.Time, def *Job, schedules []Schedule) error {
	s.advanceTo(now)
	defer s.settle()
	j := s.jobs[def.ID]
	if j == nil {
		return unknown("job", def.ID)
	}
	if schedules == nil {
		schedules = j.schedules
	}
	return s.apply(j, def, schedules)
}

// Check returns the error that creating or replacing a job with this definition would return. It changes nothing.
func (s *Scheduler) Check(now time.Time, def *Job, schedules []Schedule) error {
	j := s.jobs[def.ID]
	_, _, err := s.compile(now, def, schedules, j == nil || !slices.Equal(schedules, j.schedules))
	return err
}

// compile validates a definition. A schedule that is never due is an error only if it is new (rescheduled).
func (s *Scheduler) compile(
	now time.Time, def *Job, schedules []Schedule, rescheduled bool,
) (*template, *trigger, error) {
	t, err := s.newTemplate(def)
	if err != nil {
		return nil, nil, err
	}
	if err := s.policy.RequireFields(record{Job: def, Schedules: schedules}); err != nil {
		return nil, nil, err
	}
	if err := s.checkSecrets(t); err != nil {
		return nil, nil, err
	}
	trigger, err := compileSchedules(schedules)
	if err != nil {
		return nil, nil, err
	}
	if rescheduled && trigger != nil && trigger.next(now).IsZero() {
		return nil, nil, invalid("/schedules(0)/cron", "%q matches no date in the future", trigger.Cron)
	}
	if len(def.Dependencies) > 0 && len(schedules) > 0 {
		return nil, nil, invalid("/dependencies", "cannot be used together with a schedule")
	}
	if name := def.Run.missingParameter(nil); name != "" && len(def.Dependencies)+len(schedules) > 0 {
		return nil, nil, invalid("/run/parameters/"+name, "needs a default in a job with a schedule or dependencies")
	}
	return t, trigger, s.checkDependencies(def)
}

// apply validates a definition and, if it is valid, stores it in a new or existing job.
func (s *Scheduler) apply(j *job, def *Job, schedules []Schedule) error {
	def = s.withoutComposePin(def)
	rescheduled := j.Job == nil || !slices.Equal(schedules, j.schedules)
	t, trigger, err := s.compile(s.now, def, schedules, rescheduled)
	if err != nil {
		return err
	}
	if j.Job != nil {
		s.unlinkDependencies(j.Job)
		if !reflect.DeepEqual(j.Job, def) {
			s.pinDefinition(j)
		}
	}
	s.jobs[def.ID] = j
	s.define(j, t, slices.Clone(schedules), trigger)
	s.storeJob(j)
	j.addVersion(s.now)
	s.storeVersions(j)
	if rescheduled {
		// Never move j.clock.Due backward. Otherwise a scheduled run would be repeated after the wall clock was set
		// back slightly.
		if j.clock.Due.Before(s.now) {
			j.clock.Due = s.now
		}
		s.storeClock(j)
	}
	s.armSchedule(j)
	return nil
}

// define sets a job's definition. If no task can be built from the definition, it quarantines the job.
func (s *Scheduler) define(j *job, t *template, schedules []Schedule, trigger *trigger) {
	j.Job, j.template, j.schedules, j.trigger = t.def, t, schedules, trigger
	s.linkDependencies(j.Job)
	s.noteVolumeUser(j.ID, t)
	if delete(s.quarantined, j.ID); t.problem != "" {
		s.quarantined[j.ID] = j
		s.events = append(s.events, Event{Kind: JobQuarantined, Job: j.ID, Reason: t.problem})
	}
}

// pinDefinition stores a copy of a job's current definition in each of its runs, so that the runs keep that definition
// after a failover.
func (s *Scheduler) pinDefinition(j *job) {
	for _, r := range slices.Concat(sortedRuns(j.active), sortedRuns(j.finished)) {
		if r.Definition == nil {
			r.Definition = j.Job
			s.markChanged(r)
		}
	}
}

// RunsByDefinition counts the active runs of a job for each definition that they use.
func (s *Scheduler) RunsByDefinition(id string) map[*Job]int {
	counts := map[*Job]int{}
	if j := s.jobs[id]; j != nil {
		for _, r := range sortedRuns(j.active) {
			counts[cmp.Or(r.Definition, j.Job)]++
		}
	}
	return counts
}

// Delete removes a job and its history. If the job has active runs, Delete stops them if stop is set, and returns an
// error otherwise.
func (s *Scheduler) Delete(now time.Time, id string, stop bool) (*Job, error) {
	s.advanceTo(now)
	defer s.settle()
	j := s.jobs[id]
	if j == nil {
		return nil, unknown("job", id)
	}
	if dependents := slices.Collect(maps.Keys(s.dependents[id])); len(dependents) > 0 {
		return nil, fmt.Errorf("job %s %w: job %s depends on it", id, ErrInUse, slices.Min(dependents))
	}
	if len(j.active) > 0 && !stop {
		return nil, fmt.Errorf("job %s %w: it has active runs; stop them first, or set stopCurrentJobRuns=true",
			id, ErrInUse)
	}
	for _, r := range sortedRuns(j.active) {
		s.abortRun(r, "the job was deleted")
	}
	for _, r := range sortedRuns(j.finished) {
		r.job, r.Stopped = nil, true // detach the run from any future job with the same ID
		s.markChanged(r)
	}
	for _, r := range j.history.Runs {
		s.driver.Write(pastKey(id, r.ID), nil)
	}
	for _, v := range j.versions {
		s.driver.Write(versionKey(id, v.Number), nil)
	}
	for _, prefix := range []string{jobPrefix, clockPrefix, countPrefix} {
		s.driver.Write(prefix+id, nil)
	}
	s.timers.Stop(j.timer)
	s.unlinkDependencies(j.Job)
	delete(s.quarantined, id)
	delete(s.jobs, id)
	s.noteVolumeUser(id, nil)
	return j.Job, nil
}

// Start creates a run of a job, regardless of its schedule and dependencies. parameters may be nil.
func (s *Scheduler) Start(now time.Time, id string, parameters map[string]string) (Run, error) {
	s.advanceTo(now)
	defer s.settle()
	j := s.jobs[id]
	if j == nil {
		return Run{}, unknown("job", id)
	}
	if err := j.Run.checkValues(parameters); err != nil {
		return Run{}, err
	}
	after, err := s.chooseInputs(j, parameters, nil)
	if err != nil {
		return Run{}, err
	}
	r := s.createRun(j, s.now)
	s.setAfter(r, after)
	maps.Copy(r.Parameters, parameters)
	s.advanceDirtyRuns()
	return s.viewRun(r), nil
}

// Stop marks an active run as failed and kills its tasks. Calling Stop again while the tasks are being killed has no
// effect.
func (s *Scheduler) Stop(now time.Time, id, run string) error {
	s.advanceTo(now)
	defer s.settle()
	r := s.runs[run]
	switch {
	case r == nil || r.Job != id:
		return unknown("active run", run)
	case r.Result == "":
		s.abortRun(r, "stopped by request")
	default:
		r.Stopped = true // keep the run failed even if a lost task reports again
		s.markChanged(r)
	}
	return nil
}
