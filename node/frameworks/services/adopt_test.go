package services

import (
	"testing"

	"muster/node/frameworks/placement"
)

func TestWorkersGenerationAloneDoesNotDisplaceAVolume(t *testing.T) {
	sighted := func(id string, generation uint64) *sighting {
		task := placement.TaskID("db.instance-00000000-0000-0000-0000-00000000000"+id, 1)
		return &sighting{Instance: &Instance{Service: "/db", Task: task, Generation: generation}, History: "h"}
	}
	holder, claimant := sighted("1", 3), sighted("2", 99)
	s := &Scheduler{recovery: &recovery{sightings: map[string]map[string]*sighting{"/db": {holder.ID(): holder}}}}
	s.recovery.Discovered = true
	s.policy.IsConfined = func(peer string) bool { return peer == "worker" }
	for _, c := range []struct {
		peer        string
		inUse, want bool
	}{{"voter", false, true}, {"worker", true, true}, {"worker", false, false}} {
		claimant.Peer, claimant.InUse = c.peer, c.inUse
		if got := s.supersedes(claimant, holder.Instance); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
