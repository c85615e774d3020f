package agent

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// offlineRig is a rig whose driver supports restarts.
type offlineRig struct {
	*rig
	starts     atomic.Int32 // attempts to start a container other than a check
	checkCode  atomic.Int32 // exit code of check commands
	broken     atomic.Bool  // containers fail to start
	ignoreTerm atomic.Bool  // containers ignore SIGTERM
}

// withOfflineRig runs a test with a registered agent in virtual time.
func withOfflineRig(t *testing.T, test func(*testing.T, *offlineRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &offlineRig{}
		r.rig = newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Debug {
				return isolatetest.Behavior{Exit: &isolate.Exit{Code: int(r.checkCode.Load())}}
			}
			if r.starts.Add(1); r.broken.Load() {
				return isolatetest.Behavior{StartErr: errors.New("broken")}
			}
			return isolatetest.Behavior{IgnoreTerm: r.ignoreTerm.Load()}
		})
		r.wrap = func(w *world) isolate.Driver { return isolate.WithSteps(w) }
		r.ready()
		defer func() { r.end() }()
		test(t, r)
	})
}

func labeled(info *mesos.TaskInfo, pairs ...string) *mesos.TaskInfo {
	info.Labels = &mesos.Labels{}
	for pair := range slices.Chunk(pairs, 2) {
		info.Labels.Labels = append(info.Labels.Labels, &mesos.Label{Key: &pair[0], Value: &pair[1]})
	}
	return info
}

func service(id string) *mesos.TaskInfo {
	return labeled(command(id), tasklabel.OfflineRestart, tasklabel.RestartAlways)
}

func (r *offlineRig) cutOff() {
	r.agent.Disconnected()
	synctest.Sleep(leaderWait)
}

// stopContainer makes a container exit without delivering any response of the leader.
func (r *offlineRig) stopContainer(id isolate.ID, exit isolate.Exit) {
	r.t.Helper()
	if err := r.driver.Exit(id, exit); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

func (r *offlineRig) reboot() {
	r.kill()
	for _, id := range r.driver.Running() {
		_ = r.driver.Exit(id, isolate.Exit{Lost: true}) // a nested container may have exited with its parent
	}
	boot := fmt.Sprint("boot-", time.Now())
	r.cfg.bootID = func() (string, error) { return boot, nil }
	r.start(0)
}

func (r *offlineRig) wantRunning(n int) {
	r.t.Helper()
	if got := r.driver.Running(); len(got) != n {
		r.t.Fatalf("containers %v are running, want %d", got, n)
	}
}

func (r *offlineRig) wantRestarts(task string, n int, cause string) {
	r.t.Helper()
	if got := tasklabel.OfflineRestartsOf(r.last(task)); got.Count != n || !strings.Contains(got.Cause, cause) {
		r.t.Errorf("task %s reports %+v, want %d restarts, the last because of %q", task, got, n, cause)
	}
}

func (r *offlineRig) wantNoContainers() {
	r.t.Helper()
	if ids, err := r.driver.List(); err != nil || len(ids) > 0 {
		r.t.Errorf("the driver has containers %v (%v), want none", ids, err)
	}
}

func TestOfflineRestartsAreReportedInOneUpdate(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"), command("plain"))
		id := r.container("t1")
		r.cutOff()
		r.stopContainer(r.container("plain"), isolate.Exit{Code: 1})
		for _, delay := range []time.Duration{1, 2, 4, 8, 16, 30, 30} {
			r.stopContainer(id, isolate.Exit{})
			synctest.Sleep(delay*time.Second - time.Millisecond)
			r.wantRunning(0)
			synctest.Sleep(time.Millisecond)
			r.wantRunning(1)
		}
		synctest.Sleep(stableRunTime)
		r.stopContainer(id, isolate.Exit{Code: 3})
		synctest.Sleep(minRestartDelay)
		r.wantRunning(1)
		r.reboot()
		synctest.Sleep(leaderWait)
		r.wantRunning(1)
		r.kill()
		r.ready()
		r.wantStates("t1", tSTARTING, tRUNNING, tRUNNING)
		r.wantStates("plain", tSTARTING, tRUNNING, tFAILED)
		r.wantRestarts("t1", 9, "machine was restarted")
		if got := r.driver.Running(); !slices.Equal(got, []isolate.ID{id}) {
			t.Errorf("containers %v are running, want only %s", got, id)
		}
	})
}

func TestTaskIsNotRestartedWithLeader(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"), service("t2"))
		r.exit("t1", isolate.Exit{Code: 2})
		r.wantStates("t1", tSTARTING, tRUNNING, tFAILED)
		r.reboot()
		r.connect()
		r.wantStates("t2", tSTARTING, tRUNNING, tFAILED)
		if got := r.last("t2").GetReason(); got != mesos.TaskStatus_REASON_AGENT_RESTARTED {
			t.Errorf("got reason %v, want REASON_AGENT_RESTARTED", got)
		}
		registers := r.leader.Registrations()
		if got := registers[len(registers)-1].GetTasks()[0].GetState(); got != tFAILED {
			t.Errorf("the registration lists the dead task as %v", got)
		}
		synctest.Sleep(time.Minute)
		r.wantNoContainers()
	})
}

func TestTaskIsRestartedBeforeLinkFailureIsNoticed(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"))
		r.stopContainer(r.container("t1"), isolate.Exit{Code: 2})
		synctest.Sleep(leaderWait)
		r.wantRunning(1)
		r.settle()
		r.wantStates("t1", tSTARTING, tRUNNING, tRUNNING)
		r.wantRestarts("t1", 1, "status 2")
	})
}

func TestKilledOrFinishedTaskIsNotRestarted(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		lingering := service("killed")
		lingering.KillPolicy = &mesos.KillPolicy{ShutdownDelay: &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}}
		r.launch(frameworkInfo(), lingering,
			labeled(command("done"), tasklabel.OfflineRestart, tasklabel.RestartOnFailure))
		r.killTask("killed", nil)
		r.cutOff()
		r.stopContainer(r.container("done"), isolate.Exit{})
		r.reboot()
		synctest.Sleep(time.Minute)
		r.wantNoContainers()
		r.connect()
		r.wantStates("killed", tSTARTING, tRUNNING, tKILLED)
		r.wantStates("done", tSTARTING, tRUNNING, tFINISHED)
	})
}

func TestTaskIsRestartedOnlyAfterAReboot(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		once := func(id string) *mesos.TaskInfo {
			return labeled(command(id), tasklabel.OfflineRestartAfterReboot, "true")
		}
		r.launch(frameworkInfo(), once("before"), once("after"), once("stays"))
		after := r.container("after")
		r.cutOff()
		r.stopContainer(r.container("before"), isolate.Exit{Code: 1})
		r.broken.Store(true)
		r.reboot()
		for _, uptime := range []time.Duration{time.Second, time.Minute} { // before and after the first attempt
			synctest.Sleep(uptime)
			r.kill()
			r.start(0)
		}
		r.broken.Store(false)
		synctest.Sleep(time.Minute)
		r.wantRunning(2)
		r.stopContainer(after, isolate.Exit{Lost: true})
		synctest.Sleep(time.Minute)
		r.wantRunning(1)

		r.broken.Store(true)
		r.reboot()
		synctest.Sleep(time.Minute)
		r.connect()
		for id, want := range map[string]bool{"before": false, "after": false, "stays": true} {
			if s := r.last(id); s.GetState() != tFAILED || (s.GetReason() == mesos.TaskStatus_REASON_AGENT_RESTARTED) != want {
				t.Errorf("%s: got %v; want a failure, and the reboot as its reason: %v", id, s, want)
			}
		}
	})
}

func TestFailedRestartIsRetried(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"))
		r.group(frameworkInfo(), defaultExecutor("e"), service("member"))
		r.broken.Store(true)
		r.reboot()
		synctest.Sleep(2 * time.Minute)
		r.broken.Store(false)
		synctest.Sleep(maxRestartDelay)
		r.wantRunning(3)
		r.broken.Store(true)
		r.reboot()
		synctest.Sleep(time.Minute)
		r.connect()
		for _, task := range []string{"t1", "member"} {
			r.wantStates(task, tSTARTING, tRUNNING, tFAILED)
			r.wantRestarts(task, 1, "")
		}
		if got := r.last("t1").GetReason(); got == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED {
			t.Errorf("got reason %v for a task that has run", got)
		}
		r.wantNoContainers()
	})
}

func TestUnhealthyTaskIsRestartedWithoutReportingStaleFailures(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		info := withHealthCheck("t1", func(h *mesos.HealthCheck) { h.LeaveRunning = new(true) })
		r.launch(frameworkInfo(), labeled(info, tasklabel.OfflineRestart, tasklabel.RestartAlways))
		r.pass(2 * time.Second)
		r.checkCode.Store(1)
		r.agent.Disconnected()
		synctest.Sleep(unhealthyWait - time.Second)
		if got := r.driver.Signals(r.container("t1")); len(got) > 0 {
			t.Fatalf("the task got signals %v during what may be an election", got)
		}
		for r.starts.Load() < 2 {
			synctest.Sleep(time.Second)
		}
		r.checkCode.Store(0)
		synctest.Sleep(time.Minute)
		r.connect()
		r.wantRestarts("t1", 1, "health check failed")
		for _, s := range r.leader.Statuses("t1")[2:] {
			if !s.GetHealthy() {
				t.Errorf("the leader received a status that is not healthy: %v", s)
			}
		}
	})
}

func TestPodIsRestartedOffline(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.group(frameworkInfo(), defaultExecutor("e"), service("a"), service("b"))
		r.cutOff()
		r.stopContainer(r.container("a"), isolate.Exit{Code: 1})
		synctest.Sleep(stableRunTime)
		r.wantRunning(3)
		r.stopContainer(r.root("a"), isolate.Exit{Signal: int(syscall.SIGKILL)})
		synctest.Sleep(stableRunTime)
		r.wantRunning(3)
		r.reboot()
		synctest.Sleep(leaderWait)
		r.wantRunning(3)
		r.connect()
		r.wantRestarts("a", 3, "machine was restarted")
		r.wantRestarts("b", 2, "machine was restarted")

		r.reboot()
		r.connect()
		r.wantStates("b", tSTARTING, tRUNNING, tRUNNING, tFAILED)
		if got := r.last("b").GetReason(); got != mesos.TaskStatus_REASON_AGENT_RESTARTED {
			t.Errorf("got reason %v, want REASON_AGENT_RESTARTED", got)
		}
		if got := len(r.leader.ExecutorExits()); got != 1 {
			t.Errorf("the leader received %d executor exits, want 1", got)
		}
		r.wantNoContainers()
	})
}

func TestTaskStopsAfterItsTimeOffline(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		limited := func(id string) *mesos.TaskInfo {
			return labeled(command(id), tasklabel.OfflineRestart, tasklabel.RestartAlways, tasklabel.OfflineStop, "60")
		}
		r.launch(frameworkInfo(), limited("t1"))
		r.agent.Disconnected()
		synctest.Sleep(50 * time.Second)
		r.connect()
		synctest.Sleep(2 * time.Minute)
		r.agent.Disconnected()
		synctest.Sleep(50 * time.Second)
		r.kill()
		r.start(0)
		synctest.Sleep(9 * time.Second)
		r.wantRunning(1)
		synctest.Sleep(time.Second)
		r.wantRunning(0)
		r.connect()
		if s := r.last("t1"); s.GetState() != tKILLED || !strings.Contains(s.GetMessage(), "no leader for 1m0s") {
			t.Errorf("got %v, want TASK_KILLED because of the time limit", s)
		}

		r.launch(frameworkInfo(), limited("t2"))
		r.reboot()
		synctest.Sleep(10 * time.Second)
		r.wantNoContainers()
	})
}

// The daemon is killed before each side effect of a restart in turn.
func TestOfflineRestartSurvivesDaemonCrash(t *testing.T) {
	for crashAt, crashed := 1, true; crashed; crashAt++ {
		withOfflineRig(t, func(t *testing.T, r *offlineRig) {
			r.launch(frameworkInfo(), service("t1"))
			r.kill()
			r.stopContainer(r.driver.Running()[0], isolate.Exit{Lost: true})
			r.cfg.bootID = func() (string, error) { return "boot-2", nil }
			r.start(crashAt)
			synctest.Sleep(time.Minute)
			crashed = r.world.dead()
			r.kill()
			r.start(0)
			synctest.Sleep(time.Minute)
			r.wantRunning(1)
			r.connect()
			if got := r.last("t1").GetState(); got != tRUNNING {
				t.Errorf("after a crash before effect %d the task is %v", crashAt, got)
			}
		})
	}
}

func TestInvalidOfflineLabelsAreRejected(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		timed := service("timed")
		timed.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}
		for _, info := range []*mesos.TaskInfo{
			timed, of(executorInfo("e"), service("custom")), labeled(command("word"), tasklabel.OfflineRestart, "yes"),
			labeled(command("zero"), tasklabel.OfflineStop, "0"), labeled(command("nan"), tasklabel.OfflineStop, "NaN"),
		} {
			r.launch(frameworkInfo(), info)
			s := r.last(info.GetName())
			if s.GetState() != mesos.TaskState_TASK_ERROR || !strings.Contains(s.GetMessage(), "MUSTER_OFFLINE_") {
				t.Errorf("got %v, want TASK_ERROR that names the label", s)
			}
		}
	})
}

func TestRejectedCloneRestartsNothing(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"))
		var clone atomic.Bool
		clone.Store(true)
		r.cfg.IsClone = clone.Load
		r.reboot()
		synctest.Sleep(time.Hour)
		r.wantRunning(0)
		clone.Store(false)
		synctest.Sleep(maxRestartDelay)
		r.wantRunning(1)
	})
}
