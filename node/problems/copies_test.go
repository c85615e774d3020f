package problems

import (
	"strings"
	"testing"
	"time"
)

func TestLostVolumeIsOneProblem(t *testing.T) {
	for _, global := range []bool{false, true} {
		s := parse(t, `'nodes': [{'agent': 'A', 'name': 'shop'}],
			'lostVolumes': [{'service': '/g/till', 'cause': 'x', 'groupVolume': 'v', 'host': 'shop'}],
			'services': [{'id': '/g/till', 'condition': 'down', 'instances': 1, 'repair': {'failed': true, 'stable': 1}}]`)
		s.Services[0].Global, s.Services[0].Faults = global, []Instance{{Agent: "A", Host: "shop", Fault: "x"}}
		for _, f := range []Filter{{}, {Group: "/g"}} {
			if shown := f.Select(s, Find(s)).Groups; len(shown) != 1 || shown[0].Kind != VolumeLost {
				t.Errorf("with global %t and %+v, got %+v", global, f, shown)
			}
		}
		s.LostVolumes[0].Spare = true
		if shown := (Filter{}).Select(s, Find(s)).Groups; len(shown) != 2 {
			t.Errorf("with global %t, a lost spare hides a failure: %+v", global, shown)
		}
	}
}

func TestOfflineNodeCallsForNoRestartOrRollback(t *testing.T) {
	s := parse(t, `'nodes': [{'agent': 'A', 'name': 'shop', 'state': 'silent'}],
		'services': [{'id': '/db', 'condition': 'down', 'instances': 1, 'repair': {'stable': 1}}]`)
	s.Services[0].Changing, s.Services[0].Faults = true, []Instance{{Agent: "A", Host: "shop"}}
	for _, p := range Find(s) {
		if strings.Contains(p.Remedy, "service rollback") || strings.Contains(p.Remedy, "service restart") {
			t.Errorf("got %+v", p)
		}
	}
}

func TestLostGroupVolumeIsNotCalledAService(t *testing.T) {
	s := parse(t, `'lostVolumes': [{'service': '/g/data', 'cause': 'x', 'remedy': 'y'}],
		'groupVolumes': {'/g/data': true}`)
	if got := Find(s); len(got) != 1 || got[0].Summary != "Group volume /g/data is lost" {
		t.Errorf("got %+v", got)
	}
}

func TestDivergedCopyHasATimeOnlyIfItIsKnown(t *testing.T) {
	for taken, want := range map[time.Time]string{
		{}:              "its copy a on node1",
		time.Unix(1, 0): "its copy a on node1, from 1970-01-01T00:00:01Z",
	} {
		var s Snapshot
		s.DivergedCopies = []DivergedCopy{{Service: "/db", ID: "a", Host: "node1", Time: taken}}
		var f findings
		f.checkCopies(&s)
		if len(f) != 1 || !strings.HasSuffix(f[0].Cause, want) {
			t.Errorf("got %+v, want one problem that ends with %q", f, want)
		}
	}
}

func TestRemedyForADivergedCopyDoesNotWaitForARemovedNode(t *testing.T) {
	var s Snapshot
	s.DivergedCopies = []DivergedCopy{{Service: "/db", ID: "a", Host: "node1", NodeRemoved: true}}
	var f findings
	f.checkCopies(&s)
	if len(f) != 1 || !strings.HasPrefix(f[0].Remedy, "its node was removed: run `muster volume rm a`") {
		t.Errorf("got %+v", f)
	}
}
