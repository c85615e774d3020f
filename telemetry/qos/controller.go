package qos

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// actionInterval is how long the controller waits for an action to take effect before it repeats or escalates the
// action.
const actionInterval = time.Second

// minTaskQuota is the smallest CPU quota that a revocable task can be given. It keeps the quota from being rounded to
// zero, because only an explicit freeze should stop a task.
const minTaskQuota = .01

// Controller decides how to restrict revocable tasks, and when batch tasks stop yielding. It is not safe for concurrent
// use.
type Controller struct {
	cfg      Config
	detector violationDetector
	memory   memoryDetector
	batch    batchClass
	leftover float64 // see leftoverQuota

	level    Level
	withhold bool
	quota    float64
	limits   map[string]float64
	frozen   map[string]bool
	evicted  map[string]time.Duration // time of eviction of the tasks that are still in their grace period

	violationStart   time.Duration // start of the current QoS violation; not reset while tasks are frozen
	lastAction       time.Duration // time of the last action against a QoS violation
	lastAdjustment   time.Duration // last time the quota was lowered because non-revocable usage rose
	lastViolation    time.Duration // time of the last QoS violation
	lastBadWindow    time.Duration // last time that a task waited too long, even if only briefly
	lastNonRevocable time.Duration // last time that a non-revocable task was running
	lastRecovery     time.Duration // time of the last recovery action
	lastEviction     time.Duration
	cause            string        // ID of the non-revocable task that was most recently starved of CPU
	raised           bool          // the last recovery action raised the quota
	initialUse       float64       // revocable CPU usage when the controller began restricting tasks
	ceiling          float64       // revocable CPU usage at which a non-revocable task was last starved
	recoveryDelay    time.Duration // how long QoS must be met before a restriction is relaxed
	use              float64       // smoothed CPU usage of the revocable tasks
	nonRevocableUse  float64       // smoothed CPU usage of non-revocable tasks and the system
	last             time.Duration
	started          bool
}

// New returns a Controller with no history.
func New(cfg Config) *Controller {
	cfg = cfg.withDefaults()
	return &Controller{
		cfg: cfg, detector: violationDetector{cfg: cfg, tasks: map[string]*taskWaits{}}, memory: memoryDetector{cfg: cfg},
		leftover: math.Inf(1),
		quota:    math.Inf(1), ceiling: math.Inf(1), recoveryDelay: cfg.RecoverAfter, lastEviction: -cfg.Cooldown,
		limits: map[string]float64{}, frozen: map[string]bool{}, evicted: map[string]time.Duration{},
	}
}

// Step processes the measurements of one window and returns the desired state of the tasks. Windows should
// arrive in time order. An out-of-order window is treated as if no time had passed since the previous one.
func (c *Controller) Step(l Sample) Decision {
	c.ingest(&l)
	var d Decision
	c.prune(&l)
	c.noteEvictions(&l)
	worst, bad := c.detector.observe(&l)
	d.Violated = worst != nil
	if bad {
		c.lastBadWindow = l.At
	}
	if worst != nil {
		c.lastViolation = l.At
	}
	switch {
	case worst != nil && len(c.running(&l)) > 0:
		c.escalate(&l, worst, &d)
	case worst == nil:
		c.recover(&l, &d)
	}
	c.evictFrozen(&l, &d)
	c.memoryPressure(&l, &d)
	c.leftover = c.leftoverQuota(&l, c.leftover)
	c.assignTargets(&l, &d)
	d.Batch = c.batch.step(&l)
	return d
}

// ingest replaces invalid values in the sample l and updates the smoothed CPU usage.
func (c *Controller) ingest(l *Sample) {
	if c.started {
		l.At = max(l.At, c.last)
	}
	l.Capacity, l.System = sanitize(l.Capacity), sanitize(l.System)
	l.NonRevocable, l.Revocable = slices.Clone(l.NonRevocable), slices.Clone(l.Revocable)
	for i := range l.NonRevocable {
		l.NonRevocable[i].CPUs = sanitize(l.NonRevocable[i].CPUs)
		l.NonRevocable[i].Request = sanitize(l.NonRevocable[i].Request)
	}
	for i := range l.Revocable {
		l.Revocable[i].CPUs, l.Revocable[i].Request = sanitize(l.Revocable[i].CPUs), sanitize(l.Revocable[i].Request)
	}
	const rate = .3 // smooths over about three windows
	if !c.started {
		c.use, c.nonRevocableUse, c.started = l.revocableUse(), l.nonRevocableUse(), true
		c.lastViolation, c.lastBadWindow, c.lastNonRevocable = l.At, l.At, l.At
	}
	if len(l.NonRevocable) > 0 {
		c.lastNonRevocable = l.At
	}
	c.use += rate * (l.revocableUse() - c.use)
	c.nonRevocableUse += rate * (l.nonRevocableUse() - c.nonRevocableUse)
	c.last = l.At
}

// prune deletes the state of tasks that no longer exist.
func (c *Controller) prune(l *Sample) {
	there := make(map[string]bool, len(l.Revocable))
	for _, r := range l.Revocable {
		there[r.ID] = true
	}
	for id := range c.limits {
		if !there[id] {
			delete(c.limits, id)
		}
	}
	for id := range c.frozen {
		if !there[id] {
			delete(c.frozen, id)
		}
	}
	for id := range c.evicted {
		if !there[id] {
			delete(c.evicted, id)
		}
	}
}

// escalate takes the next action against a QoS violation, once the previous action has had time to take effect.
func (c *Controller) escalate(l *Sample, why *violation, d *Decision) {
	since := l.At - c.violationStart
	c.cause = why.task
	switch {
	case c.level == Freezing && c.lastRecovery > c.lastAction: // a task was thawed too early
		c.beginViolation(l)
		c.freezeMore(l, d, why)
	case c.level == Normal || c.lastRecovery > c.lastAction:
		c.beginViolation(l)
		c.throttle(min(c.quota, c.use/2), l, d, why)
	case l.At-c.lastAction < min(actionInterval, c.cfg.TightenAfter):
	case since < c.cfg.TightenAfter:
	case since < c.cfg.FreezeAfter || c.level == Limited:
		c.level = max(c.level, Tightened)
		c.throttle(min(c.quota/2, c.availableCPUs(l)), l, d, why)
	default:
		c.level = Freezing
		c.freezeMore(l, d, why)
	}
}

// beginViolation records the start of a QoS violation. If the violation occurs soon after a restriction was relaxed,
// the recovery delay doubles.
//
// The field c.ceiling holds the revocable CPU usage that is known to cause violations. It is updated only for the first
// violation, and for a violation that follows a quota increase. At other times the tasks are still restricted, so their
// usage does not show which quota is too high.
func (c *Controller) beginViolation(l *Sample) {
	if c.lastRecovery > 0 && l.At-c.lastRecovery < 3*c.recoveryDelay {
		c.recoveryDelay = min(2*c.recoveryDelay, c.cfg.RecoverMax)
	}
	if len(c.frozen) == 0 {
		c.violationStart = l.At
	}
	switch {
	case c.level == Normal:
		c.initialUse, c.ceiling = c.use, c.use
	case c.raised:
		c.initialUse = max(c.initialUse, c.use)
		c.ceiling = max(c.use, minCeiling*c.initialUse)
	}
	c.level = max(c.level, Limited)
}

// assignTargets divides the CPU quota among the revocable tasks in proportion to their requests, and stores the result
// in the decision d.
func (c *Controller) assignTargets(l *Sample, d *Decision) {
	// If the controller is already limiting the machine's total CPU usage, lower the revocable quota when non-revocable
	// usage rises.
	if room := max(c.availableCPUs(l), minTaskQuota*float64(len(l.Revocable))); c.level >= Tightened && room < .9*c.quota && l.At-c.lastAdjustment >= actionInterval {
		c.quota, c.lastAdjustment = room, l.At
		d.addAction(Action{Kind: Limit, CPUs: room, Reason: fmt.Sprintf("other workloads now use %.2f CPUs; revocable tasks are limited to %.2f", c.nonRevocableUse, room)})
	}
	quota, sum := min(c.quota, c.leftover), 0.
	for _, r := range c.running(l) {
		sum += max(r.Request, minTaskQuota)
	}
	for _, r := range l.Revocable {
		t := Target{ID: r.ID, CPUs: math.Inf(1), Frozen: c.frozen[r.ID], Evict: c.isEvicted(r)}
		if r.MemOnly || c.isExiting(r, l) { // neither is throttled or frozen
			if t.Expedite = !r.MemOnly; t.Evict {
				d.Targets = append(d.Targets, t)
			}
			continue
		}
		if !math.IsInf(quota, 1) && sum > 0 {
			t.CPUs = max(quota*max(r.Request, minTaskQuota)/sum, minTaskQuota)
		}
		// Keep the CPU limit of a frozen task. The task is resumed when its framework sends it SIGTERM, and must still
		// be limited then.
		if was, ok := c.limits[r.ID]; ok && (t.Frozen || math.Abs(was-t.CPUs) < .05*was) {
			t.CPUs = was // a change below 5 % is not worth applying
		}
		c.limits[r.ID] = t.CPUs
		d.Targets = append(d.Targets, t)
	}
	d.Level, d.Quota, d.Withhold = c.level, quota, c.withhold
}

// oldestFirst returns the revocable tasks, except those for which omit returns true.
func oldestFirst(l *Sample, omit func(Revocable) bool) []Revocable {
	out := slices.DeleteFunc(slices.Clone(l.Revocable), omit)
	slices.SortFunc(out, func(a, b Revocable) int { return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.ID, b.ID)) })
	return out
}

// notEvicted returns the revocable tasks that are not being evicted, oldest first.
func (c *Controller) notEvicted(l *Sample) []Revocable { return oldestFirst(l, c.isEvicted) }

// frozenTasks returns the frozen tasks, oldest first.
func (c *Controller) frozenTasks(l *Sample) []Revocable {
	return oldestFirst(l, func(r Revocable) bool { return !c.frozen[r.ID] })
}

// running returns the tasks that use revocable CPUs and are neither frozen nor exiting, oldest first.
func (c *Controller) running(l *Sample) []Revocable {
	return oldestFirst(l, func(r Revocable) bool { return c.frozen[r.ID] || r.MemOnly || c.isExiting(r, l) })
}

func (d *Decision) addAction(a Action) { d.Actions = append(d.Actions, a) }
