package jobs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// Store is the name of the registry store that holds the jobs.
const Store = "jobs"

// Scheduler holds all jobs and their runs. The cost of handling an event does not depend on the number of jobs, because
// the Scheduler uses timers for due work and a dirty list for changed runs.
type Scheduler struct {
	driver *driver.Driver
	policy placement.Policy
	timers timers.Queue

	jobs        map[string]*job
	dependents  map[string]map[string]bool // maps a job ID to the IDs of the jobs that depend on it
	quarantined map[string]*job
	runs        map[string]*run
	tasks       map[string]*run // maps the ID of each active or lost task to its run
	waiting     waitingRuns
	offers      []*mesos.Offer // received since the last Tick
	rounds      rounds
	holders     placement.Holders // see SetHolders
	needs       placement.Needs
	recovery    recovery
	volumes     volumeUsers

	obstacleFinder placement.ObstacleFinder

	now   time.Time // time of the current input, without a monotonic reading
	last  time.Time // time of the previous input, with its monotonic reading
	order int64     // the last result of nextOrder

	dirty         []*run // changed runs that the settle method has not processed yet
	unsaved       []*run
	minDeltaTasks int // see SetMinDeltaTasks
	events        []Event
	stats         Stats
	mayHaveStrays bool // tasks that are not in any run may still be running
}

// job is a Job with its state.
type job struct {
	*Job
	template  *template
	schedules []Schedule
	trigger   *trigger // nil without an enabled, usable schedule
	next      time.Time
	timer     *timers.Timer
	clock     clock
	history   History
	versions  []Version // oldest first; the last one is the current definition

	active       map[string]*run
	finished     map[string]*run // finished runs that still have tasks being killed or lost
	failedAgents []string        // agent ID of each recent task failure, oldest first
}

func newJob() *job { return &job{active: map[string]*run{}, finished: map[string]*run{}} }

// runInProgress returns the oldest run that is active or still has tasks to kill, or nil.
func (j *job) runInProgress() *run {
	if len(j.active) > 0 {
		return sortedRuns(j.active)[0]
	}
	for _, r := range sortedRuns(j.finished) {
		if r.hasActiveTasks() {
			return r
		}
	}
	return nil
}

// sortedRuns returns runs, oldest first.
func sortedRuns(runs map[string]*run) []*run {
	return slices.SortedFunc(maps.Values(runs), func(a, b *run) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID))
	})
}

// New restores a Scheduler from its stored entries. The seed must be unique, because IDs are generated from it.
// Unusable entries are reported by Problems and as events, so the error is always nil.
func New(seed [32]byte, entries map[string][]byte, policy placement.Policy) (*Scheduler, error) {
	s := &Scheduler{
		driver: driver.New("metronome", Store, seed), policy: policy, minDeltaTasks: defaultMinDeltaTasks,
		jobs: map[string]*job{}, dependents: map[string]map[string]bool{}, quarantined: map[string]*job{},
		runs: map[string]*run{}, tasks: map[string]*run{},
		waiting: waitingRuns{
			queues: map[string]*queue{}, owners: map[owner]*ownerDemand{}, nodes: map[string]*placement.Node{},
		},
		volumes: volumeUsers{jobs: map[string]bool{}, changed: map[string]bool{}, proposed: map[string]string{}},
	}
	s.driver.ObserveRecords(policy.ObserveRecord)
	s.load(entries)
	s.loadUsage()
	s.exchangeVolumes(true)
	return s, nil
}

// Framework returns the FrameworkInfo to subscribe with.
func (s *Scheduler) Framework() *mesos.FrameworkInfo { return s.driver.Framework() }

// Idle reports whether the Scheduler has no work yet. An idle Scheduler does not need to subscribe as a framework.
func (s *Scheduler) Idle() bool {
	return !s.driver.Subscribed() && len(s.runs) == 0 && !s.mayHaveStrays
}

// Handle processes an event of the framework's subscription.
func (s *Scheduler) Handle(now time.Time, e *scheduler.Event) {
	s.advanceTo(now)
	s.driver.Handle(s.now, e)
	s.needs.Handle(e)
	switch e.GetType() {
	case scheduler.Event_OFFERS:
		s.offers = append(s.offers, e.GetOffers().GetOffers()...)
	case scheduler.Event_RESCIND:
		s.rescindOffer(e.GetRescind().GetOfferId())
	case scheduler.Event_SUBSCRIBED:
		s.offers, s.rounds = nil, rounds{} // the offers of an earlier subscription are invalid
	case scheduler.Event_UPDATE:
		s.handleStatus(e.GetUpdate().GetStatus())
	case scheduler.Event_FAILURE:
		if f := e.GetFailure(); f.GetExecutorId() == nil {
			delete(s.waiting.nodes, f.GetAgentId().GetValue())
		}
	}
	s.settle()
}

// FrameworkRemoved marks all active tasks as failed. It is called when the framework has been removed, which also kills
// its tasks.
func (s *Scheduler) FrameworkRemoved(now time.Time) {
	s.advanceTo(now)
	s.driver.FrameworkRemoved()
	s.offers, s.rounds = nil, rounds{}
	for _, r := range sortedRuns(s.runs) {
		for t := range r.tasks.all() {
			if t.active() {
				s.endTask(r, t, Failed, "the framework was torn down")
			} else if t.Lost {
				t.Lost = false
				s.untrackTask(t.ID)
				s.markTaskChanged(r, t)
			}
		}
	}
	s.settle()
}

// Tick does the work that is due, and places runs on the offers that have arrived.
func (s *Scheduler) Tick(now time.Time) {
	s.advanceTo(now)
	s.handleOffers()
	s.settle()
}

// Deadline returns when Tick must be called next, or the zero time if nothing is scheduled.
func (s *Scheduler) Deadline() time.Time {
	return driver.Earliest(s.timers.Next(), s.rounds.until, s.needs.Deadline(), s.driver.Deadline())
}

// TakeOutput returns and clears the pending effects. The entries must be committed before the calls are sent.
func (s *Scheduler) TakeOutput() ([]*registry.Entry, []*scheduler.Call, []Event) {
	s.storeRuns()
	writes, calls := s.driver.TakeOutput()
	events := s.events
	s.events = nil
	return writes, calls, events
}

// minClockStep is the smallest jump of the wall clock that the Scheduler reacts to.
const minClockStep = 2 * time.Second

// advanceTo sets the current time and does the work that is due by then. It is called before every input is handled.
func (s *Scheduler) advanceTo(now time.Time) {
	// Schedules follow the wall clock, so strip the monotonic reading. Comparing monotonic readings would hide a jump
	// of the wall clock.
	first, wall := s.last.IsZero(), now.Round(0)
	step := wall.Sub(s.now) - max(now.Sub(s.last), 0)
	s.now, s.last = wall, now
	switch {
	case first:
		for _, r := range s.runs {
			r.restoreDelays(s.now)
			if r.Recovered {
				r.awaitUntil = s.now.Add(reportPeriod)
			}
		}
		s.resetTimers(0)
	case step.Abs() >= minClockStep:
		s.resetTimers(step)
	}
	s.readInventories()
	s.timers.FireDue(s.now)
	s.advanceDirtyRuns()
}

// resetTimers sets all timers after the state has been loaded or the wall clock has jumped. The deadlines of runs
// measure elapsed time, so they are shifted by the size of the jump.
func (s *Scheduler) resetTimers(step time.Duration) {
	for _, r := range sortedRuns(s.runs) {
		if step != 0 {
			r.tasks.delays.Postpone(step)
			for _, t := range r.deadlines() {
				if !t.IsZero() {
					*t = t.Add(step)
				}
			}
			s.markUnsaved(r)
		}
		s.markDirty(r)
	}
	s.advanceDirtyRuns()
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		s.armSchedule(s.jobs[id])
	}
}

// settle advances the runs that have changed, and requests or suppresses offers. It is called after every input is
// handled.
func (s *Scheduler) settle() {
	s.advanceDirtyRuns()
	s.advanceRounds()
	s.exchangeVolumes(false)
	s.advanceDirtyRuns()
	// EvacuationChanges is called only to expire old evacuations, and its result is ignored. Runs stay on a draining
	// node until they finish or are killed.
	s.driver.EvacuationChanges(s.now)
	s.driver.WantRevocable(s.now, s.waiting.revocable > 0)
	s.driver.Tick(s.now, s.waiting.roles())
	s.needs.Update(s.now, s.driver, s.policy, len(s.waiting.queues) > 0, s.waitingTasks)
}

func (s *Scheduler) markDirty(r *run) {
	if !r.dirty {
		r.dirty = true
		s.dirty = append(s.dirty, r)
	}
}

// markTaskChanged records that a task must be stored and that its run must be re-evaluated. Call it after every change
// to a task.
func (s *Scheduler) markTaskChanged(r *run, t *task) {
	r.tasks.recount(t)
	s.markDirty(r)
	s.markTaskUnsaved(r, t)
}

// markChanged records that a run must be re-evaluated and stored in full.
func (s *Scheduler) markChanged(r *run) {
	s.markDirty(r)
	s.markUnsaved(r)
}

func (s *Scheduler) advanceDirtyRuns() {
	for len(s.dirty) > 0 {
		batch := s.dirty
		s.dirty = nil
		for _, r := range batch {
			r.dirty = false
			s.advanceRun(r)
			s.recordUsage(r)
		}
	}
}

// nextOrder returns a strictly increasing sequence number, even if the clock stands still or is set back. Dependency
// checks use these numbers instead of times to order runs.
func (s *Scheduler) nextOrder() int64 {
	s.order = max(s.order+1, s.now.UnixNano())
	return s.order
}
