package protection

import "time"

// Obstacle is what would keep a recovery from working. The zero value means that the copy is ready.
type Obstacle struct {
	Reason string
	Remedy string        // "" if the obstacle goes away by itself, or is another problem's
	Grace  time.Duration // for how long the obstacle is normal
}

// Circumstances are the facts outside a standby copy on which its readiness depends.
type Circumstances struct {
	Name       string   // by which users name the copy
	Responds   bool     // the copy's node does
	SourceLost bool     // the report of the loss has the remedy
	ToStart    Obstacle // why no other node could start the instance immediately
	Unmatched  string   // a volume with a common writer that has no copy of the same instant, or ""
	Interval   time.Duration
}

// Readiness returns the most serious obstacle to a recovery from a complete copy.
func (c *Standby) Readiness(now Circumstances) Obstacle {
	o := now.ToStart
	damaged := c.Condition.Damage != ""
	switch {
	case !now.Responds:
		o = Obstacle{Reason: c.Copy.Host + " does not respond"}
	case damaged:
		o.Reason = "its content on " + c.Copy.Host + " is damaged: " + c.Condition.Damage
		o.Remedy = "check that node's disk; the next pass repairs the copy, and until then use a backup instead"
	case now.Unmatched != "" && o.Remedy == "":
		o.Reason, o.Grace = now.Unmatched+" has the same writer, but no copy of the same instant", 2*now.Interval
		o.Remedy = "wait for the next pass, which needs the standby copies of both on one node; see `muster volume show " +
			now.Unmatched + "`"
	case c.Condition.Verified.IsZero() && o.Remedy == "":
		o.Reason, o.Grace = "its content has not been verified", 2*now.Interval
		o.Remedy = "run `muster volume verify " + now.Name + "`"
	}
	if now.SourceLost && !damaged {
		o.Remedy = ""
	}
	return o
}
