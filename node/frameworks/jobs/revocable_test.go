package jobs

import (
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestRevocableTasksUseRevocableCPUsAndAreRetriedAfterEviction(t *testing.T) {
	w := newWorld(t, definition("a", `"revocable":true,"count":3`))
	w.start("a")
	w.expect("a", counts{runs: 1}) // only ordinary CPUs were offered
	offerRevocable := func() {
		extra, err := resource.Parse("cpus:3;mem:70")
		w.check(err)
		o := offerOf(t, "a", 0)
		for _, r := range extra.Allocate("*").Proto() {
			r.Revocable = &mesos.Resource_RevocableInfo{}
			o.Resources = append(o.Resources, r)
		}
		w.sendOffers(o)
		w.applyEffects()
	}
	offerRevocable()
	w.expect("a", counts{runs: 1, tasks: 2}) // the third must not take ordinary memory
	for i, want := range []string{"cpus:1;mem:32", "cpus:1;mem:32"} {
		if got := resource.Of(w.launched[i].GetResources()...).Revocable().Quantities().String(); got != want {
			t.Errorf("task %d has the revocable resources %s, want %s", i, got, want)
		}
	}

	w.send(&mesos.TaskStatus{
		TaskId: w.launched[0].GetTaskId(), State: mesos.TaskState_TASK_GONE.Enum(),
		Reason: mesos.TaskStatus_REASON_CONTAINER_PREEMPTED.Enum(),
	})
	w.pass(2 * time.Second)
	w.expect("a", counts{runs: 1, tasks: 1})
	offerRevocable()
	w.expect("a", counts{runs: 1, tasks: 3})
}
