package qos

import (
	"fmt"
	"math"
	"time"
)

// Each recovery step multiplies the CPU quota by growthFactor. A step also has a minimum size, which is minGrowth times
// the CPU usage before throttling began. The minimum lets even a very low quota recover in a few steps.
const growthFactor, minGrowth = 1.25, 1. / 8

// minCeiling is the lower bound of Controller.ceiling, as a fraction of the revocable tasks' CPU usage before
// throttling began.
const minCeiling = 1. / 4

// ceilingPause is how long recovery waits before it raises the quota to the level that caused the last QoS violation.
// The value is a multiple of the recovery delay.
const ceilingPause = 4

// recover gradually undoes the controller's actions, one at a time and in reverse order.
func (c *Controller) recover(l *Sample, d *Decision) {
	if c.level == Normal && !c.withhold {
		return
	}
	if l.At-c.lastNonRevocable >= c.cfg.RecoverAfter {
		c.releaseAll(l, d)
		return
	}
	quiet, wait := l.At-c.lastViolation, max(c.cfg.RecoverAfter/2, actionInterval)
	if quiet < c.recoveryDelay || l.At-c.lastBadWindow < min(wait, c.recoveryDelay) || l.At-c.lastRecovery < wait && c.lastRecovery > c.lastAction {
		return
	}
	before := len(d.Actions)
	why := fmt.Sprintf("no non-revocable task has been slowed down for %s", quiet.Round(100*time.Millisecond))
	switch {
	case len(c.frozen) > 0:
		c.thaw(l, d, why)
	case !math.IsInf(c.quota, 1):
		c.relax(l, d, why)
	default:
		c.resume(d, why)
	}
	if len(d.Actions) > before {
		c.lastRecovery, c.raised = l.At, d.Actions[before].Kind != Thaw
	}
}

func (c *Controller) resume(d *Decision, why string) {
	c.withhold, c.level = false, Normal
	c.recoveryDelay = max(c.recoveryDelay/2, c.cfg.RecoverAfter)
	d.addAction(Action{Kind: Resume, Reason: why + "; revocable resources are offered again"})
}

// releaseAll lifts all restrictions immediately. It is called when no non-revocable task is left to protect.
func (c *Controller) releaseAll(l *Sample, d *Decision) {
	const why = "no non-revocable tasks remain"
	for _, r := range c.frozenTasks(l) {
		d.addAction(Action{Kind: Thaw, Task: r.ID, Reason: why})
	}
	clear(c.frozen)
	if !math.IsInf(c.quota, 1) {
		c.quota = math.Inf(1)
		d.addAction(Action{Kind: Unlimit, Reason: why})
	}
	c.resume(d, why)
	c.lastRecovery, c.raised = l.At, true
}

// thaw resumes frozen tasks, oldest first. One call resumes at most one more task than the number that is already
// running.
//
// It stops early if the available CPUs would cover less than half of the requests of all running tasks. The remaining
// tasks stay frozen and may be evicted. This capacity check is skipped if freezing did not help the non-revocable task.
func (c *Controller) thaw(l *Sample, d *Decision, why string) {
	running := c.running(l)
	asked, room := 0., 2*c.availableCPUs(l)
	for _, r := range running {
		asked += r.Request
	}
	if c.detector.waitsWhileIdle(c.cause) {
		why, room = "freezing it did not help the delayed tasks", math.Inf(1)
	}
	more := len(running) + 1
	for _, r := range c.frozenTasks(l) {
		if asked += r.Request; more == 0 || asked > room {
			return
		}
		more--
		delete(c.frozen, r.ID)
		d.addAction(Action{Kind: Thaw, Task: r.ID, Reason: why})
	}
	c.level = Tightened
}

// relax raises the CPU quota of the revocable tasks. When the quota approaches the usage that caused the last QoS
// violation, relax pauses before it tries a higher quota. The pause lasts ceilingPause times the recovery delay.
func (c *Controller) relax(l *Sample, d *Decision, why string) {
	to, rest := max(c.quota*growthFactor, c.quota+max(minGrowth*c.initialUse, .05)), .9*c.ceiling
	switch {
	case to > rest && c.quota < rest:
		to = rest
	case to > rest && l.At-c.lastViolation < ceilingPause*c.recoveryDelay:
		return
	}
	c.level = Limited
	if to >= l.Capacity || to > 1.5*c.initialUse || len(c.notEvicted(l)) == 0 {
		c.quota = math.Inf(1)
		d.addAction(Action{Kind: Unlimit, Reason: why})
		return
	}
	c.quota = to
	d.addAction(Action{Kind: Relax, CPUs: to, Reason: fmt.Sprintf("%s; revocable tasks are limited to %.2f CPUs", why, to)})
}
