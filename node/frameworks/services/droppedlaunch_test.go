package services

import (
	"slices"
	"testing"

	"muster/node/frameworks/storage"
	"muster/offers/mesos"
)

func TestDroppedLaunchIsReleasedOnlyIfItReachedTheAgent(t *testing.T) {
	for source, want := range map[mesos.TaskStatus_Source]int{
		mesos.TaskStatus_SOURCE_MASTER: 0, mesos.TaskStatus_SOURCE_AGENT: 1,
	} {
		w := newQuotaWorld(t)
		w.expect(1, 1, `run :: {"id":"/shop/db","cmd":"x",`+
			`"container":{"volumes":[{"containerPath":"v","persistent":{"size":100}}]}}`)
		sv := w.s.services["/shop/db"]
		w.s.handleStatus(w.now, &mesos.TaskStatus{
			TaskId: taskID(sv.sortedInstances()[0].Task), State: mesos.TaskState_TASK_DROPPED.Enum(),
			Source: &source, Reason: mesos.TaskStatus_REASON_INVALID_OFFERS.Enum(),
		})
		isKept := func(v storage.VolumeSet) bool { return v.State != storage.Wiping }
		if got := len(slices.DeleteFunc(w.s.Storage().Volumes(nil), isKept)); got != want || sv.volume.InstanceAt(0) != nil {
			t.Errorf("%v: %d releases and instance %v, want %d and none", source, got, sv.volume.InstanceAt(0), want)
		}
	}
}

func TestLaunchOnUnreachableAgentIsPolledUntilItHasStarted(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b", `run :: {"id":"/g","cmd":"x","mode":"global"}`,
		"offer a,b cpus:4;mem:4096;ports:[31000-32000]", "is g#1 RUNNING", "is g#1 g#2 UNREACHABLE")
	for task, want := range map[string]bool{"g#1": false, "g#2": true} {
		if got := w.s.driver.Unconfirmed(w.ids[task]); got != want {
			t.Errorf("%s is polled: %v, want %v", task, got, want)
		}
	}
}
