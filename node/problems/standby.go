package problems

import (
	"cmp"
	"strconv"
	"time"
)

// Standby is the state of an instance's standby copy. See services.StandbyStatus.
type Standby struct {
	Service, Instance string
	Index             int
	Host              string
	Time              time.Time
	Interval          time.Duration
	Obstacle          string
	SourceDown        bool
	GlobalHost        string
}

// standbyGrace is how late a pass may be, in addition to one missed interval.
const standbyGrace = 30 * time.Second

func (f *findings) checkStandbys(s *Snapshot) {
	for _, c := range s.Standbys {
		var p *Problem
		switch {
		case c.Time.IsZero() && c.Obstacle == "":
			p = f.addf(StandbyStale, c.Service, "the first copy of instance %d is not complete yet", c.Index)
			p.grace = 2*c.Interval + standbyGrace
		case c.Time.IsZero():
			p = f.addf(StandbyStale, c.Service, "instance %d has no standby copy: %s", c.Index, c.Obstacle)
			p.grace = standbyGrace
		case c.SourceDown || s.Time.Sub(c.Time) > 2*c.Interval+standbyGrace:
			p = f.addf(StandbyStale, c.Service, "the copy of instance %d on %s is from %s: %s", c.Index, c.Host,
				c.Time.UTC().Format(time.RFC3339), cmp.Or(c.Obstacle, "a pass takes longer than standby.intervalSeconds"))
			if c.SourceDown && c.GlobalHost != "" {
				p.Remedy = "if the node is lost, continue from the copy with `muster node replace " + quoteArgument(c.GlobalHost) + "`"
			} else if c.SourceDown {
				p.Remedy = Remedyf("if the node is lost, continue from the copy with `muster volume recover %s --index %d`",
					c.Service, c.Index)
			}
		default:
			continue
		}
		p.on(Node{Name: c.GlobalHost}).part = strconv.Itoa(c.Index)
	}
}
