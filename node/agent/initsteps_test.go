package agent

import (
	"strings"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/offers/acl"
	"muster/offers/mesos"
)

func withSteps(info *mesos.TaskInfo, names ...string) *mesos.TaskInfo {
	for _, name := range names {
		info.InitSteps = append(info.InitSteps, &mesos.TaskInfo_InitStep{Name: &name, Command: &mesos.CommandInfo{Value: &name}})
	}
	return info
}

func builtInFramework() *mesos.FrameworkInfo {
	f := frameworkInfo()
	f.Principal = new(acl.BuiltInPrincipal)
	return f
}

func TestInitStepsRunAgainBeforeAnOfflineRestart(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		wantStarts := func(n int32) {
			t.Helper()
			if got := r.starts.Load(); got != n {
				t.Fatalf("%d containers have started, want %d", got, n)
			}
		}
		r.launch(builtInFramework(), withSteps(service("t1"), "a", "b"))
		r.exit("t1", isolate.Exit{})
		r.wantStates("t1", tSTARTING, tSTARTING, tSTARTING)
		r.exit("t1", isolate.Exit{})
		r.wantStates("t1", tSTARTING, tSTARTING, tSTARTING, tRUNNING)
		wantStarts(3)

		id := r.container("t1")
		r.cutOff()
		r.stopContainer(id, isolate.Exit{Code: 1}) // the command
		synctest.Sleep(minRestartDelay)
		r.stopContainer(id, isolate.Exit{Code: 2}) // the first step
		wantStarts(4)
		synctest.Sleep(2 * minRestartDelay)
		r.stopContainer(id, isolate.Exit{})
		r.stopContainer(id, isolate.Exit{})
		wantStarts(7)
		r.connect()
		r.wantRestarts("t1", 1, `init step "a" failed`)
	})
}

// A launch failure would let the scheduler destroy a new volume to which a step has already written.
func TestFailureAfterAnInitStepIsNoLaunchFailure(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(builtInFramework(), withSteps(service("t1"), "a"))
		r.broken.Store(true)
		r.exit("t1", isolate.Exit{})
		if s := r.last("t1"); s.GetState() != tFAILED || s.GetReason() == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED {
			t.Errorf("got %v", s)
		}
	})
}

func TestOtherFrameworksCannotUseInitSteps(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), withSteps(command("t1"), "a"))
		if s := r.last("t1"); !s.GetState().Terminal() || !strings.Contains(s.GetMessage(), "only supported for services") {
			t.Errorf("got %v", s)
		}
	})
}
