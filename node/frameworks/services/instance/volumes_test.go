package instance

import (
	"testing"

	"muster/offers/mesos"
)

func TestNeverRanNeedsProvisionalVolumesAndAReason(t *testing.T) {
	for state, reason := range map[mesos.TaskState]mesos.TaskStatus_Reason{
		mesos.TaskState_TASK_GONE:   mesos.TaskStatus_REASON_RECONCILIATION,
		mesos.TaskState_TASK_FAILED: mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
	} {
		for _, i := range []*Instance{{Provisional: true}, {Unverified: true}, {}} {
			if got := i.NeverRan(&mesos.TaskStatus{State: &state, Reason: &reason}); got != i.Provisional {
				t.Errorf("%v in phase %v: got %v", state, i.VolumePhase(), got)
			}
			if i.NeverRan(&mesos.TaskStatus{State: &state}) {
				t.Errorf("%v without a reason in phase %v: got true", state, i.VolumePhase())
			}
		}
	}
}
