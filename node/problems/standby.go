package problems

import (
	"cmp"
	"strconv"
	"time"

	"al.essio.dev/pkg/shellescape"
)

// Standby is the state of an instance's standby copy. See storage.StandbyStatus.
type Standby struct {
	Service, Instance string
	Index             int
	Host              string
	Time              time.Time
	Interval          time.Duration
	Obstacle          string
	SourceDown        bool
	GlobalHost        string

	SpacedInterval, Frozen time.Duration
	CannotClone            bool
}

// standbyGrace is how late a pass may be, in addition to one missed interval.
const standbyGrace = 30 * time.Second

func (f *findings) checkStandbys(s *Snapshot) {
	for _, c := range s.Standbys {
		var p *Problem
		interval := c.Interval
		if c.Obstacle == "" {
			interval = max(interval, c.SpacedInterval)
		}
		switch {
		case c.Time.IsZero() && c.Obstacle == "":
			p = f.addf(StandbyStale, c.Service, "the first copy of instance %d is not complete yet", c.Index)
			p.grace = 2*c.Interval + standbyGrace
		case c.Time.IsZero():
			p = f.addf(StandbyStale, c.Service, "instance %d has no standby copy: %s", c.Index, c.Obstacle)
			p.grace = standbyGrace
		case c.SourceDown || s.Time.Sub(c.Time) > 2*interval+standbyGrace:
			p = f.addf(StandbyStale, c.Service, "the copy of instance %d on %s is from %s: %s", c.Index, c.Host,
				c.Time.UTC().Format(time.RFC3339), cmp.Or(c.Obstacle, "a pass takes longer than standby.intervalSeconds"))
			p.Recovery = c.SourceDown
			if c.SourceDown && c.GlobalHost != "" {
				p.Remedy = "if the node is lost, continue from the copy with `muster node replace " + shellescape.Quote(c.GlobalHost) + "`"
			} else if c.SourceDown {
				p.Remedy = Remedyf("if the node is lost, continue from the copy with `muster volume recover %s --index %d`",
					c.Service, c.Index)
			}
		case c.SpacedInterval > c.Interval:
			p = f.addStretched(c)
		default:
			continue
		}
		p.on(Node{Name: c.GlobalHost}).part = strconv.Itoa(c.Index)
	}
}

func (f *findings) addStretched(c Standby) *Problem {
	seconds := int((c.SpacedInterval + time.Second - 1) / time.Second)
	why, remedy := "it has many files, or its disk is slow", "use a faster disk"
	if c.CannotClone {
		why, remedy = "its large files cannot be cloned", "move the volume to XFS or Btrfs with free space"
	}
	p := f.addf(StandbyStretched, c.Service, "a pass freezes instance %d for %v, because %s; to limit the frozen time, "+
		"passes run every %d s instead of %.0f s", c.Index, c.Frozen.Round(time.Millisecond), why, seconds,
		c.Interval.Seconds())
	p.Remedy = remedy + ", or set standby.intervalSeconds to " + strconv.Itoa(2*seconds)
	p.grace = c.SpacedInterval + standbyGrace // a single slow freeze is not reported
	return p
}
