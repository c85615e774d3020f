package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// deleteAndUndelete deletes /db. It returns the instance's ID, and its agent as it registers after an undelete.
func (w moveWorld) deleteAndUndelete() (string, []placement.Machine) {
	v := w.s.Storage().Volumes(nil)[0]
	w.steps("stop /db force", "is db#1 KILLED")
	w.s.Storage().CancelWipe(w.now, v.Instance)
	destroyed := generation.ForDestroy(w.reserved[v.Agent].PersistentVolumes().Proto(), generation.First)
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: &v.Agent}, Hostname: &v.Host}
	m := placement.MachineOf(info, generation.ForUndelete(generation.WithIndex(destroyed, 0)[0]))
	histories := placement.Histories{v.Role + "/" + v.Volumes[0].ID: {Generation: new(generation.First)}}
	machines := []placement.Machine{m.WithHistories(histories)}
	w.s.Storage().RecordUndeleted(v.Instance, machines)
	return v.Instance, machines
}

const recreateDatabase = `run :: {"id":"/db","cmd":"serve","container":{"volumes":[
	{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`

func TestNewServiceWaitsForItsUndeletedVolume(t *testing.T) {
	for _, registered := range []bool{true, false} {
		w := newMoveWorld(t)
		id, machines := w.deleteAndUndelete()
		if registered {
			w.cluster.Unoffered = func() []placement.Machine { return machines }
		}
		if got := w.steps("lead", recreateDatabase, "offer b"+moveResources); strings.Contains(got, "launch") {
			t.Fatalf("registered %t: the service starts empty:\n%s", registered, got)
		}
		w.wantLaunch("a", 1)
		if got := w.s.Storage().Volumes(nil); len(got) != 1 || got[0].Instance != id || w.entries[undeletedKeys+id] != nil {
			t.Errorf("registered %t: got the volumes %+v, want only %s, and no record of it", registered, got, id)
		}
	}
}

func TestNewServiceIgnoresOutdatedUndelete(t *testing.T) {
	for _, cause := range []string{"wipe", "recovery", "missing volume"} {
		w := newMoveWorld(t)
		id, machines := w.deleteAndUndelete()
		switch cause {
		case "wipe":
			w.must(w.s.Storage().WipeVolumes(w.now, id, machines))
			w.steps("offer a"+moveResources, "offer a"+moveResources, "wait 61s", "offer a"+moveResources)
			if !w.s.Storage().Idle() {
				t.Fatal("the wipe has not finished")
			}
		case "recovery":
			w.recoverState()
		default:
			w.cluster.Unoffered = func() []placement.Machine { return []placement.Machine{w.machine("a", moveResources)} }
		}
		if w.steps("lead", recreateDatabase); w.s.App("/db") == nil || w.s.instance(id) != nil {
			t.Errorf("%s: got the volumes %+v, want a service without any", cause, w.s.Storage().Volumes(nil))
		}
	}
}
