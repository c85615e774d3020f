package qos

import "math"

// leftoverQuota returns the combined CPU limit that keeps revocable tasks from delaying busy batch tasks, given the
// previous limit. The kernel has only one idle priority, which both kinds of task have. This limit is no correction: it
// neither pauses offers nor leads to an eviction.
func (c *Controller) leftoverQuota(l *Sample, previous float64) float64 {
	scale := demandOf(l).scale
	busy, delayed := false, 0.
	for _, t := range l.NonRevocable {
		if t.Batch && t.isBusy(scale*t.Request, l.Window) {
			busy = true
			delayed += t.waiting(t.Waited-t.Unrelated, l.Window)
		}
	}
	tolerated := c.cfg.Floor.Seconds() / .1
	if !busy || len(c.running(l)) == 0 || (math.IsInf(previous, 1) && delayed <= tolerated) {
		return math.Inf(1)
	}

	// The quota grows more slowly than it falls, so it settles where batch tasks wait for an eighth of the idle time.
	idle := max(l.Capacity-l.nonRevocableUse()-l.revocableUse(), 0)
	if delayed > tolerated {
		previous = min(previous, l.revocableUse()) - delayed
	}
	if quota := max(previous+idle/8, 0); quota < l.Capacity {
		return quota
	}
	return math.Inf(1)
}
