package agent

import (
	"context"
	"io/fs"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/network/ports"
	"muster/node/agent/traffic"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

func TestRecoveryCompletesOnceTheStatusIsReadable(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), withHealthCheck("t1", nil))
		r.group(frameworkInfo(), defaultExecutor("pod"), withHealthCheck("t2", nil))
		custom := withHealthCheck("t3", nil)
		custom.AgentRunsChecks = new(true)
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), custom))
		r.executor("e").subscribe(nil).sendStatus("t3", runs)
		r.mustLaunch(idOf([]string{"standalone"}))
		measured := &meter{on: map[string]bool{}}
		r.meter, r.cfg.ReregistrationTimeout = measured, time.Hour
		r.broken.Store(true)
		r.checkCode.Store(1)
		repair := r.restartWithUnreadableStatus()
		r.wantRunning(5)
		if got := r.agent.State().UnreadableContainers; got != 5 {
			t.Errorf("%d of 5 containers are reported as unreadable", got)
		}

		r.checkCode.Store(0)
		repair()
		synctest.Sleep(time.Minute)
		if got := r.agent.State().UnreadableContainers; got != 0 {
			t.Errorf("%d containers are still reported as unreadable", got)
		}
		if len(measured.on) != 5 {
			t.Errorf("%d of 5 containers are measured", len(measured.on))
		}
		for _, task := range r.agent.State().Tasks {
			if task.PID == 0 {
				t.Errorf("task %v has no PID, so its volumes cannot be backed up", task.Task.GetTaskId())
			}
		}
		if r.agent.State().Containers[0].PID == 0 {
			t.Error("the standalone container has no PID")
		}
		r.checkCode.Store(1)
		synctest.Sleep(time.Minute)
		if r.connect(); r.last("t3").GetHealthy() {
			t.Error("the custom executor's task is not checked")
		}
		if r.wantRunning(2); len(measured.on) != 2 {
			t.Errorf("%d containers are measured after the unhealthy tasks were killed, want 2", len(measured.on))
		}
	})
}

func TestExitedContainerIsNoLongerReportedAsUnreadable(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), command("t1"))
		id := r.container("t1")
		r.restartWithUnreadableStatus()
		r.stopContainer(id, isolate.Exit{})
		synctest.Sleep(time.Minute)
		if got := r.agent.State().UnreadableContainers; got != 0 {
			t.Errorf("%d containers are still reported as unreadable", got)
		}
	})
}

func TestUnreadableStatusDoesNotExtendTheCompletionTime(t *testing.T) {
	withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
		task := command("t1")
		task.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: new(int64(10 * time.Minute))}
		r.launch(frameworkInfo(), task)
		synctest.Sleep(7 * time.Minute)
		r.restartWithUnreadableStatus()()
		synctest.Sleep(time.Minute)
		r.wantRunning(1)
		synctest.Sleep(2 * time.Minute)
		r.wantRunning(0)
	})
}

func TestPortsAreWatchedAcrossAnUnreadableStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		networks := []*mesos.NetworkInfo{{Name: new("muster")}}
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Networks: networks} })
		var open, failing atomic.Bool
		r.cfg.sockets = func(target traffic.Target, _ ports.States) ([]ports.Socket, error) {
			time.Sleep(3 * time.Second) // the status becomes readable during a sample
			switch {
			case target.PID < 0:
				return nil, &fs.PathError{Err: fs.ErrNotExist}
			case target.PID == 0 || open.Load(): // the host has its own server
				return []ports.Socket{{State: ports.Listener, Local: netip.MustParseAddrPort("0.0.0.0:80")}}, nil
			}
			return nil, nil
		}
		r.wrap = func(w *world) isolate.Driver { return flakyStatus{w, &failing} }
		r.ready()
		defer func() { r.end() }()
		task := taskAwaitingPorts()
		task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: networks}
		r.launch(frameworkInfo(), task)
		r.kill()
		failing.Store(true)
		r.ready()
		synctest.Sleep(12 * time.Second)
		failing.Store(false)
		for _, listens := range []bool{false, true} {
			open.Store(listens)
			synctest.Sleep(20 * time.Second)
			if r.settle(); tasklabel.PortStatusOf(r.last("t1")).Waiting == listens {
				t.Errorf("listening: %v, but the status is %v", listens, r.last("t1"))
			}
		}

		r.kill()
		failing.Store(true)
		r.ready()
		if r.exit("t1", isolate.Exit{}); len(r.last("t1").GetContainerStatus().GetNetworkInfos()) != 1 {
			t.Errorf("the task has lost its address: %v", r.last("t1"))
		}
	})
}

func TestRestartedTaskStaysMeasuredAfterAnUnreadableStatus(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(builtInFramework(), service("t1"))
		id, measured := r.container("t1"), &meter{on: map[string]bool{}}
		r.meter = measured
		repair := r.restartWithUnreadableStatus()
		synctest.Sleep(time.Second)
		repair()
		r.stopContainer(id, isolate.Exit{Code: 1})
		synctest.Sleep(time.Minute)
		if r.wantRunning(1); !measured.on[string(id)] {
			t.Error("the restarted container is not measured")
		}
	})
}

func TestTaskThatIsRecoveredBeforeItsPodIsChecked(t *testing.T) {
	withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
		r.group(frameworkInfo(), defaultExecutor("pod"), withHealthCheck("t1", func(h *mesos.HealthCheck) {
			h.IntervalSeconds = new(0.1)
		}))
		r.kill()
		r.checkCode.Store(1)
		held := make(chan struct{})
		r.wrap = func(w *world) isolate.Driver { return heldPodDriver{w, held} }
		r.start(0)
		synctest.Sleep(time.Minute)
		r.wantRunning(2) // a check would not know the pod's addresses yet
		close(held)
		synctest.Sleep(time.Minute)
		r.wantRunning(0)
	})
}

func TestTaskThatIsRecoveredBeforeItsPodKeepsItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		networks := []*mesos.NetworkInfo{{Name: new("muster")}}
		r := ready(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Parent != "" {
				return isolatetest.Behavior{}
			}
			return isolatetest.Behavior{Networks: networks}
		})
		defer func() { r.end() }()
		pod := defaultExecutor("pod")
		pod.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: networks}
		r.group(frameworkInfo(), pod, command("t1"))
		r.kill()
		r.wrap = func(w *world) isolate.Driver { return heldPodDriver{w, nil} }
		r.start(0)
		r.connect()
		r.exit("t1", isolate.Exit{})
		synctest.Sleep(time.Minute)
		if last := r.last("t1"); last.GetState() != tFINISHED || len(last.GetContainerStatus().GetNetworkInfos()) != 1 {
			t.Errorf("got %v, want TASK_FINISHED with the pod's network", last)
		}
	})
}

// heldPodDriver starts top-level containers only after release is closed.
type heldPodDriver struct {
	isolate.Driver
	release chan struct{}
}

func (d heldPodDriver) Start(ctx context.Context, s isolate.Spec) (isolate.Status, error) {
	if s.Parent == "" {
		select {
		case <-d.release:
		case <-ctx.Done():
		}
	}
	return d.Driver.Start(ctx, s)
}

func TestFailedRestartOfAPodIsRetried(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.group(frameworkInfo(), defaultExecutor("e"), service("t1"))
		pod := r.root("t1")
		r.cutOff()
		r.broken.Store(true)
		r.stopContainer(pod, isolate.Exit{Code: 1})
		synctest.Sleep(time.Minute)
		r.broken.Store(false)
		synctest.Sleep(10 * time.Minute)
		r.wantRunning(2)
	})
}
