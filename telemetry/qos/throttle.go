package qos

import (
	"fmt"
	"math"
)

// throttle lowers the combined quota of the revocable tasks and stops revocable offers.
func (c *Controller) restrain(to float64, l *Look, d *Decision, why *complaint) {
	if !c.withhold {
		c.withhold = true
		d.act(Action{Kind: Withhold, Cause: why.task, Reason: why.String() + "; nothing revocable is offered meanwhile"})
	}
	to = max(to, leastQuota*float64(len(c.running(l))))
	before := c.quota
	c.quota, c.acted = to, l.At
	d.act(Action{Kind: Limit, CPUs: to, Cause: why.task, Reason: fmt.Sprintf("%s; revocable tasks kept %.2f CPUs busy and may keep %.2f%s",
		why, c.use, to, ofBefore(before))})
	c.signal.forget()
}

func ofBefore(quota float64) string {
	if math.IsInf(quota, 1) {
		return ""
	}
	return fmt.Sprintf(", %.2f before", quota)
}

// availableCPUs returns the CPUs left for revocable tasks after subtracting all other usage from Config.Share of the
// machine.
func (c *Controller) room(l *Look) float64 { return max(c.cfg.Share*l.Capacity-c.firm, 0) }
