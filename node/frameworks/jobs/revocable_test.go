package jobs

import (
	"sync"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/tenant"
)

func (w *world) offerRevocable() {
	extra, err := resource.Parse("cpus:3;mem:70")
	w.check(err)
	o := offerOf(w.t, "a", 0)
	for _, r := range extra.Allocate("*").Proto() {
		r.Revocable = &mesos.Resource_RevocableInfo{}
		o.Resources = append(o.Resources, r)
	}
	w.sendOffers(o)
	w.applyEffects()
}

func TestGroupAtItsQuotaRunsRevocableJobs(t *testing.T) {
	w := newWorld(t, jobJSON("shop.a", `"revocable":true,"count":2`))
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Quota: tenant.Quota{"cpus": 1}}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.policy.Ledger = tenant.NewLedger(new(sync.Mutex), Store)
	w.policy.Ledger.Set(tenant.Account{Path: "/shop/web"}, tenant.NewAmounts(1, 0, 0, 0))
	w.failOver()
	w.start("shop.a")
	w.settle()
	w.offerRevocable()
	if used := w.policy.Ledger.Used("/shop").ByName()["cpus"]; len(w.launched) != 2 || used != 1 {
		t.Errorf("got %d launches and %v CPUs in use, want 2 and 1", len(w.launched), used)
	}
}

func TestRevocableTasksUseRevocableCPUsAndAreRetriedAfterEviction(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"revocable":true,"count":3`))
	w.start("a")
	w.expect("a", counts{runs: 1}) // only ordinary CPUs were offered
	w.offerRevocable()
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
	w.offerRevocable()
	w.expect("a", counts{runs: 1, tasks: 3})
}
