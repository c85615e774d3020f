package profiles

import (
	"testing"

	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
)

func TestSummaryNamesNodesThatWereLeftOut(t *testing.T) {
	for state, want := range map[profile.State]string{
		profile.Current: "The rollout is complete.",
		profile.Skipped: "The rollout has left out a.",
		profile.Diverged: "The rollout has left out a. " +
			"Check the profiles, then run `muster rollout resume settings` to replace the settings of diverged nodes.",
	} {
		r := profile.Rollout{Status: waves.Complete, Nodes: []profile.Progress{{Node: "a", State: state}}}
		if got := summarizeRollout(r); got != want {
			t.Errorf("%s: summary = %q, want %q", state, got, want)
		}
	}
}
