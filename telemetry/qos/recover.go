package qos

import (
	"fmt"
	"math"
	"time"
)

// growth is by how much the quota grows at each step of recovery, and grown the
// part of what was granted that it grows by at least: from any depth the way up is short.
const growth, grown = 1.25, 1. / 8

// leastCeiling is the least part of what was granted at which recovery rests.
const leastCeiling = 1. / 4

// rests is how many times patience recovery waits below a quota that was too high.
const rests = 4

// recover undoes one thing after the other, the last done first, slowly.
func (c *Controller) recover(l *Look, d *Decision) {
	if c.level == Calm && !c.withhold {
		return
	}
	if l.At-c.guarded >= c.cfg.RecoverAfter {
		c.release(l, d)
		return
	}
	quiet, wait := l.At-c.violated, max(c.cfg.RecoverAfter/2, step)
	if quiet < c.patience || l.At-c.bad < min(wait, c.patience) || l.At-c.undone < wait && c.undone > c.acted {
		return
	}
	before := len(d.Actions)
	why := fmt.Sprintf("no firm task has suffered for %s", quiet.Round(100*time.Millisecond))
	switch {
	case len(c.frozen) > 0:
		c.thaw(l, d, why)
	case !math.IsInf(c.quota, 1):
		c.relax(l, d, why)
	default:
		c.resume(d, why)
	}
	if len(d.Actions) > before {
		c.undone, c.raised = l.At, d.Actions[before].Kind != Thaw
	}
}

func (c *Controller) resume(d *Decision, why string) {
	c.withhold, c.level = false, Calm
	c.patience = max(c.patience/2, c.cfg.RecoverAfter)
	d.act(Action{Kind: Resume, Reason: why + "; revocable resources are offered again"})
}

// release undoes all at once: nobody is left for whose sake it was done.
func (c *Controller) release(l *Look, d *Decision) {
	const why = "there is no firm task any more"
	for _, r := range c.staying(l) {
		if c.frozen[r.ID] {
			d.act(Action{Kind: Thaw, Task: r.ID, Reason: why})
		}
	}
	clear(c.frozen)
	if !math.IsInf(c.quota, 1) {
		c.quota = math.Inf(1)
		d.act(Action{Kind: Unlimit, Reason: why})
	}
	c.resume(d, why)
	c.undone, c.raised = l.At, true
}

// thaw lets the oldest frozen tasks go on, one more than run already, as far as there is room
// for half of what they and those that run ask for. If not, they wait, or are evicted; unless
// their standing still was of no use.
func (c *Controller) thaw(l *Look, d *Decision, why string) {
	running := c.running(l)
	asked, room := 0., 2*c.room(l)
	for _, r := range running {
		asked += r.Request
	}
	if c.signal.unmoved(c.cause) {
		why, room = "its standing still was of no use to who waited", math.Inf(1)
	}
	more := len(running) + 1
	for _, r := range c.staying(l) {
		if !c.frozen[r.ID] {
			continue
		}
		if asked += r.Request; more == 0 || asked > room {
			return
		}
		more--
		delete(c.frozen, r.ID)
		d.act(Action{Kind: Thaw, Task: r.ID, Reason: why})
	}
	c.level = Tightened
}

// relax raises the quota. Just below where the violation began it rests for as
// long as patience bids, then it tries beyond.
func (c *Controller) relax(l *Look, d *Decision, why string) {
	to, rest := max(c.quota*growth, c.quota+max(grown*c.granted, .05)), .9*c.ceiling
	switch {
	case to > rest && c.quota < rest:
		to = rest
	case to > rest && l.At-c.violated < rests*c.patience:
		return
	}
	c.level = Limited
	if to >= l.Capacity || to > 1.5*c.granted || len(c.staying(l)) == 0 {
		c.quota = math.Inf(1)
		d.act(Action{Kind: Unlimit, Reason: why})
		return
	}
	c.quota = to
	d.act(Action{Kind: Relax, CPUs: to, Reason: fmt.Sprintf("%s; revocable tasks may keep %.2f CPUs busy", why, to)})
}
