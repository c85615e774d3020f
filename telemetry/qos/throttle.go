package qos

import (
	"fmt"
	"math"
)

// throttle lowers the combined quota of the revocable tasks and stops revocable offers.
func (c *Controller) throttle(to float64, l *Sample, d *Decision, why *violation) {
	if !c.withhold {
		c.withhold = true
		d.addAction(Action{Kind: Withhold, Cause: why.task, Reason: why.String() + "; revocable offers are paused"})
	}
	to = max(to, minTaskQuota*float64(len(c.running(l))))
	before := c.quota
	c.quota, c.lastAction = to, l.At
	d.addAction(Action{Kind: Limit, CPUs: to, Cause: why.task, Reason: fmt.Sprintf("%s; revocable tasks used %.2f CPUs and are now limited to %.2f%s",
		why, c.use, to, formatPreviousQuota(before))})
	c.detector.resetWindows()
}

func formatPreviousQuota(quota float64) string {
	if math.IsInf(quota, 1) {
		return ""
	}
	return fmt.Sprintf(", %.2f before", quota)
}

// availableCPUs returns the CPUs that revocable tasks may use. The result is the fraction Config.Share of the machine's
// CPUs, minus the usage of all other processes.
func (c *Controller) availableCPUs(l *Sample) float64 {
	return max(c.cfg.Share*l.Capacity-c.nonRevocableUse, 0)
}
