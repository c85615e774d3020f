package problems

import (
	"strings"
	"testing"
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
