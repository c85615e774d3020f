package qos

// freezeMore freezes the youngest running tasks. Successive calls freeze one task, then two more, then four more, and
// so on.
func (c *Controller) freezeMore(l *Sample, d *Decision, why *violation) {
	c.lastAction = l.At
	for n := len(c.frozen) + 1; n > 0; n-- {
		running := c.running(l)
		if len(running) == 0 {
			break
		}
		youngest := running[len(running)-1]
		c.frozen[youngest.ID] = true
		d.addAction(Action{Kind: Freeze, Task: youngest.ID, Cause: why.task, Reason: why.String() + "; a lower quota did not help"})
	}
	c.detector.resetWindows()
}
