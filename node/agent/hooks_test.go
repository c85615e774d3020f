package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// hookRig is a rig whose hooks run until finishHook is called. Containers ignore SIGTERM.
type hookRig struct {
	*offlineRig
	mu    sync.Mutex
	hooks []isolate.Spec // in the order of their starts
}

func withHookRig(t *testing.T, test func(*testing.T, *hookRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &hookRig{offlineRig: &offlineRig{}}
		r.rig = newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if !s.Debug {
				r.starts.Add(1)
				return isolatetest.Behavior{IgnoreTerm: true}
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.hooks = append(r.hooks, s)
			return isolatetest.Behavior{}
		})
		r.wrap = func(w *world) isolate.Driver { return isolate.WithSteps(w) }
		r.ready()
		defer func() { r.end() }()
		test(t, r)
	})
}

func serviceScheduler() *mesos.FrameworkInfo {
	f := builtInFramework()
	f.Name = new("marathon")
	return f
}

// hooked returns the task t1 with the post_start hooks a and b, the pre_stop hook z, and further labels.
func hooked(labels ...string) *mesos.TaskInfo {
	info := labeled(command("t1"), append(labels,
		composelabel.PostStart, `[{"command": ["a"], "dir": "/d", "env": ["A=1"]}, {"command": ["b"]}]`,
		composelabel.PreStop, `[{"command": ["z"]}]`)...)
	info.Container = &mesos.ContainerInfo{
		Type:   mesos.ContainerInfo_DOCKER.Enum(),
		Docker: &mesos.ContainerInfo_DockerInfo{Image: new("image")},
	}
	return info
}

func (r *hookRig) startedHooks() []isolate.Spec {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.hooks)
}

func (r *hookRig) wantHooks(want string) {
	r.t.Helper()
	var got []string
	for _, s := range r.startedHooks() {
		got = append(got, s.Command.GetArguments()[1])
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("the hooks %q have started, want %q", got, want)
	}
}

// finishHook makes the latest hook exit.
func (r *hookRig) finishHook(code int) {
	r.t.Helper()
	hooks := r.startedHooks()
	r.stopContainer(hooks[len(hooks)-1].ID, isolate.Exit{Code: code})
}

func (r *hookRig) launchAndFinishHooks(info *mesos.TaskInfo) isolate.ID {
	r.launch(serviceScheduler(), info)
	r.finishHook(0)
	r.finishHook(0)
	r.settle()
	return r.container("t1")
}

func (r *hookRig) restartDaemon() {
	r.kill()
	r.start(0)
	synctest.Wait()
}

func (r *hookRig) wantSignals(id isolate.ID, n int) {
	r.t.Helper()
	synctest.Wait()
	if got := r.driver.Signals(id); len(got) != n {
		r.t.Fatalf("the container has received the signals %v, want %d", got, n)
	}
}

func (r *hookRig) wantLog(dir, want string) {
	r.t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "stderr"))
	if !strings.Contains(string(text), want) {
		r.t.Errorf("the log has %q (%v), want %q", text, err, want)
	}
}

func TestTaskRunsOnlyAfterItsPostStartHooks(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		r.launch(serviceScheduler(), hooked())
		s := r.startedHooks()[0]
		task := r.agent.State().Tasks[0]
		if s.Parent != r.container("t1") || s.Sandbox != task.Directory || !slices.Equal(s.Env, []string{"A=1"}) ||
			s.Command.GetArguments()[0] != "/d" || task.Ready {
			t.Errorf("the hook is %+v, and the task's readiness %v", s, task.Ready)
		}
		r.finishHook(0)
		r.settle()
		r.wantStates("t1", tSTARTING, tSTARTING)
		r.finishHook(0)
		r.settle()
		r.wantStates("t1", tSTARTING, tSTARTING, tRUNNING)
		if ids, _ := r.driver.List(); len(ids) != 1 {
			t.Errorf("the containers %v remain, want only the task's", ids)
		}
	})
}

func TestFailedPostStartHookFailsTheTask(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		r.launch(serviceScheduler(), hooked())
		r.finishHook(3)
		r.restartDaemon()
		r.connect()
		r.exit("t1", isolate.Exit{}) // a clean response to SIGTERM
		const want = "post_start hook 1 failed: Command exited with status 3"
		if s := r.last("t1"); s.GetState() != tFAILED || s.GetMessage() != want {
			t.Errorf("got %v", s)
		}
		r.wantHooks("a")
		r.wantLog(r.startedHooks()[0].Sandbox, want)
		r.wantNoContainers()
	})
}

func TestExitDuringPostStartReportsTheCommandsStatus(t *testing.T) {
	for code, want := range []string{"status 0 before its post_start hooks", "Command exited with status 1"} {
		withHookRig(t, func(t *testing.T, r *hookRig) {
			r.launch(serviceScheduler(), hooked())
			r.exit("t1", isolate.Exit{Code: code})
			if s := r.last("t1"); s.GetState() != tFAILED || !strings.Contains(s.GetMessage(), want) {
				t.Errorf("got %v, want %q", s, want)
			}
		})
	}
}

func TestDaemonRestartRepeatsNeitherContainerNorHooks(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		r.launch(serviceScheduler(), withSteps(hooked(), "step"))
		r.exit("t1", isolate.Exit{})
		for range 2 {
			r.restartDaemon()
			r.finishHook(0)
		}
		r.restartDaemon()
		r.connect()
		if s := r.last("t1"); s.GetState() != tRUNNING || r.starts.Load() != 2 || !r.agent.State().Tasks[0].Ready {
			t.Errorf("got %v after %d starts, want a ready task after the step and the command", s, r.starts.Load())
		}

		id := r.container("t1")
		r.killTask("t1", policy(time.Minute))
		r.restartDaemon()
		r.wantSignals(id, 0)
		r.finishHook(0)
		r.wantSignals(id, 1)
		r.wantHooks("a b z")
	})
}

func TestOfflineRestartRunsHooks(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		id := r.launchAndFinishHooks(hooked(tasklabel.OfflineRestart, tasklabel.RestartAlways))
		r.cutOff()
		if _, err := r.agent.RestartTask(t.Context(), "f", "t1", false); err != nil {
			t.Fatal(err)
		}
		r.wantSignals(id, 0)
		r.finishHook(0)
		r.wantSignals(id, 1)
		r.stopContainer(id, isolate.Exit{})
		synctest.Sleep(minRestartDelay)
		r.restartDaemon()
		for range 2 {
			if r.agent.State().Tasks[0].Ready {
				t.Error("the task is ready before its hooks have finished")
			}
			r.finishHook(0)
		}
		r.wantHooks("a b z a b")
		if !r.agent.State().Tasks[0].Ready {
			t.Error("the task is not ready")
		}
	})
}

func TestPreStopHookDelaysButNeverPreventsAKill(t *testing.T) {
	const grace = 2 * time.Second
	for want, end := range map[string]func(*hookRig){
		"Command exited with status 1":        func(r *hookRig) { r.finishHook(1) },
		"the hooks did not finish within 10s": func(*hookRig) { synctest.Sleep(minPreStopTimeout - grace) },
		"a more urgent kill":                  func(r *hookRig) { r.preemptTask("t1", grace) },
	} {
		withHookRig(t, func(t *testing.T, r *hookRig) {
			id := r.launchAndFinishHooks(hooked())
			r.killTask("t1", policy(grace))
			synctest.Sleep(grace)
			r.wantSignals(id, 0)
			end(r)
			synctest.Sleep(grace - time.Millisecond)
			r.wantSignals(id, 1)
			synctest.Sleep(time.Millisecond)
			r.settle()
			if s := r.last("t1"); s.GetState() != tKILLED {
				t.Errorf("got %v", s)
			}
			r.wantLog(r.startedHooks()[0].Sandbox, "pre_stop hook 1 failed: "+want)
			r.wantNoContainers()
		})
	}
}

func TestKillCancelsPostStartHooks(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		r.launch(serviceScheduler(), hooked())
		r.killTask("t1", policy(time.Minute))
		r.finishHook(0)
		r.wantRunning(1)
		r.exit("t1", isolate.Exit{})
		r.wantHooks("a z")
		if states := r.states("t1"); slices.Contains(states, tRUNNING) || states[len(states)-1] != tKILLED {
			t.Errorf("got %v", states)
		}
	})
}

func TestPreemptionSkipsPreStopHooks(t *testing.T) {
	withHookRig(t, func(t *testing.T, r *hookRig) {
		id := r.launchAndFinishHooks(hooked())
		r.preemptTask("t1", time.Minute)
		r.wantSignals(id, 1)
		r.wantHooks("a b")
	})
}

// Nothing has authorized the users of these hooks, or they would be users of the node.
func TestHooksRunOnlyInTheImagesOfServices(t *testing.T) {
	for name, change := range map[string]func(*mesos.FrameworkInfo, *mesos.TaskInfo){
		"other framework": func(f *mesos.FrameworkInfo, _ *mesos.TaskInfo) { f.Principal = new("other") },
		"job":             func(f *mesos.FrameworkInfo, _ *mesos.TaskInfo) { f.Name = new("metronome") },
		"no image":        func(_ *mesos.FrameworkInfo, info *mesos.TaskInfo) { info.Container = nil },
	} {
		t.Run(name, func(t *testing.T) {
			withHookRig(t, func(t *testing.T, r *hookRig) {
				f, info := serviceScheduler(), hooked()
				change(f, info)
				r.launch(f, info)
				r.wantStates("t1", tSTARTING, tRUNNING)
				r.killTask("t1", policy(time.Minute))
				r.wantHooks("")
			})
		})
	}
}
