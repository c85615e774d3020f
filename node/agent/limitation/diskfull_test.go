package limitation

import (
	"cmp"
	"testing"
	"time"
)

func TestContainerThatEvictsTasksIsKilledLast(t *testing.T) {
	for _, c := range []struct {
		node, volume, task int64
		shortage           time.Duration
		want               string
	}{
		{50, 0, 10, 0, ""},
		{50, 0, 10, evictionHeadStart, "task"},
		{50, 0, 10, evictionTimeout, "node"},
		{10, 0, 50, 0, "task"},
		{10, 50, 0, time.Hour, ""},
	} {
		all := []*DiskAllocation{
			{Container: "node", EvictsTasks: true, used: c.node},
			{Container: "node", EvictsTasks: true, used: c.volume, Volume: "v"},
			{Container: "task", used: c.task},
		}
		victim := SelectVictim(killCandidates(all, c.shortage), DiskSpace{Size: 100}, 0)
		if got := cmp.Or(victim, &Violation{}).Container; got != c.want {
			t.Errorf("%+v: got the victim %q", c, got)
		}
	}
}
