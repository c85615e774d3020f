package jobs

import (
	"strings"
	"sync"
	"testing"

	"muster/offers/mesos"
	"muster/offers/tenant"
)

func TestRunsShareQuotaWithServicesAndBlockNoOtherGroup(t *testing.T) {
	w := newWorld(t, jobJSON("shop.a", ""), jobJSON("shop.b", ""), jobJSON("bank.a", ""))
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Quota: tenant.Quota{"cpus": 2}}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	failOver := func() {
		w.policy.Ledger = tenant.NewLedger(new(sync.Mutex), Store, "services")
		w.failOver() // before the usage of the services is known
		w.policy.Ledger.Load("services", map[tenant.Account]tenant.Amounts{
			{Scheduler: "services", Path: "/shop/web"}: tenant.NewAmounts(1, 0, 0, 0),
		})
	}
	expect := func(launched int, cpus float64) {
		t.Helper()
		w.settle()
		if used := w.policy.Ledger.Used("/shop").ByName()["cpus"]; len(w.launched) != launched || used != cpus {
			t.Fatalf("got %d launches and %v CPUs in use, want %d and %v", len(w.launched), used, launched, cpus)
		}
	}
	failOver()
	for _, id := range []string{"shop.a", "shop.b", "bank.a"} {
		w.start(id)
	}
	expect(2, 2)
	if message := w.view("shop.b").Runs[0].Message; !strings.Contains(message, "the quota of group /shop") {
		t.Errorf("the run's message does not name the quota: %q", message)
	}
	failOver()
	expect(2, 2)
	w.end("shop.a", mesos.TaskState_TASK_FINISHED)
	expect(3, 2)
	w.end("shop.b", mesos.TaskState_TASK_FINISHED)
	expect(3, 1)
}

func TestStoredJobWithoutLimitsRunsWithinNewQuota(t *testing.T) {
	const unlimited = `"resourceLimits":{"cpus":"unlimited"}`
	w := newWorld(t, jobJSON("shop.a", unlimited), jobJSON("shop.b", unlimited))
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Quota: tenant.Quota{"cpus": 1}}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.policy.Ledger = tenant.NewLedger(new(sync.Mutex), Store)
	w.failOver()
	w.start("shop.a")
	w.start("shop.b")
	if w.settle(); len(w.launched) != 1 {
		t.Errorf("got %d launches, want 1", len(w.launched))
	}
}

// Services may launch tasks on a new leader before the job scheduler has subscribed.
func TestStoredRunsCountAgainstQuotaBeforeFirstEvent(t *testing.T) {
	w := newWorld(t, jobJSON("shop.a", ""))
	w.start("shop.a")
	w.settle()
	w.policy.Ledger = tenant.NewLedger(new(sync.Mutex), Store)
	w.load()
	if used := w.policy.Ledger.Used("/shop").ByName()["cpus"]; used != 1 {
		t.Errorf("got %v CPUs in use, want 1", used)
	}
}
