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
			{Container: "node", Dirs: []string{"node"}, EvictsTasks: true, used: c.node},
			{Container: "node", EvictsTasks: true, used: c.volume, Volume: "v"},
			{Container: "task", Dirs: []string{"task"}, used: c.task},
		}
		victim := SelectVictim(killCandidates(all, c.shortage), DiskSpace{Size: 100}, 0)
		if got := cmp.Or(victim, &Violation{}).Container; got != c.want {
			t.Errorf("%+v: got the victim %q", c, got)
		}
	}
}

func TestCulpritHasTheLargestExcess(t *testing.T) {
	const mb = 1 << 20
	disk := DiskSpace{Size: 1000 * mb}
	all := []*DiskAllocation{
		{Owner: "task large", used: 509 * mb, Limit: 500 * mb},
		{Owner: "task db", Volume: "data", used: 30 * mb, Limit: 20 * mb},
	}
	want := `the volume "data" of task db has grown to 30 MB, but was allocated 20 MB`
	if got := describeCulprit(all, disk); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := describeCulprit(all[:1], disk); got != "" {
		t.Errorf("an excess of less than 1%% of the disk is reported: %s", got)
	}
}
