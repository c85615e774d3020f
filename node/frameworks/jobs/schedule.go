package jobs

import (
	"fmt"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs/cron"
)

// Schedule defines when a job runs.
type Schedule struct {
	ID               string  `json:"id"`
	Cron             string  `json:"cron"`
	Timezone         string  `json:"timezone"`
	StartingDeadline float64 `json:"startingDeadlineSeconds"` // how late a run may start
	Concurrency      string  `json:"concurrencyPolicy" enum:"ALLOW FORBID"`
	Enabled          bool    `json:"enabled"`
}

// Concurrency policies. Forbid skips a scheduled run while another run of the job is in progress.
const (
	Allow  = "ALLOW"
	Forbid = "FORBID"
)

// ParseSchedule parses and validates a schedule. Like Metronome, it ignores unknown fields.
func ParseSchedule(body []byte) (Schedule, error) {
	s := Schedule{ID: "default", Timezone: "UTC", StartingDeadline: 900, Concurrency: Allow, Enabled: true}
	if err := decode(body, &s); err != nil {
		return s, err
	}
	if err := checkID(s.ID); err != nil {
		return s, err
	}
	_, err := s.compile()
	return s, err
}

// trigger is a compiled schedule, which can compute due times.
type trigger struct {
	Schedule
	expression *cron.Schedule
	zone       *time.Location
}

func (s Schedule) compile() (*trigger, error) {
	expression, err := cron.Parse(s.Cron)
	if err != nil {
		return nil, invalid("/cron", "%v", err)
	}
	zone, err := cron.LoadZone(s.Timezone)
	if err != nil {
		return nil, invalid("/timezone", "%v", err)
	}
	if s.Concurrency != Allow && s.Concurrency != Forbid {
		return nil, invalid("/concurrencyPolicy", "%.80q is neither ALLOW nor FORBID", s.Concurrency)
	}
	if s.StartingDeadline < 1 {
		return nil, invalid("/startingDeadlineSeconds", "got %g, expected 1 or more", s.StartingDeadline)
	}
	return &trigger{s, expression, zone}, nil
}

// compileSchedules returns the trigger of a job's schedules, or nil if none is enabled.
func compileSchedules(schedules []Schedule) (*trigger, error) {
	if len(schedules) == 0 {
		return nil, nil
	}
	if len(schedules) > 1 {
		return nil, invalid("/schedules", "a job can have only one schedule, got %d", len(schedules))
	}
	t, err := schedules[0].compile()
	if err != nil || !t.Enabled {
		return nil, prefixPaths("/schedules(0)", err)
	}
	return t, nil
}

func (t *trigger) next(after time.Time) time.Time { return t.expression.Next(after, t.zone) }

// maxCountedSkips is the maximum number of missed runs that are counted at once. The limit is needed because a jump of
// the wall clock can skip years.
const maxCountedSkips = 100

// count returns how many times the schedule is due between two times, up to maxCountedSkips.
func (t *trigger) count(after, before time.Time) (n int) {
	for due := t.next(after); n < maxCountedSkips && !due.IsZero() && due.Before(before); due = t.next(due) {
		n++
	}
	return n
}

// clock records the time up to which a job's schedule has been evaluated, and when the job's last run was created.
type clock struct {
	Due   time.Time `json:"due"` // the schedule has been evaluated up to this time
	Last  time.Time `json:"last,omitzero"`
	Order int64     `json:"order,omitempty"` // sequence number of the last run's creation; see Scheduler.nextOrder

	// Pending lists the successful runs of dependencies that wait for the job's other dependencies, oldest first.
	Pending []RunRef `json:"pending,omitempty"`
}

// clockCorrection is the threshold for backward jumps of the wall clock. A jump of at least this size is treated as the
// correction of a wrong clock, and schedules follow the new time immediately. After a smaller jump, schedules wait for
// the clock to catch up, so that nothing runs twice. Debian's cron has the same threshold.
const clockCorrection = 3 * time.Hour

// armSchedule sets a job's timer to its next due time.
func (s *Scheduler) armSchedule(j *job) {
	s.timers.Stop(j.timer)
	j.next = time.Time{}
	if j.trigger == nil {
		return
	}
	if loading := s.now.IsZero(); !loading && (j.clock.Due.IsZero() || j.clock.Due.Sub(s.now) > clockCorrection) {
		j.clock.Due = s.now
		s.storeClock(j)
	}
	if j.next = j.trigger.next(j.clock.Due); !j.next.IsZero() {
		j.timer = s.timers.Schedule(j.next, func() { s.triggerDueRun(j) })
	}
}

// triggerDueRun creates a run if the job's schedule is due. The schedule may have been due several times, for example
// while there was no leader. In that case only the latest run is created, provided that its starting deadline has not
// passed.
func (s *Scheduler) triggerDueRun(j *job) {
	t, evaluated := j.trigger, j.clock.Due
	due := t.expression.Last(evaluated, s.now, t.zone)
	startUntil := due.Add(definition.Duration(t.StartingDeadline))
	// Do not repeat a run that has already taken place. Such a run can appear to have been missed if a previous leader
	// with a slow clock moved clock.Due backward.
	alreadyRan := !j.clock.Last.Before(due) && s.now.Sub(j.clock.Last) > time.Minute
	if evaluated.Before(j.clock.Last) {
		evaluated = j.clock.Last
	}
	if n := t.count(evaluated, due); n > 0 {
		s.skipRuns(j, n, missedReason)
	}
	var blocker *run
	if t.Concurrency == Forbid {
		blocker = j.runInProgress()
	}
	switch {
	case alreadyRan:
	case !s.now.Before(startUntil):
		s.skipRuns(j, 1, missedReason)
	case blocker != nil:
		s.skipRuns(j, 1, blocker.skipReason())
	default:
		s.createRun(j, due).StartUntil = startUntil
	}
	j.clock.Due = s.now
	s.storeClock(j)
	s.armSchedule(j)
}

// missedReason is the History.SkipReason for a run whose starting deadline passed before it was created.
const missedReason = "the cluster had no leader, or its clock was set forward"

// skipReason returns the History.SkipReason for the runs that r blocks.
func (r *run) skipReason() string {
	return fmt.Sprintf("run %s was still in progress and the concurrency policy is FORBID", r.ID)
}

// skipRuns records scheduled runs that were not created.
func (s *Scheduler) skipRuns(j *job, count int, reason string) {
	h := &j.history
	h.Skipped, h.LastSkip, h.SkipReason = h.Skipped+count, s.now, reason
	s.storeCounts(j)
	s.stats.Skipped += count
	s.events = append(s.events, Event{Kind: RunsSkipped, Job: j.ID, Count: count, Reason: reason})
}
