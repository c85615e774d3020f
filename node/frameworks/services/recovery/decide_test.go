package recovery

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
)

func TestWorkersGenerationAloneDoesNotDisplaceAVolume(t *testing.T) {
	sighted := func(id string, generation uint64) *Sighting {
		task := placement.TaskID("db.instance-00000000-0000-0000-0000-00000000000"+id, 1)
		return &Sighting{Instance: &instance.Instance{Service: "/db", Task: task, Generation: generation}, History: "h"}
	}
	holder, claimant := sighted("1", 3), sighted("2", 99)
	r := &State{Discovered: true, Sightings: map[string]map[string]*Sighting{"/db": {holder.ID(): holder}}}
	isConfined := func(peer string) bool { return peer == "worker" }
	for _, c := range []struct {
		peer        string
		inUse, want bool
	}{{"voter", false, true}, {"worker", true, true}, {"worker", false, false}} {
		claimant.Peer, claimant.InUse = c.peer, c.inUse
		if got := r.supersedes(claimant, holder.Instance, isConfined); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestVolumeInUseIsNotSuperseded(t *testing.T) {
	task := placement.TaskID("db.instance-00000000-0000-0000-0000-000000000001", 1)
	other := placement.TaskID("db.instance-00000000-0000-0000-0000-000000000002", 1)
	claimant := &Sighting{Instance: &instance.Instance{Task: other}, InUse: true}
	for _, inUse := range []bool{false, true} {
		holder := &Sighting{Instance: &instance.Instance{Task: task}, Verdict: Decided, InUse: inUse}
		r := &State{Sightings: map[string]map[string]*Sighting{"/db": {holder.ID(): holder}}}
		if got := r.supersedes(claimant, holder.Instance, nil); got == inUse {
			t.Errorf("in use: %v, superseded: %v", inUse, got)
		}
	}
}
