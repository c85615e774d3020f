package qos

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// step is how long an action is given to show its effect before more of its kind is done.
const step = time.Second

// leastQuota of one task keeps it from being starved by rounding: freezing is a decision of its own.
const leastQuota = .01

// Controller decides. One goroutine at a time may use it.
type Controller struct {
	cfg    Config
	signal signal
	memory memory

	level    Level
	withhold bool
	quota    float64
	limits   map[string]float64
	frozen   map[string]bool
	evicted  map[string]bool // until they have gone

	began    time.Duration // of the violation that is being dealt with; tasks that it froze keep it
	acted    time.Duration // last action against it
	tuned    time.Duration // last time the quota followed the use of others
	violated time.Duration // last violation
	bad      time.Duration // last window in which a task suffered, be it noise
	guarded  time.Duration // last window in which there was a firm task
	undone   time.Duration // last action of recovery
	eviction time.Duration
	cause    string        // the task that suffered last
	raised   bool          // the last action of recovery raised the quota
	granted  float64       // use when the first violation since all was calm began
	ceiling  float64       // use at which the quota was too high, a little below which recovery rests
	patience time.Duration // without a violation before something is undone
	use      float64       // of the revocable tasks, smoothed
	firm     float64       // of all others, smoothed
	last     time.Duration
	started  bool
}

// New returns a controller that has seen nothing.
func New(cfg Config) *Controller {
	cfg = cfg.withDefaults()
	return &Controller{
		cfg: cfg, signal: signal{cfg: cfg, tasks: map[string]*felt{}}, memory: memory{cfg: cfg},
		quota: math.Inf(1), ceiling: math.Inf(1), patience: cfg.RecoverAfter, eviction: -cfg.Cooldown,
		limits: map[string]float64{}, frozen: map[string]bool{}, evicted: map[string]bool{},
	}
}

// Step takes in a window and says what is to be. Looks come in the order of
// their time; one that does not is taken as if no time had passed.
func (c *Controller) Step(l Look) Decision {
	c.admit(&l)
	var d Decision
	c.prune(&l)
	worst, bad := c.signal.look(&l)
	d.Violated = worst != nil
	if bad {
		c.bad = l.At
	}
	if worst != nil {
		c.violated = l.At
	}
	switch {
	case worst != nil && len(c.running(&l)) > 0:
		c.press(&l, worst, &d)
	case worst == nil:
		c.recover(&l, &d)
	}
	c.evictFrozen(&l, &d)
	c.memoryPressure(&l, &d)
	c.settle(&l, &d)
	return d
}

// admit makes the look one that could be, and smooths what it says of use.
func (c *Controller) admit(l *Look) {
	if c.started {
		l.At = max(l.At, c.last)
	}
	l.Capacity, l.System = clean(l.Capacity), clean(l.System)
	l.Firm, l.Revocable = slices.Clone(l.Firm), slices.Clone(l.Revocable)
	for i := range l.Firm {
		l.Firm[i].CPUs = clean(l.Firm[i].CPUs)
	}
	for i := range l.Revocable {
		l.Revocable[i].CPUs, l.Revocable[i].Request = clean(l.Revocable[i].CPUs), clean(l.Revocable[i].Request)
	}
	const rate = .3 // some three windows
	if !c.started {
		c.use, c.firm, c.started = l.revocableUse(), l.firmUse(), true
		c.violated, c.bad, c.guarded = l.At, l.At, l.At
	}
	if len(l.Firm) > 0 {
		c.guarded = l.At
	}
	c.use += rate * (l.revocableUse() - c.use)
	c.firm += rate * (l.firmUse() - c.firm)
	c.last = l.At
}

// prune forgets the tasks that have gone.
func (c *Controller) prune(l *Look) {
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

// press does the next thing against a violation, once the last had time to show its effect.
func (c *Controller) press(l *Look, why *complaint, d *Decision) {
	since := l.At - c.began
	c.cause = why.task
	switch {
	case c.level == Freezing && c.undone > c.acted: // thawed too early
		c.begin(l)
		c.freezeMore(l, d, why)
	case c.level == Calm || c.undone > c.acted:
		c.begin(l)
		c.restrain(min(c.quota, c.use/2), l, d, why)
	case l.At-c.acted < min(step, c.cfg.TightenAfter):
	case since < c.cfg.TightenAfter:
	case since < c.cfg.FreezeAfter || c.level == Limited:
		c.level = max(c.level, Tightened)
		c.restrain(min(c.quota/2, c.room(l)), l, d, why)
	default:
		c.level = Freezing
		c.freezeMore(l, d, why)
	}
}

// begin starts to deal with a violation. One that comes with what was undone last
// makes the next recovery slower. Only one that a higher quota brought back tells
// that this quota is too high: the use of who is held back tells nothing.
func (c *Controller) begin(l *Look) {
	if c.undone > 0 && l.At-c.undone < 3*c.patience {
		c.patience = min(2*c.patience, c.cfg.RecoverMax)
	}
	if len(c.frozen) == 0 {
		c.began = l.At
	}
	switch {
	case c.level == Calm:
		c.granted, c.ceiling = c.use, c.use
	case c.raised:
		c.granted = max(c.granted, c.use)
		c.ceiling = max(c.use, leastCeiling*c.granted)
	}
	c.level = max(c.level, Limited)
}

// settle shares the quota out and says what each task may do.
func (c *Controller) settle(l *Look, d *Decision) {
	// What others use has changed while the share of all CPUs is enforced.
	if room := max(c.room(l), leastQuota*float64(len(l.Revocable))); c.level >= Tightened && room < .9*c.quota && l.At-c.tuned >= step {
		c.quota, c.tuned = room, l.At
		d.act(Action{Kind: Limit, CPUs: room, Reason: fmt.Sprintf("all else keeps %.2f CPUs busy now; revocable tasks may keep %.2f", c.firm, room)})
	}
	sum := 0.
	for _, r := range c.running(l) {
		sum += max(r.Request, leastQuota)
	}
	for _, r := range l.Revocable {
		t := Target{ID: r.ID, CPUs: math.Inf(1), Frozen: c.frozen[r.ID], Evict: c.evicted[r.ID]}
		if r.MemOnly && !t.Evict {
			continue // there is nothing to do to it
		}
		if !math.IsInf(c.quota, 1) && sum > 0 {
			t.CPUs = max(c.quota*max(r.Request, leastQuota)/sum, leastQuota)
		}
		// One that is frozen keeps its limit: its framework's SIGTERM lets it go on.
		if was, ok := c.limits[r.ID]; ok && (t.Frozen || math.Abs(was-t.CPUs) < .05*was) {
			t.CPUs = was // not worth a change
		}
		c.limits[r.ID] = t.CPUs
		d.Targets = append(d.Targets, t)
	}
	d.Level, d.Quota, d.Withhold = c.level, c.quota, c.withhold
}

// staying are the tasks that are not being evicted, oldest first.
func (c *Controller) staying(l *Look) []Revocable {
	var out []Revocable
	for _, r := range l.Revocable {
		if !c.evicted[r.ID] {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b Revocable) int { return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.ID, b.ID)) })
	return out
}

// running are those of them that run on CPUs of others, and are not frozen.
func (c *Controller) running(l *Look) []Revocable {
	return slices.DeleteFunc(c.staying(l), func(r Revocable) bool { return c.frozen[r.ID] || r.MemOnly })
}

func (d *Decision) act(a Action) { d.Actions = append(d.Actions, a) }
