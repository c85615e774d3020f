package recovery

import (
	"fmt"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
)

func TestUnusedCopyIsDismissedOnceAllItsRelativesAreDecided(t *testing.T) {
	for ofSpare, want := range map[Verdict]Action{Decided: Dismiss, Undecided: None, Unreported: None} {
		all := map[string]*Sighting{}
		add := func(v Verdict) *Sighting {
			id := placement.InstanceID("/db", fmt.Sprintf("%08d-0000-4000-8000-000000000000", len(all)))
			i := &instance.Instance{Service: "/db", Task: placement.TaskID(id, 1), Volumes: []placement.Volume{{Path: "data"}}}
			all[id] = &Sighting{Instance: i, History: "1", Verdict: v}
			return all[id]
		}
		add(Decided)
		add(ofSpare)
		standby := add(Undecided)
		standby.Unused = true

		r := New()
		r.Sightings["/db"] = all
		sv := Service{ByID: func(id string) *instance.Instance { return all[id].Instance }}
		if got, _ := r.Judge(sv, standby, nil); got != want {
			t.Errorf("with a spare that is %s, got the action %d, want %d", ofSpare, got, want)
		}
	}
}
