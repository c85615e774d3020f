package qos

import (
	"fmt"
	"slices"
)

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
	c.evicted[r.ID], c.lastEviction = true, l.At
	a.Kind, a.Task = Evict, r.ID
	d.addAction(a)
}
