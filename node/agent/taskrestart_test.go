package agent

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// withFinalExits runs a test for each policy under which exit status 0 is final.
func withFinalExits(t *testing.T, test func(r *offlineRig, task func(id string) *mesos.TaskInfo)) {
	for label, value := range map[string]string{
		tasklabel.OfflineRestart: tasklabel.RestartOnFailure, tasklabel.OfflineRestartAfterReboot: "true",
	} {
		withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
			test(r, func(id string) *mesos.TaskInfo { return labeled(command(id), label, value) })
		})
	}
}

// finishContainers lets a task's containers succeed while the daemon lives, and returns how many ran its command.
func (r *offlineRig) finishContainers(id isolate.ID, stepsOnly bool) (commands int) {
	for range 5 {
		synctest.Sleep(time.Minute)
		s, err := r.driver.Status(id)
		if err != nil || r.world.dead() || len(r.driver.Running()) == 0 || stepsOnly && !s.InitStep {
			break
		}
		if r.stopContainer(id, isolate.Exit{}); !s.InitStep {
			commands++
		}
	}
	return commands
}

// shutDown stops the machine while it runs a task with an init step. The command exits cleanly.
func (r *offlineRig) shutDown(task *mesos.TaskInfo) isolate.ID {
	r.launch(builtInFramework(), withSteps(task, "a"))
	r.exit("t1", isolate.Exit{})
	id := r.container("t1")
	r.kill()
	r.stopContainer(id, isolate.Exit{})
	r.cfg.bootID = func() (string, error) { return "next boot", nil }
	return id
}

func (r *offlineRig) wantOneRunUnderTheNextDaemon(id isolate.ID, situation ...any) {
	r.kill()
	before, err := r.driver.Status(id)
	running, starts := err == nil && !before.InitStep && len(r.driver.Running()) > 0, r.starts.Load()
	r.start(0)
	commands := r.finishContainers(id, false)
	if running && r.starts.Load() != starts {
		r.t.Errorf("%v: the running command was replaced", situation)
	}
	if r.connect(); commands != 1 || r.last("t1").GetState() != tFINISHED {
		r.t.Errorf("%v: the command ran %d times and ended with %v, want one success", situation, commands, r.last("t1"))
	}
}

func TestCommandRunsOnceAfterARebootDespiteACrash(t *testing.T) {
	for at, crashed := 1, true; crashed; at++ {
		crashed = false
		withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
			id := r.shutDown(task("t1"))
			r.start(at)
			r.finishContainers(id, true)
			crashed = crashed || r.world.dead()
			r.wantOneRunUnderTheNextDaemon(id, "crash point", at)
		})
	}
}

func TestCommandRunsOnceAfterARebootDespiteAFullDisk(t *testing.T) {
	for _, stepFinishes := range []bool{false, true} {
		withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
			id := r.shutDown(task("t1"))
			r.start(0)
			synctest.Sleep(time.Second)
			r.world.fillDisk(syscall.ENOSPC)
			if synctest.Sleep(time.Minute); stepFinishes {
				r.finishContainers(id, true)
			}
			r.world.fillDisk(nil)
			r.wantOneRunUnderTheNextDaemon(id, "step finishes", stepFinishes)
		})
	}
}

// The order in which the agent learns of the containers' exits varies.
func TestPodRestartsUnderTheNextDaemon(t *testing.T) {
	for range 20 {
		withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
			r.group(frameworkInfo(), defaultExecutor("e"), task("t1"), task("t2"))
			r.reboot()
			synctest.Sleep(time.Second)
			r.kill()
			r.start(0)
			synctest.Sleep(time.Minute)
			r.wantRunning(3)
		})
		withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
			r.group(frameworkInfo(), defaultExecutor("e"), service("t1"), service("t2"))
			pod := r.root("t1")
			r.kill()
			r.stopContainer(pod, isolate.Exit{Signal: int(syscall.SIGKILL)})
			r.start(0)
			synctest.Sleep(time.Minute)
			r.wantRunning(3)
		})
	}
}

func TestLostRestartRecordDoesNotAffectTheNextReboot(t *testing.T) {
	withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
		id := r.shutDown(task("t1"))
		r.start(0)
		synctest.Sleep(time.Second)
		r.world.fillDisk(syscall.ENOSPC)
		r.finishContainers(id, true)
		r.world.fillDisk(nil)
		r.kill()
		r.stopContainer(id, isolate.Exit{})
		r.cfg.bootID = func() (string, error) { return "third boot", nil }
		r.start(0)
		synctest.Sleep(time.Second)
		r.wantOneRunUnderTheNextDaemon(id)
	})
}

func TestInterruptedInitStepStartsOverWithoutAReboot(t *testing.T) {
	withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
		r.launch(builtInFramework(),
			withSteps(labeled(command("t1"), tasklabel.OfflineRestart, tasklabel.RestartOnFailure), "a"))
		r.exit("t1", isolate.Exit{})
		id := r.container("t1")
		r.cutOff()
		r.stopContainer(id, isolate.Exit{Code: 1})
		synctest.Sleep(time.Minute)
		r.kill()
		r.start(0)
		synctest.Sleep(time.Second)
		r.wantRunning(0)
		r.wantOneRunUnderTheNextDaemon(id)
	})
}

func TestKilledTaskDoesNotResumeItsRestart(t *testing.T) {
	withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
		r.ignoreTerm.Store(true)
		r.shutDown(task("t1"))
		r.start(0)
		synctest.Sleep(time.Minute)
		r.connect()
		r.killTask("t1", nil)
		r.wantRunning(1)
		r.kill()
		r.start(0)
		synctest.Sleep(time.Hour)
		r.wantRunning(0)
	})
}

func TestNextDaemonKeepsRetryingAPod(t *testing.T) {
	withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
		r.group(frameworkInfo(), defaultExecutor("e"), task("t1"), task("t2"))
		r.broken.Store(true)
		r.reboot()
		synctest.Sleep(time.Minute)
		r.kill()
		r.start(0)
		synctest.Sleep(time.Minute)
		r.broken.Store(false)
		synctest.Sleep(time.Minute)
		r.wantRunning(3)
	})
}

type unreadableStatus struct{ isolate.Driver }

func (unreadableStatus) Status(isolate.ID) (isolate.Status, error) {
	return isolate.Status{}, syscall.EIO
}

func TestUnreadableInitStepIsStoppedWhenItsRestartResumes(t *testing.T) {
	withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
		r.shutDown(task("t1"))
		r.start(0)
		synctest.Sleep(time.Minute)
		r.wantRunning(1)
		r.kill()
		r.wrap = func(w *world) isolate.Driver { return unreadableStatus{isolate.WithSteps(w)} }
		r.start(0)
		synctest.Sleep(time.Second)
		r.wantRunning(0)
	})
}

func TestRestartResumesIfTheContainerIsUnreadable(t *testing.T) {
	withFinalExits(t, func(r *offlineRig, task func(string) *mesos.TaskInfo) {
		id := r.shutDown(task("t1"))
		r.start(0)
		synctest.Sleep(time.Second)
		r.wrap = func(w *world) isolate.Driver { return unreadableStatus{isolate.WithSteps(w)} }
		r.wantOneRunUnderTheNextDaemon(id)
	})
}

// flakyStatus is a driver whose Status fails while failing is set.
type flakyStatus struct {
	isolate.Driver
	failing *atomic.Bool
}

func (d flakyStatus) Status(id isolate.ID) (isolate.Status, error) {
	if d.failing.Load() {
		return isolate.Status{}, syscall.EIO
	}
	return d.Driver.Status(id)
}

// restartWithUnreadableStatus restarts the daemon, which cannot read any container's status until repair is called.
func (r *offlineRig) restartWithUnreadableStatus() (repair func()) {
	var failing atomic.Bool
	failing.Store(true)
	r.kill()
	r.wrap = func(w *world) isolate.Driver { return isolate.WithSteps(flakyStatus{w, &failing}) }
	r.start(0)
	synctest.Sleep(time.Minute)
	return func() { failing.Store(false) }
}

// withRestartingTask runs a test while an offline restart, without a reboot, runs the task's init step.
func withRestartingTask(t *testing.T, test func(r *offlineRig, id isolate.ID)) {
	withOfflineRig(t, func(_ *testing.T, r *offlineRig) {
		task := labeled(command("t1"), tasklabel.OfflineRestart, tasklabel.RestartOnFailure)
		r.launch(builtInFramework(), withSteps(task, "a"))
		r.exit("t1", isolate.Exit{})
		id := r.container("t1")
		r.cutOff()
		r.stopContainer(id, isolate.Exit{Code: 1})
		synctest.Sleep(time.Minute)
		test(r, id)
	})
}

func TestUnreadableInitStepDoesNotFinishItsTask(t *testing.T) {
	withRestartingTask(t, func(r *offlineRig, id isolate.ID) {
		r.restartWithUnreadableStatus()
		commands := r.finishContainers(id, false)
		if r.connect(); commands != 1 || r.last("t1").GetState() != tFINISHED {
			r.t.Errorf("the command ran %d times and ended with %v, want one success", commands, r.last("t1").GetState())
		}
	})
}

func TestInitStepStartsOverOnceItsStatusIsReadable(t *testing.T) {
	withRestartingTask(t, func(r *offlineRig, _ isolate.ID) {
		starts := r.starts.Load()
		repair := r.restartWithUnreadableStatus()
		repair()
		synctest.Sleep(time.Minute)
		if n := r.starts.Load() - starts; n != 1 {
			r.t.Errorf("the init step was replaced %d times, want once", n)
		}
	})
}

func TestUnreadableCommandKeepsRunning(t *testing.T) {
	withRestartingTask(t, func(r *offlineRig, id isolate.ID) {
		r.finishContainers(id, true)
		starts := r.starts.Load()
		repair := r.restartWithUnreadableStatus()
		repair()
		r.finishContainers(id, false)
		if r.connect(); r.starts.Load() != starts || r.last("t1").GetState() != tFINISHED {
			r.t.Errorf("%d more containers started, and the task is %v", r.starts.Load()-starts, r.last("t1").GetState())
		}
	})
}

// unreadableOnce is a driver whose first Status fails.
type unreadableOnce struct {
	isolate.Driver
	read *atomic.Bool
}

func (d unreadableOnce) Status(id isolate.ID) (isolate.Status, error) {
	if !d.read.Swap(true) {
		return isolate.Status{}, syscall.EMFILE
	}
	return d.Driver.Status(id)
}

func TestOneFailedStatusNeitherRepeatsNorSkipsTheCommand(t *testing.T) {
	for _, commandExited := range []bool{false, true} {
		withRestartingTask(t, func(r *offlineRig, id isolate.ID) {
			want := 1
			if commandExited {
				r.finishContainers(id, true)
				want = 0
			}
			r.kill()
			r.stopContainer(id, isolate.Exit{})
			r.wrap = func(w *world) isolate.Driver { return isolate.WithSteps(unreadableOnce{w, new(atomic.Bool)}) }
			r.start(0)
			commands := r.finishContainers(id, false)
			if r.connect(); commands != want || r.last("t1").GetState() != tFINISHED {
				r.t.Errorf("the command ran %d more times and ended with %v, want %d", commands, r.last("t1").GetState(), want)
			}
		})
	}
}

func TestUnreadableTaskWithoutRestartedStepsFinishes(t *testing.T) {
	for _, task := range []*mesos.TaskInfo{
		labeled(command("t1"), tasklabel.OfflineRestart, tasklabel.RestartOnFailure), withSteps(command("t1"), "a"),
	} {
		withOfflineRig(t, func(t *testing.T, r *offlineRig) {
			if r.launch(builtInFramework(), task); len(task.GetInitSteps()) > 0 {
				r.exit("t1", isolate.Exit{})
			}
			id := r.container("t1")
			r.restartWithUnreadableStatus()
			r.stopContainer(id, isolate.Exit{})
			synctest.Sleep(time.Minute)
			if r.connect(); r.last("t1").GetState() != tFINISHED {
				t.Errorf("the task is %v", r.last("t1").GetState())
			}
		})
	}
}

func TestFailedReattachLeavesAnOrdinaryPodRunning(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.group(frameworkInfo(), defaultExecutor("e"), command("t1"), command("t2"))
		ids := []isolate.ID{r.container("t1"), r.container("t2")}
		r.broken.Store(true)
		r.restartWithUnreadableStatus()()
		r.broken.Store(false)
		r.wantRunning(3)
		for _, id := range ids {
			r.stopContainer(id, isolate.Exit{})
		}
		synctest.Sleep(time.Minute)
		if r.connect(); r.last("t1").GetState() != tFINISHED || r.last("t2").GetState() != tFINISHED {
			t.Errorf("the tasks are %v and %v", r.last("t1").GetState(), r.last("t2").GetState())
		}
	})
}

func TestFailedReattachDoesNotRestartTheWholePod(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.group(frameworkInfo(), defaultExecutor("e"), service("t1"), service("t2"))
		id := r.container("t1")
		r.broken.Store(true) // the start that reattaches to the pod reads the same files as Status
		repair := r.restartWithUnreadableStatus()
		repair()
		r.broken.Store(false)
		r.wantRunning(3)
		starts := r.starts.Load()
		r.stopContainer(id, isolate.Exit{Code: 1})
		synctest.Sleep(time.Minute)
		r.wantRunning(3)
		if n := r.starts.Load() - starts; n != 1 {
			t.Errorf("%d containers were restarted, want 1", n)
		}
		if r.agent.State().Executors[0].PID == 0 {
			t.Error("the pod's status was not read again")
		}
	})
}
