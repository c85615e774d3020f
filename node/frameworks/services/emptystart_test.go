package services

import (
	"testing"
)

const (
	withVolume      = `"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":16}}]}`
	withGroupVolume = `"role":"services","portDefinitions":[],
		"container":{"volumes":[{"containerPath":"data","mode":"RW","groupVolume":"files"}]}`
)

// newReplacingWorld returns a world with the setting lost_volumes=replace.
func newReplacingWorld(t *testing.T) moveWorld {
	w := moveWorld{newWorld(t)}
	w.policy.ReplaceLostVolumes = true
	w.steps("lead")
	return w
}

// withLossPolicy runs a test in both modes. /db runs on the node a, as the task db#1.
func withLossPolicy(t *testing.T, wait bool, fields string, test func(*testing.T, moveWorld)) {
	for _, mode := range []string{"replicated", "global"} {
		t.Run(mode, func(t *testing.T) {
			w := moveWorld{newWorld(t)}
			w.policy.ReplaceLostVolumes = !wait
			w.steps("lead", "nodes a", `run :: {"id":"/db","cmd":"serve","mode":"`+mode+`",`+fields+`}`,
				"offer a"+moveResources, "is db#1 RUNNING")
			test(t, w)
		})
	}
}

func (w moveWorld) wantReported(lost, empty int) {
	w.t.Helper()
	if l, e := w.s.LostVolumes(), w.s.Differences(nil); len(l) != lost || len(e) != empty {
		w.t.Fatalf("got %+v and %+v, want %d lost volumes and %d empty starts", l, e, lost, empty)
	}
}

func TestLostVolumeWithoutBackupWaits(t *testing.T) {
	withLossPolicy(t, true, withVolume, func(t *testing.T, w moveWorld) {
		w.steps("lead")
		w.replaceNode().wantStart("b:a", false)
		w.wantReported(1, 0)
		w.steps("destroy db#1")
		w.wantStart("b:a", true)
		w.wantReported(0, 0)
	})
}

func TestSelfReplicatingServiceStartsEmptyWithoutAProblem(t *testing.T) {
	withLossPolicy(t, true, withVolume+`,"selfReplicating":true`, func(t *testing.T, w moveWorld) {
		w.replaceNode().wantStart("b:a", true)
		w.wantReported(0, 0)
	})
}

func TestEmptyStartIsReportedUntilItIsDiscarded(t *testing.T) {
	withLossPolicy(t, false, withVolume, func(t *testing.T, w moveWorld) {
		w.replaceNode().steps("lead")
		w.wantReported(0, 0)
		w.wantStart("b:a", true)
		w.steps("is db#2 RUNNING", "lead")
		w.wantReported(0, 1)
		_, err := w.s.ResolveDifference(w.now, w.s.Differences(nil)[0].ID, false, nil)
		w.must(err)
		w.steps("wait 1s", "lead")
		w.wantReported(0, 0)
	})
}

func TestEmptyStartOnTheNamesakeOfAnUnreachableNodeIsReported(t *testing.T) {
	w := newReplacingWorld(t)
	w.steps("nodes a", `run :: {"id":"/db","cmd":"serve","mode":"global",`+withVolume+`}`, "offer a"+moveResources,
		"is db#1 RUNNING", "nodes a=unreachable b", "is db#1 UNREACHABLE")
	w.wantStart("b:a", true)
	w.wantReported(0, 1)
}

func TestRemovedNodeDoesNotBlockAGlobalUpdate(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("lead", "nodes a b", `run :: {"id":"/db","cmd":"serve","mode":"global",`+withVolume+`}`,
		"offer a"+moveResources, "offer b"+moveResources, "is db#1 db#2 RUNNING", "nodes b", "wait 5s",
		"is db#1 GONE_BY_OPERATOR", `change /db :: {"cmd":"new"}`, "is db#2 KILLED")
	w.wantStart("b", true)
	if w.steps("is db#3 RUNNING", "wait 20s"); len(w.s.deployments) > 0 {
		t.Error("the update has not finished")
	}
	w.wantReported(1, 0)
	w.steps("destroy db#1")
	w.wantReported(0, 0)
}

func TestLostGroupVolumeIsAwaitedAfterItsServiceIsRecreated(t *testing.T) {
	withLossPolicy(t, true, withGroupVolume, func(t *testing.T, w moveWorld) {
		definition := *w.s.App("/db")
		w.steps("wait 5s")
		filesWorld{w}.arrange()
		w.steps("nodes a=unreachable c", "wait 5s")
		if !definition.IsGlobal() {
			w.wantStart("c", false)
		}
		w.replaceNode().wantStart("b:a", false)

		w.apply(Change{"/db": nil}, true, nil)
		if w.steps("wait 5s", "lead"); w.s.services["/db"] != nil {
			t.Fatal("the service still exists")
		}
		w.apply(Change{"/db": &definition}, true, nil)
		w.wantStart("b:a", false)
	})
}

func TestCopyThatADeletedServiceHasLostIsAwaitedUntilATaskRunsOnIt(t *testing.T) {
	w, key := moveWorld{newWorld(t)}, groupVolumeCopy{"/", "files", "a"}.key()
	w.entries[key] = []byte(`{"group":"/","volume":"files","host":"a"}`)
	w.steps("lead", "nodes a", `run :: {"id":"/db","cmd":"serve",`+withGroupVolume+`}`)
	w.wantExpected("/db", "a", "files")
	w.wantStart("a", true)
	w.steps("is db#1 RUNNING")
	if w.entries[key] != nil {
		t.Errorf("%s is still stored", key)
	}
}
