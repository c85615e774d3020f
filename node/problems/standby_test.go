package problems

import (
	"strings"
	"testing"
	"time"
)

func TestStandbyIsStaleAfterTwoIntervalsOrWithoutItsSource(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		copy    Standby
		seconds time.Duration
		want    string
	}{
		{Standby{Time: start}, 150, ""},
		{Standby{Time: start, Obstacle: "the disk is full"}, 151, "the disk is full"},
		{Standby{Time: start, SourceDown: true}, 1, "muster volume recover /db --index 0"},
		{Standby{Time: start, SourceDown: true, GlobalHost: "shop"}, 1, "muster node replace shop"},
		{Standby{Time: start, SpacedInterval: time.Minute}, 150, ""},
		{Standby{Time: start, SpacedInterval: time.Hour}, 3600, ""},
		{Standby{Time: start, SpacedInterval: time.Hour}, 7000, "every 3600 s instead of 60 s"},
		{Standby{Time: start, SpacedInterval: time.Hour, CannotClone: true}, 7000, "XFS or Btrfs"},
		{Standby{Time: start, SpacedInterval: time.Hour, Obstacle: "the disk is full"}, 151, "the disk is full"},
		{Standby{Time: start, SpacedInterval: time.Hour}, 7300, "a pass takes longer"},
		{Standby{}, 149, ""},
		{Standby{}, 151, "not complete"},
		{Standby{Obstacle: "no node"}, 31, "no node"},
	} {
		c.copy.Service, c.copy.Interval = "/db", time.Minute
		tracker, s, got := new(Tracker), parse(t, "NODES"), ""
		s.Time, s.Standbys = start, []Standby{c.copy}
		tracker.Update(s)
		s.Time = start.Add(c.seconds * time.Second)
		for _, p := range tracker.Update(s) {
			if p.Kind == StandbyStale || p.Kind == StandbyStretched {
				got = p.Cause + p.Remedy
			}
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
