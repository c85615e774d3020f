package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/jobs/cron"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// Store is the registry's store that jobs are in.
const Store = "jobs"

// Errors of changes.
var (
	ErrUnknown = errors.New("there is no such job, schedule or run")
	ErrExists  = errors.New("it exists already")
	ErrInUse   = errors.New("it is in use")
)

// Scheduler holds all jobs and their runs.
type Scheduler struct {
	driver *driver.Driver
	policy placement.Policy
	jobs   map[string]*job
	runs   map[string]*Run // that are not over, by ID
	tasks  map[string]*Run // by their tasks' IDs
}

// job is a Job with what has become of it.
type job struct {
	*Job
	schedules []Schedule
	clock     clock
	history   History
	upcoming  map[string]upcoming // by schedules: whoever asks for all jobs asks for all times
}

// upcoming is when a schedule is due first after a time.
type upcoming struct{ after, due time.Time }

// clock is what is written whenever a job is due.
type clock struct {
	Due  time.Time `json:"due"`           // schedules have been looked at until then
	Last time.Time `json:"last,omitzero"` // a run was created
}

// New returns the Scheduler that the entries describe. seed makes IDs unlike those of any other.
func New(seed [32]byte, entries map[string][]byte, policy placement.Policy) (*Scheduler, error) {
	s := &Scheduler{driver: driver.New("metronome", Store, seed), policy: policy, jobs: map[string]*job{}, runs: map[string]*Run{}, tasks: map[string]*Run{}}
	return s, s.load(entries)
}

// Framework is what the Scheduler subscribes as.
func (s *Scheduler) Framework() *mesos.FrameworkInfo { return s.driver.Framework() }

// Idle: no run needs a framework, and none has failed, whose task may come back.
func (s *Scheduler) Idle() bool {
	if s.driver.Subscribed() || len(s.runs) > 0 {
		return false
	}
	for _, j := range s.jobs {
		if j.history.Failures > 0 {
			return false
		}
	}
	return true
}

// Handle takes an event of the framework's subscription.
func (s *Scheduler) Handle(now time.Time, e *scheduler.Event) {
	s.driver.Handle(now, e)
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		s.Tick(now) // what is due may use them
		s.place(now, e.GetOffers().GetOffers())
	case scheduler.Event_UPDATE:
		s.update(now, e.GetUpdate().GetStatus())
	}
	s.Tick(now)
}

// Lost is told when the framework is no more, and with it its tasks.
func (s *Scheduler) Lost(now time.Time) {
	for _, r := range s.sorted() {
		for i := range r.Tasks {
			if t := &r.Tasks[i]; t.active() {
				s.end(now, r, t, Failed, "the framework was torn down")
			}
		}
	}
	s.driver.Lost()
	s.Tick(now)
}

// Tick does what is due.
func (s *Scheduler) Tick(now time.Time) {
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		s.strike(now, s.jobs[id])
	}
	for _, r := range s.sorted() {
		s.lead(now, r)
	}
	var roles []string
	if slices.ContainsFunc(s.sorted(), func(r *Run) bool { return len(s.missing(now, r)) > 0 }) {
		roles = []string{"*"}
	}
	s.driver.Tick(now, roles)
}

// Deadline is when Tick is due next; zero: it is not.
func (s *Scheduler) Deadline() (next time.Time) {
	sooner := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	for _, j := range s.jobs {
		for _, c := range j.schedules {
			sooner(j.next(c))
		}
	}
	for _, r := range s.runs {
		sooner(r.due())
	}
	sooner(s.driver.Deadline())
	return next
}

// Take returns what is to be done: the entries are written before the calls are made.
func (s *Scheduler) Take() ([]*registry.Entry, []*scheduler.Call, []struct{}) {
	writes, calls := s.driver.Take()
	return writes, calls, nil
}

// sorted are the runs that are not over, oldest first.
func (s *Scheduler) sorted() []*Run {
	return slices.SortedFunc(maps.Values(s.runs), func(a, b *Run) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
}

// next is when a schedule is due next, zero for never.
func (j *job) next(c Schedule) time.Time {
	if !c.Enabled {
		return time.Time{}
	}
	key := c.Cron + " " + c.Timezone
	if known, ok := j.upcoming[key]; ok && known.after.Equal(j.clock.Due) {
		return known.due
	}
	when, err := cron.Parse(c.Cron)
	in, errToo := time.LoadLocation(c.Timezone)
	if err != nil || errToo != nil {
		return time.Time{} // it was checked
	}
	due := when.Next(j.clock.Due, in)
	if j.upcoming == nil || len(j.upcoming) > len(j.schedules) { // some are schedules of before
		j.upcoming = map[string]upcoming{}
	}
	j.upcoming[key] = upcoming{j.clock.Due, due}
	return due
}

// clockWasWrong: a clock that was ahead by more is taken to have been corrected, and schedules go by the new time at once;
// when it is set back by less nothing runs twice. So do Debian's cron and others.
const clockWasWrong = 3 * time.Hour

// strike begins what a job's schedule wants by now. What was missed, as while there was no
// leader, is made up for once, if it may still start.
func (s *Scheduler) strike(now time.Time, j *job) {
	if j.clock.Due.Sub(now) > clockWasWrong {
		j.clock.Due = now
		s.write(clockKeys+j.ID, j.clock)
	}
	for _, c := range j.schedules {
		due := j.next(c)
		if due.IsZero() || due.After(now) {
			continue
		}
		patience := seconds(c.StartingDeadline)
		if early := now.Add(-patience); j.clock.Due.Before(early) {
			j.clock.Due = early
			due = j.next(c)
		}
		for !due.IsZero() && !due.After(now) {
			j.clock.Due = due
			due = j.next(c)
		}
		last := j.clock.Due
		j.clock.Due = now
		// A leader whose clock was far behind has made it look missed.
		ran := !j.clock.Last.Before(last) && now.Sub(j.clock.Last) > time.Minute
		if !ran && now.Sub(last) < patience && (c.Concurrency != Forbid || len(s.runsOf(j.ID)) == 0) {
			s.begin(now, j, last, last.Add(patience))
		}
		s.write(clockKeys+j.ID, j.clock)
	}
}

// begin creates a run of a job that is due, and has to start until a deadline if there is one.
func (s *Scheduler) begin(now time.Time, j *job, due, deadline time.Time) *Run {
	r := &Run{ID: due.UTC().Format("20060102150405") + s.letters(5), Job: j.ID, Created: now, StartUntil: deadline, Tasks: []Task{}}
	s.runs[r.ID] = r
	j.clock.Last = now
	s.write(clockKeys+j.ID, j.clock)
	s.write(runKeys+r.ID, r)
	s.driver.Revive()
	return r
}

// letters are random ones.
func (s *Scheduler) letters(n int) string {
	const all = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	out := make([]byte, n)
	for i := range out {
		out[i] = all[s.driver.Rand().IntN(len(all))]
	}
	return string(out)
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func unknown(what, id string) error { return fmt.Errorf("%s %s: %w", what, id, ErrUnknown) }
