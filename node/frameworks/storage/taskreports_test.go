package storage

import (
	"testing"

	"muster/offers/mesos"
)

func TestNeverRanNeedsProvisionalVolumesAndAReason(t *testing.T) {
	vol := addService(newCatalog(), "/db")
	c := addCopy(vol, 0, "a", liveConfirmed)
	for state, reason := range map[mesos.TaskState]mesos.TaskStatus_Reason{
		mesos.TaskState_TASK_GONE:   mesos.TaskStatus_REASON_RECONCILIATION,
		mesos.TaskState_TASK_FAILED: mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
	} {
		for creation, want := range map[creation]bool{provisional: true, unverified: false, created: false} {
			c.creation = creation
			if got := vol.NeverRan(c.user, &mesos.TaskStatus{State: &state, Reason: &reason}); got != want {
				t.Errorf("%v with the creation %d: got %v", state, creation, got)
			}
			if vol.NeverRan(c.user, &mesos.TaskStatus{State: &state}) {
				t.Errorf("%v without a reason, with the creation %d: got true", state, creation)
			}
		}
	}
}
