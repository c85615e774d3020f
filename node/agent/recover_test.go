package agent

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestTasksOutliveTheirAgent(t *testing.T) {
	for _, how := range []string{"stopped", "killed"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer func() { r.end() }()
				r.launch(frameworkInfo(), command("a"), command("b"))
				a, b := r.container("a"), r.container("b")
				if how == "stopped" {
					r.end()
				} else {
					r.kill()
				}
				if len(r.driver.Running()) != 2 {
					t.Fatal("tasks did not survive the agent's restart")
				}
				if err := r.driver.Exit(b, isolate.Exit{Code: 4}); err != nil { // the task exits while the agent is down
					t.Fatal(err)
				}
				r.ready()
				r.wantStates("a", starting, runs)
				r.wantStates("b", starting, runs, failed)
				if m := r.last("b").GetMessage(); m != "Command exited with status 4" {
					t.Errorf("status message = %q, want it to report exit status 4", m)
				}
				if r.driver.StartCount(a) != 1 {
					t.Errorf("task a was started %d times, want 1", r.driver.StartCount(a))
				}
				r.launch(frameworkInfo(), needs(command("c"), "cpus:4"))
				r.wantStates("c", lost)
				r.exit("a", isolate.Exit{})
				r.wantStates("a", starting, runs, finished)
				if n := len(r.agent.State().Completed); n != 2 {
					t.Errorf("got %d completed tasks, want 2", n)
				}
			})
		})
	}
}

func TestContainersWithoutTasksAreDestroyed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		if _, err := r.driver.Start(t.Context(), isolate.Spec{ID: "stray"}); err != nil {
			t.Fatal(err)
		}
		r.ready()
		defer r.end()
		if !r.driver.Destroyed("stray") {
			t.Error("the stray container was not destroyed")
		}
	})
}

func TestVanishedContainerFailsItsTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		id := r.container("a")
		r.kill()
		if err := r.driver.Destroy(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		r.ready()
		r.wantStates("a", starting, runs, failed)
		if s := r.last("a"); s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED || !strings.Contains(s.GetMessage(), "no longer existed") {
			t.Errorf("task status = %v, want REASON_EXECUTOR_TERMINATED because the container no longer existed", s)
		}
	})
}

func TestReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.kill()
		r.driver = isolatetest.NewDriver(nil)
		r.cfg.bootID = func() (string, error) { return "boot-2", nil }
		r.ready()
		r.wantStates("a", starting, runs, failed)
		if s := r.last("a"); s.GetReason() != mesos.TaskStatus_REASON_AGENT_RESTARTED {
			t.Errorf("task status = %v, want REASON_AGENT_RESTARTED", s)
		}
		if len(r.driver.Running()) != 0 {
			t.Error("the task was started again after the reboot, want no running containers")
		}
	})
}

func TestKillResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.killTask("a", policy(10*time.Second))
		time.Sleep(4 * time.Second)
		r.kill()
		r.ready()
		time.Sleep(5 * time.Second)
		r.settle()
		r.wantStates("a", starting, runs)
		time.Sleep(time.Second)
		r.settle()
		r.wantStates("a", starting, runs, wasKilled)
	})
}

func TestKillOnFullDiskSurvivesRestart(t *testing.T) {
	for name, kill := range map[string]func(*rig){
		"using the reserved space": func(r *rig) {
			r.kill()
			r.make(0)
			r.world.onlyReserveLeft = true
			r.run()
			r.connect()
			r.killTask("a", policy(time.Minute))
		},
		"as soon as there is free space": func(r *rig) {
			r.world.fillDisk(syscall.ENOSPC)
			r.killTask("a", policy(time.Minute))
			r.wantStates("a", starting, runs)
			r.world.fillDisk(nil)
			time.Sleep(2 * time.Second)
			r.settle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, ignoreTerm).ready()
				defer func() { r.end() }()
				r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), command("a"))
				kill(r)
				r.wantStates("a", starting, runs, killing)
				container := r.container("a")
				r.kill()
				if err := r.driver.Exit(container, isolate.Exit{Signal: int(syscall.SIGTERM)}); err != nil {
					t.Fatal(err)
				}
				r.ready()
				r.wantStates("a", starting, runs, killing, wasKilled)
			})
		})
	}
}

func TestKillProceedsWhenWritesFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("a"), command("b"))
		r.world.fillDisk(syscall.ENOSPC)
		r.killTask("a", nil)
		r.killTask("b", nil) // this kill waits for the failing journal write of the first kill
		if left := r.driver.Running(); len(left) > 0 {
			t.Errorf("running containers = %v, want none", left)
		}
		r.world.fillDisk(nil)
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("b", starting, runs, wasKilled)
	})
}

func TestFutureTimestampsAreClampedToNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		for noted, want := range map[time.Duration]time.Duration{-time.Minute: -time.Minute, 2 * time.Hour: 0} {
			if got := clampToNow(now.Add(noted).UnixNano()).Sub(now); got != want {
				t.Errorf("clampToNow(now + %v) = now + %v, want now + %v", noted, got, want)
			}
		}
	})
}

func TestFrameworkShutdownResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.shutdown("f")
		r.kill()
		r.ready()
		time.Sleep(4 * time.Second)
		r.settle()
		if n := len(r.agent.State().Tasks); n != 0 || len(r.driver.Running()) != 0 {
			t.Errorf("the agent still has %d tasks and running containers %v, want none", n, r.driver.Running())
		}
	})
}

func TestFullDiskLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("a"))
		r.world.fillDisk(syscall.ENOSPC)
		r.launch(frameworkInfo(), command("b"))
		r.wantStates("b", lost)
		if m := r.last("b").GetMessage(); !strings.Contains(m, "no space left on device") {
			t.Errorf("status message = %q, want it to contain \"no space left on device\"", m)
		}
		r.exit("a", isolate.Exit{})
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("a", starting, runs)
		if len(r.agent.State().Tasks) != 1 {
			t.Error("the task was removed from the agent's state while the disk was full, want it kept")
		}
		r.world.fillDisk(nil)
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("a", starting, runs, finished)
		r.launch(frameworkInfo(), command("c"))
		r.wantStates("c", starting, runs)
	})
}

// TestKilledAtAnyPoint_Long kills the agent before each side effect on the disk, the containers or the link, and restarts
// it. No task may run twice, no terminal status may be lost, and updates must arrive in order.
func TestKilledAtAnyPoint_Long(t *testing.T) {
	for at := 1; ; at++ {
		complete := false
		t.Run(fmt.Sprint("effect ", at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { complete = crashAndRecover(t, at) })
		})
		if complete || t.Failed() {
			if at < 30 {
				t.Errorf("the scenario has only %d crash points, want at least 30", at)
			}
			return
		}
	}
}

// crashAndRecover runs the scenario and crashes the agent at the given side effect. It reports whether the scenario
// finished before reaching that point.
func crashAndRecover(t *testing.T, at int) (complete bool) {
	ran := make(map[string]map[isolate.ID]bool)
	r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
		i := slices.IndexFunc(s.Env, func(v string) bool { return strings.HasPrefix(v, "MESOS_TASK_ID=") })
		task := strings.TrimPrefix(s.Env[i], "MESOS_TASK_ID=")
		if ran[task] == nil {
			ran[task] = make(map[isolate.ID]bool)
		}
		ran[task][s.ID] = true
		switch task {
		case "ends":
			return isolatetest.Behavior{Exit: &isolate.Exit{}}
		case "fails":
			return isolatetest.Behavior{Exit: &isolate.Exit{Code: 1}}
		}
		return isolatetest.Behavior{IgnoreTerm: true}
	})
	r.cfg.Concurrency = 1
	made := r.steps()
	f := frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE)
	launched := make(map[string]bool)
	round := func() {
		r.agent.Connected(r.leader.Term)
		r.settle()
		if !r.agent.State().Registered {
			return
		}
		for _, id := range []string{"ends", "fails", "killed"} {
			if !launched[id] && !r.world.dead() {
				launched[id] = true
				info := command(id)
				// The agent ID changes if the first ID was not checkpointed.
				info.AgentId = r.agent.State().Agent.GetId()
				r.launch(f, info)
			}
		}
		r.killTask("killed", nil)
		time.Sleep(4 * time.Second)
		r.settle()
	}
	r.start(at)
	round()
	complete = !r.world.dead()
	r.kill()
	r.start(0)
	round()
	r.reconcileAll(launched)
	r.end()
	r.check(launched, ran)
	made.empty(t)
	return complete
}

// reconcileAll asks the agent to reconcile all launched tasks.
func (r *rig) reconcileAll(launched map[string]bool) {
	var asked []*protocol.Reconcile_Task
	for id := range launched {
		asked = append(asked, &protocol.Reconcile_Task{FrameworkId: &mesos.FrameworkID{Value: new("f")}, TaskId: &mesos.TaskID{Value: &id}})
	}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Reconcile{Reconcile: &protocol.Reconcile{Tasks: asked}}})
	r.settle()
}

func (r *rig) check(launched map[string]bool, ran map[string]map[isolate.ID]bool) {
	r.t.Helper()
	want := map[string]mesos.TaskState{"ends": finished, "fails": failed, "killed": wasKilled}
	rank := map[mesos.TaskState]int{starting: 1, runs: 2, killing: 3}
	unknown := make(map[string]bool)
	all := r.leader.Reconciliations()
	for _, task := range all[len(all)-1].GetUnknown() {
		unknown[task.GetTaskId().GetValue()] = true
	}
	for id := range launched {
		states := r.states(id)
		if len(ran[id]) > 1 {
			r.t.Errorf("task %s ran %d times, want at most once", id, len(ran[id]))
		}
		for i := 1; i < len(states); i++ {
			if from, to := rank[states[i-1]], rank[states[i]]; from == 0 || to != 0 && to <= from {
				r.t.Errorf("task %s had states out of order: %v", id, states)
			}
		}
		if !unknown[id] {
			r.t.Errorf("task %s went through states %v, want it to become terminal or be reported as unknown",
				id, states)
		}
		if len(ran[id]) == 0 && len(states) == 0 {
			continue // the launch was never checkpointed, so the task is reported as unknown
		}
		if len(states) == 0 || states[len(states)-1] != want[id] {
			r.t.Errorf("task %s had states %v, want the last to be %v", id, states, want[id])
		}
	}
	if ids, err := r.driver.List(); err != nil || len(ids) != 0 {
		r.t.Errorf("the driver still has containers %v (error %v), want none", ids, err)
	}
}

func TestSecondAgentOnSameDirectoryFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		if _, err := New(r.cfg, r.driver, nil, r.leader, nil); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("second agent in the same directory: got %v, want an in-use error", err)
		}
		if !errors.Is(r.agent.Receive(&protocol.MasterToAgent{}), ErrStaleTerm) {
			t.Error("the agent accepted a message without a term, want ErrStaleTerm")
		}
	})
}
