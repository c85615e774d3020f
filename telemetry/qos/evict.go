package qos

import (
	"fmt"
	"slices"
	"time"
)

// exitTime is how long an evicted task is exempt from restrictions, so that it can save its work. A task that needs
// more of its grace period can be throttled and frozen again (I13).
const exitTime = 30 * time.Second

// evictFrozen evicts frozen tasks, youngest first, until the CPU requests of the remaining tasks fit the available
// CPUs. The evicted tasks can then run on another machine. Nothing is evicted if all tasks already fit, or if freezing
// them did not help the non-revocable task.
func (c *Controller) evictFrozen(l *Sample, d *Decision) {
	if c.level != Freezing || len(l.NonRevocable) == 0 || l.At-c.violationStart < c.cfg.EvictAfter || l.At-c.lastEviction < c.cfg.Cooldown || c.detector.waitsWhileIdle(c.cause) {
		return
	}
	deficit := -c.availableCPUs(l)
	for _, r := range c.notEvicted(l) {
		deficit += r.Request
	}
	for _, r := range slices.Backward(c.notEvicted(l)) {
		if deficit <= 0 {
			return
		}
		if !c.frozen[r.ID] {
			continue
		}
		c.evict(r, l, d, Action{Reason: fmt.Sprintf("frozen; revocable tasks request %.2f CPUs, of which %.2f do not fit alongside the %.2f used by other workloads",
			deficit+c.availableCPUs(l), deficit, c.nonRevocableUse)})
		deficit -= r.Request
	}
}

func (c *Controller) evict(r Revocable, l *Sample, d *Decision, a Action) {
	c.markEvicted(r, l)
	c.lastEviction = l.At
	a.Kind, a.Task = Evict, r.ID
	d.addAction(a)
}

// noteEvictions records the evictions that others have begun.
func (c *Controller) noteEvictions(l *Sample) {
	for _, r := range l.Revocable {
		if r.Evicted && !c.isEvicted(r) {
			c.markEvicted(r, l)
		}
	}
}

func (c *Controller) markEvicted(r Revocable, l *Sample) {
	c.evicted[r.ID] = l.At
	delete(c.frozen, r.ID)
}

func (c *Controller) isEvicted(r Revocable) bool {
	_, found := c.evicted[r.ID]
	return found
}

func (c *Controller) isExiting(r Revocable, l *Sample) bool {
	return c.isEvicted(r) && l.At-c.evicted[r.ID] < exitTime
}
