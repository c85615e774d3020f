package agent

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

func shopTask(service, incarnation string) string {
	return "shop_" + service + ".instance-" + strings.Repeat("0", 36) + "._app." + incarnation
}

func (r *offlineRig) launchService(info *mesos.TaskInfo, dependsOn string) {
	f := builtInFramework()
	f.Name = new("marathon")
	r.launch(f, labeled(info, tasklabel.OfflineRestart, tasklabel.RestartAlways, composelabel.DependsOn, dependsOn))
}

func (r *offlineRig) launchDatabase(incarnation string) {
	slow := func(h *mesos.HealthCheck) { h.GracePeriodSeconds = new(120.0) }
	r.launchService(withHealthCheck(shopTask("db", incarnation), slow), "")
}

func (r *offlineRig) launchWorker(incarnation string) {
	r.launchService(command(shopTask("worker", incarnation)), "/shop/db")
}

// withRebootedShop reboots a node with a worker and its database, whose health check then fails.
func withRebootedShop(t *testing.T, test func(*offlineRig)) {
	withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
		r.launchWorker("1")
		r.launchDatabase("1")
		r.pass(5 * time.Second)
		r.checkCode.Store(1)
		r.reboot()
		r.starts.Store(0)
		test(r)
	})
}

func (r *offlineRig) wantStartsAfter(d time.Duration, n int32) {
	r.t.Helper()
	if synctest.Sleep(d); r.starts.Load() != n {
		r.t.Fatalf("%d containers have started, want %d", r.starts.Load(), n)
	}
}

func TestBootWithoutLeaderWaitsForHealthyDependency(t *testing.T) {
	withRebootedShop(t, func(r *offlineRig) {
		r.wantStartsAfter(time.Minute, 1)
		r.checkCode.Store(0)
		r.wantStartsAfter(5*time.Second, 2)
	})
}

func TestBootWithLeaderWaitsForDependencyThatIsLaunchedLater(t *testing.T) {
	withRebootedShop(t, func(r *offlineRig) {
		r.connect()
		r.launchWorker("2")
		r.wantStartsAfter(10*time.Second, 0)
		r.launchDatabase("2")
		r.wantStartsAfter(time.Minute, 1)
		r.checkCode.Store(0)
		r.wantStartsAfter(5*time.Second, 2)
	})
}

func TestBootDoesNotWaitForeverForDependency(t *testing.T) {
	withRebootedShop(t, func(r *offlineRig) { // the database has moved to another node
		r.connect()
		r.launchWorker("2")
		r.wantStartsAfter(35*time.Second, 1)
	})
	withRebootedShop(t, func(r *offlineRig) {
		r.broken.Store(true)
		synctest.Sleep(160 * time.Second)
		r.broken.Store(false)
		synctest.Sleep(maxRestartDelay + time.Second)
		r.wantRunning(2)
	})
}

func TestTaskThatAwaitsDependencyCanBeKilled(t *testing.T) {
	withRebootedShop(t, func(r *offlineRig) {
		r.connect()
		r.launchWorker("2")
		r.killTask(shopTask("worker", "2"), nil)
		r.pass(time.Second)
		if got := r.last(shopTask("worker", "2")).GetState(); got != mesos.TaskState_TASK_KILLED {
			r.t.Errorf("got state %v, want TASK_KILLED", got)
		}
	})
}
