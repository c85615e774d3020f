package services

import "testing"

func TestRejoinedNodeRunsAGlobalServiceOnItsNewestVolume(t *testing.T) {
	for _, newest := range []string{"a", "b"} { // covers both orders of the instances
		w := moveWorld{newWorld(t)}
		w.steps("lead", "nodes a b", `run :: {"id":"/db","cmd":"serve","mode":"global",`+withVolume+`}`,
			"offer a"+moveResources, "offer b"+moveResources, "is db#1 db#2 RUNNING")
		want := w.copyOn(newest)
		w.reloadWith(w.keyOfCopy(want), "generation", 3)
		w.steps("is db#1 db#2 RUNNING")

		// One machine returns with both volumes, as it would after an attachment.
		w.steps("nodes c", "wait 5s", "is db#1 db#2 GONE_BY_OPERATOR")
		w.reserved["agent-c"] = w.reserved["agent-a"].Add(w.reserved["agent-b"])
		w.wantStart("c", false)
		if w.wantStart("c", true); w.s.instance(want).Dormant {
			t.Errorf("the service does not run on the newest volume, from %s", newest)
		}
	}
}
