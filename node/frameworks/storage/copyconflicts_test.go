package storage

import (
	"testing"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
)

func TestFallbackPrefersANewerStandbyCopy(t *testing.T) {
	passed := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		generation  uint64
		record      passRecord
		wantStandby bool
	}{
		"older pass":        {0, passRecord{Time: passed.Add(-time.Minute)}, true},
		"newer pass":        {0, passRecord{Time: passed.Add(time.Minute)}, false},
		"lower generation":  {2, passRecord{Time: passed.Add(time.Minute), Undated: true}, true},
		"higher generation": {5, passRecord{Time: passed.Add(time.Minute), Undated: true}, false},
	} {
		vol := addService(newCatalog(), "/db")
		live := addCopy(vol, 0, "a", liveConfirmed)
		live.generation = 3
		follower := addCopy(vol, 0, "b", standby)
		follower.Time = passed
		other := &Copy{generation: c.generation, passRecord: &c.record}
		if vol.preferStandby(live, other) != other {
			t.Errorf("%s: got the standby copy, although its node is not in the cluster", name)
		}

		vol.agents.ByID[follower.Agent] = agents.Member{Node: &placement.Node{Agent: follower.Agent}, State: agents.Active}
		got := vol.preferStandby(live, other)
		if (got == follower) != c.wantStandby {
			t.Errorf("%s: got the standby copy: %v, want %v", name, got == follower, c.wantStandby)
		}
	}
}
