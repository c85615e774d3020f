package agent

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/limitation"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// group launches tasks as a task group under the given executor.
func (r *rig) group(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo, tasks ...*mesos.TaskInfo) {
	r.t.Helper()
	for _, t := range tasks {
		t.Executor = e
	}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{Framework: f, Tasks: tasks, Executor: e}}})
	r.settle()
}

// root returns the container ID of the task's pod.
func (r *rig) root(task string) isolate.ID {
	root, _, _ := strings.Cut(string(r.container(task)), ".")
	return isolate.ID(root)
}

const (
	tSTARTING = mesos.TaskState_TASK_STARTING
	tRUNNING  = mesos.TaskState_TASK_RUNNING
	tKILLING  = mesos.TaskState_TASK_KILLING
	tKILLED   = mesos.TaskState_TASK_KILLED
	tFAILED   = mesos.TaskState_TASK_FAILED
	tFINISHED = mesos.TaskState_TASK_FINISHED
	tLOST     = mesos.TaskState_TASK_LOST
)

// A new leader learns about a pod's tasks from their agent. It must then report the tasks exactly as the leader that
// launched them did.
func TestCommandTasksHaveNoExecutorID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"))
		r.launch(frameworkInfo(), command("b"))
		for _, task := range r.agent.State().Tasks {
			if got, want := task.Task.GetExecutorId().GetValue(), map[string]string{"a": "e"}[task.Task.GetTaskId().GetValue()]; got != want {
				t.Errorf("task %s has executor ID %q, want %q", task.Task.GetTaskId().GetValue(), got, want)
			}
		}
	})
}

func TestPodTasksAreNestedInOneContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
		root, ok := r.driver.Spec(r.root("a"))
		if !ok || !root.Pause || root.Command != nil || root.Resources.Scalar("mem") != 96*resource.Milli || root.Resources.Scalar("cpus") != 300 {
			t.Fatalf("pod spec = %+v, want a pause container with 0.3 CPUs and 96 MB", root)
		}
		for _, id := range []string{"a", "b"} {
			r.wantStates(id, tSTARTING, tRUNNING)
			spec, _ := r.driver.Spec(r.container(id))
			if spec.Parent != root.ID || r.root(id) != root.ID || filepath.Dir(filepath.Dir(spec.Sandbox)) != root.Sandbox || spec.Limits["mem"] != math.Inf(1) {
				t.Fatalf("task %s has spec %+v, want it nested in the pod with no memory limit of its own", id, spec)
			}
			if !slices.Contains(spec.Env, "MESOS_EXECUTOR_ID=e") || !slices.Contains(spec.Env, "MESOS_TASK_ID="+id) {
				t.Errorf("task environment = %q, want MESOS_EXECUTOR_ID and MESOS_TASK_ID", spec.Env)
			}
			s := r.last(id)
			if ip := workload.FirstAddress(s.GetContainerStatus().GetNetworkInfos()); ip == "" || !slices.Contains(spec.Env, "MESOS_CONTAINER_IP="+ip) {
				t.Errorf("expected MESOS_CONTAINER_IP to be set to the pod's address %q, but the environment is %q",
					ip, spec.Env)
			}
			if c := s.GetContainerStatus().GetContainerId(); c.GetParent().GetValue() != string(root.ID) || c.Path() != string(spec.ID) || s.GetExecutorId().GetValue() != "e" {
				t.Errorf("task status = %v, want executor \"e\" and a container nested in the pod", s)
			}
			if !exists(filepath.Join(root.Sandbox, "tasks", id, "stdout")) {
				t.Errorf("expected the sandbox of task %s under the pod's tasks directory, but its stdout is not "+
					"there", id)
			}
		}
		if dir, err := r.agent.Sandbox("f", "e", "latest"); err != nil || dir != root.Sandbox {
			t.Errorf("Sandbox() = %s, %v; want the pod's sandbox", dir, err)
		}
	})
}

func TestPodExitsWithItsLastTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
		root := r.root("a")
		r.exit("a", isolate.Exit{})
		r.wantStates("a", tSTARTING, tRUNNING, tFINISHED)
		r.wantStates("b", tSTARTING, tRUNNING) // task b keeps running after task a has exited
		if spec, _ := r.driver.Spec(root); spec.Resources.Scalar("mem") != 64*resource.Milli {
			t.Fatalf("the pod has resources %v after one task exited, want 64 MB of memory", spec.Resources)
		}
		r.exit("b", isolate.Exit{})
		r.wantStates("b", tSTARTING, tRUNNING, tFINISHED)
		if left := r.driver.Running(); len(left) != 0 || !r.driver.Destroyed(root) {
			t.Fatalf("running containers = %v, want none and the pod destroyed", left)
		}
		if s := r.agent.State(); len(s.Executors) != 0 || len(s.Tasks) != 0 || !r.agent.inventory.Used().Empty() {
			t.Fatalf("agent state = %+v with resources %v in use, want no executors, tasks or resources",
				s, r.agent.inventory.Used())
		}
		if e := r.leader.ExecutorExits(); len(e) != 1 || e[0].GetExecutorId().GetValue() != "e" || e[0].GetStatus() != 0 {
			t.Fatalf("the leader received executor exits %v, want one for executor \"e\" with status 0", e)
		}
	})
}

// The pod terminates while the launch of a later task is being checkpointed.
func TestTaskFailsIfPodExitsDuringLaunch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := defaultExecutor("e")
		r.group(frameworkInfo(), e, command("a"))
		late := command("late")
		late.Executor = e
		r.agent.loop.Post(func() {
			r.agent.runTasks(&protocol.RunTask{Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{late}, Executor: e}, nil)
			limitedContainers{r.agent}.Terminate(limitation.Violation{Container: r.agent.work.Frameworks["f"].Executors["e"].Launch.GetContainerId(), Message: "too much"})
		})
		r.settle()
		r.wantStates("a", tSTARTING, tRUNNING, tFAILED)
		r.wantStates("late", tSTARTING, tFAILED)
		if s := r.agent.State(); len(s.Executors) != 0 || len(s.Tasks) != 0 || !r.agent.inventory.Used().Empty() {
			t.Errorf("agent state = %+v with resources %v in use, want no executors, tasks or resources",
				s, r.agent.inventory.Used())
		}
	})
}

func TestGroupIsKilledWhenATaskFails(t *testing.T) {
	for _, c := range []struct {
		what    string
		end     func(r *rig)
		a       mesos.TaskState
		reason  mesos.TaskStatus_Reason
		message string
	}{
		{"fails", func(r *rig) { r.exit("a", isolate.Exit{Code: 1}) }, tFAILED, 0, "Command exited with status 1"},
		{"runs out of memory", func(r *rig) { r.exit("a", isolate.Exit{Signal: 9, OOM: true}) }, tFAILED, mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY, "Memory limit of its pod exceeded"},
		{"is killed", func(r *rig) { r.killTask("a", nil) }, tKILLED, 0, "SIGTERM"},
		{"is killed by an operator", func(r *rig) {
			if err := r.agent.KillContainer(r.t.Context(), idOf(strings.Split(string(r.container("a")), ".")), 9); err != nil {
				r.t.Fatal(err)
			}
			r.settle()
		}, tFAILED, 0, "SIGKILL"},
	} {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer r.end()
				f := frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE)
				r.group(f, defaultExecutor("e"), command("a"), command("b"), command("c"))
				r.group(f, defaultExecutor("e"), command("other"))
				root := r.root("a")
				if r.root("other") != root {
					t.Fatal("the second task group runs in a different pod, want the same pod as the first")
				}
				pod, _ := r.driver.Spec(root)
				if dir, err := r.agent.Sandbox("f", "e", "latest"); err != nil || dir != pod.Sandbox {
					t.Errorf("Sandbox() = %s, %v; want the pod's sandbox", dir, err)
				}
				r.exit("c", isolate.Exit{})
				c.end(r)
				time.Sleep(3 * time.Second)
				r.settle()
				if s := r.last("a"); s.GetState() != c.a || s.GetReason() != c.reason || !strings.Contains(s.GetMessage(), c.message) {
					t.Errorf("task a has status %v, want %v with reason %v and message %q", s, c.a, c.reason, c.message)
				}
				r.wantStates("b", tSTARTING, tRUNNING, tKILLING, tKILLED)
				if m := r.last("b").GetMessage(); !strings.HasSuffix(m, "it was killed because task 'a' of its group did not finish") {
					t.Errorf("task b has message %q, want it to say that task a caused the kill", m)
				}
				r.wantStates("c", tSTARTING, tRUNNING, tFINISHED)
				r.wantStates("other", tSTARTING, tRUNNING)
				if !slices.Contains(r.driver.Running(), root) {
					t.Fatal("the pod's container has exited, want it still running")
				}
			})
		})
	}
}

func TestGroupKillUsesEachTasksGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{IgnoreTerm: true} }).ready()
		defer r.end()
		slow := command("slow")
		slow.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(time.Minute))}}
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"), slow)
		r.killTask("a", nil)
		time.Sleep(4 * time.Second)
		r.settle()
		r.wantStates("a", tSTARTING, tRUNNING, tKILLED)
		r.wantStates("slow", tSTARTING, tRUNNING)
		if got := r.driver.Signals(r.container("slow")); !slices.Equal(got, []int{int(syscall.SIGTERM)}) {
			t.Fatalf("the task received signals %v, want only SIGTERM", got)
		}
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("slow", tSTARTING, tRUNNING, tKILLED)
	})
}

func TestMaxCompletionTimeOfAPodsTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		timed := command("timed")
		timed.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(time.Minute))}
		r.group(frameworkInfo(), defaultExecutor("e"), timed, command("b"))
		time.Sleep(time.Minute + time.Second)
		r.settle()
		if s := r.last("timed"); s.GetState() != tFAILED || s.GetReason() != mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED {
			t.Fatalf("task status = %v, want TASK_FAILED with REASON_MAX_COMPLETION_TIME_REACHED", s)
		}
		r.wantStates("b", tSTARTING, tRUNNING, tKILLED)
	})
}

func TestGroupIsRejectedAsAWhole(t *testing.T) {
	big := needs(command("big"), "cpus:100;mem:32")
	noCommand := command("nothing")
	noCommand.Command = nil
	outside := command("outside")
	outside.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{parentVolume("../../x", "x")}}
	for _, c := range []struct {
		task    *mesos.TaskInfo
		state   mesos.TaskState
		message string
	}{
		{big, tLOST, "cpus"},
		{noCommand, mesos.TaskState_TASK_ERROR, "neither a command nor an executor"},
		{outside, mesos.TaskState_TASK_ERROR, `sandbox_path.path "../../x" is not a path below`},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			defer r.end()
			r.group(frameworkInfo(), defaultExecutor("e"), command("good"), c.task)
			for _, id := range []string{"good", c.task.GetTaskId().GetValue()} {
				if s := r.last(id); s.GetState() != c.state || !strings.Contains(s.GetMessage(), c.message) {
					t.Errorf("task %s has status %v, want %v with message %q", id, s, c.state, c.message)
				}
			}
			if left := r.driver.Running(); len(left) != 0 || len(r.agent.State().Executors) != 0 || !r.agent.inventory.Used().Empty() {
				t.Errorf("containers %v and resources %v remain, want no containers, executors or resources",
					left, r.agent.inventory.Used())
			}
		})
	}
}

func TestPodThatCannotBeStarted(t *testing.T) {
	for _, pod := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
				if s.Pause == pod && (pod || strings.Contains(strings.Join(s.Env, " "), "MESOS_TASK_ID=a")) {
					return isolatetest.Behavior{StartErr: errors.New("no such network")}
				}
				return isolatetest.Behavior{}
			}).ready()
			defer r.end()
			r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
			if s := r.last("a"); s.GetState() != tFAILED || s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED || !strings.Contains(s.GetMessage(), "no such network") {
				t.Errorf("task a has status %v, want a launch failure with \"no such network\"", s)
			}
			if s := r.last("b"); !s.GetState().Terminal() || s.GetState() == tFINISHED {
				t.Errorf("task b has status %v, want a terminal state other than TASK_FINISHED", s)
			}
			if left := r.driver.Running(); len(left) != 0 || !r.agent.inventory.Used().Empty() || len(r.agent.State().Executors) != 0 {
				t.Errorf("containers %v and resources %v remain, want no containers, executors or resources",
					left, r.agent.inventory.Used())
			}
		})
	}
}

func TestTasksFailWhenPodDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
		if err := r.driver.Exit(r.root("a"), isolate.Exit{Signal: 9}); err != nil {
			t.Fatal(err)
		}
		r.settle()
		for _, id := range []string{"a", "b"} {
			if s := r.last(id); s.GetState() != tFAILED || s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED {
				t.Errorf("task %s has status %v, want TASK_FAILED with REASON_EXECUTOR_TERMINATED", id, s)
			}
		}
		if left := r.driver.Running(); len(left) != 0 || !r.agent.inventory.Used().Empty() {
			t.Errorf("containers %v and resources %v remain, want none", left, r.agent.inventory.Used())
		}
	})
}

func TestShutdownOfAPod(t *testing.T) {
	for _, how := range []string{"executor", "framework", "drain"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{IgnoreTerm: true} }).ready()
			defer r.end()
			r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
			fid := &mesos.FrameworkID{Value: new("f")}
			switch how {
			case "executor":
				r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownExecutor{ShutdownExecutor: &protocol.ShutdownExecutor{
					FrameworkId: fid, ExecutorId: &mesos.ExecutorID{Value: new("e")}}}})
			case "framework":
				r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{ShutdownFramework: &protocol.ShutdownFramework{FrameworkId: fid}}})
			case "drain":
				r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Drain{Drain: &protocol.Drain{Config: &mesos.DrainConfig{}}}})
			}
			time.Sleep(10 * time.Second)
			r.settle()
			for _, id := range []string{"a", "b"} {
				if s := r.last(id); s.GetState() != tKILLED {
					t.Errorf("%s: task %s has status %v, want TASK_KILLED", how, id, s)
				}
			}
			if left := r.driver.Running(); len(left) != 0 || !r.agent.inventory.Used().Empty() || len(r.agent.State().Executors) != 0 {
				t.Errorf("%s: containers %v and resources %v remain, want no containers, executors or resources",
					how, left, r.agent.inventory.Used())
			}
		})
	}
}

// TestPodSurvivesTheDaemon_Long kills the daemon before each side effect in a pod's life, and checks the recovery.
func TestPodSurvivesTheDaemon_Long(t *testing.T) {
	for _, end := range []string{"finish", "fail", "kill"} {
		for crash := 1; ; crash++ {
			done := false
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				made := r.steps()
				r.start(0)
				r.connect()
				r.world.mu.Lock()
				r.world.crashAt = r.world.effects + crash
				r.world.mu.Unlock()
				send := func() { r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b")) }
				send()
				if !r.world.dead() {
					r.finishPod(end)
				}
				done = !r.world.dead()
				r.kill()
				r.start(0)
				r.connect()
				defer r.end()
				if len(r.leader.Statuses("a")) == 0 && len(r.agent.State().Tasks) == 0 {
					send() // the launch was lost, so repeat it
				}
				if !done {
					r.finishPod(end)
				}
				a, b := r.last("a").GetState(), r.last("b").GetState()
				want := map[string][2]mesos.TaskState{"finish": {tFINISHED, tFINISHED}, "fail": {tFAILED, tKILLED}, "kill": {tKILLED, tKILLED}}[end]
				ok := a == want[0] && b == want[1]
				// Both tasks may have failed while the daemon was down, and the agent can notice the two failures in
				// either order.
				if end == "fail" && !done {
					ok = ok || b == tFAILED && (a == tFAILED || a == tKILLED)
				}
				if !ok {
					t.Errorf("scenario %s, crash %d: the tasks ended in the wrong states: task a %v, task b %v",
						end, crash, r.last("a"), r.last("b"))
				}
				made.empty(t)
				if left := r.driver.Running(); len(left) != 0 || !r.agent.inventory.Used().Empty() || len(r.agent.State().Executors) != 0 || len(r.agent.State().Tasks) != 0 {
					t.Errorf("scenario %s, crash %d: containers %v, resources %v and tasks %v remain, want none",
						end, crash, left, r.agent.inventory.Used(), r.agent.State().Tasks)
				}
			})
			if done || t.Failed() {
				break
			}
		}
	}
}

// finishPod terminates the tasks a and b, if they are still running.
func (r *rig) finishPod(how string) {
	switch how {
	case "finish", "fail":
		for _, id := range []string{"a", "b"} {
			for _, t := range r.agent.State().Tasks {
				if t.Info.GetTaskId().GetValue() != id || !t.Running {
					continue
				}
				exit := isolate.Exit{}
				if how == "fail" {
					exit.Code = 1
				}
				if err := r.driver.Exit(isolate.ID(t.ContainerID), exit); err != nil {
					r.t.Fatal(err)
				}
				r.settle()
			}
		}
	case "kill":
		r.killTask("a", nil)
	}
	time.Sleep(time.Minute)
	r.settle()
}

// A pod that died while the daemon was down must not be started again. In this test, the restarted daemon learns of the
// exit before it tries to reattach to the pod.
func TestPodThatDiedWhileThereWasNoDaemonIsNotStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turn chan struct{}
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Pause {
				return isolatetest.Behavior{Hold: turn}
			}
			return isolatetest.Behavior{}
		}).ready()
		defer func() { r.end() }()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"))
		root := r.root("a")
		r.kill()
		for _, id := range []isolate.ID{r.container("a"), root} {
			if err := r.driver.Exit(id, isolate.Exit{Signal: 9}); err != nil && !errors.Is(err, isolate.ErrUnknownContainer) {
				t.Fatal(err)
			}
		}
		turn = make(chan struct{})
		r.ready()
		time.Sleep(5 * time.Second)
		r.settle()
		r.wantStates("a", tSTARTING, tRUNNING, tFAILED)
		close(turn)
		r.settle()
		if left := r.driver.Running(); len(left) > 0 {
			t.Errorf("running containers = %v, want none", left)
		}
	})
}

func TestPodOfARebootedMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		r.group(frameworkInfo(), defaultExecutor("e"), command("a"), command("b"))
		r.kill()
		r.cfg.bootID = func() (string, error) { return "boot-2", nil }
		r.driver = isolatetest.NewDriver(nil)
		r.start(0)
		r.connect()
		defer r.end()
		for _, id := range []string{"a", "b"} {
			if s := r.last(id); s.GetState() != tFAILED || s.GetReason() != mesos.TaskStatus_REASON_AGENT_RESTARTED {
				t.Errorf("task %s has status %v, want TASK_FAILED with REASON_AGENT_RESTARTED", id, s)
			}
		}
		if left := r.driver.Running(); len(left) != 0 || len(r.agent.State().Executors) != 0 {
			t.Errorf("running containers = %v, want no containers or executors", left)
		}
	})
}

func parentVolume(inside, target string) *mesos.Volume {
	return &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: &target, Source: &mesos.Volume_Source{
		Type:        mesos.Volume_Source_SANDBOX_PATH.Enum(),
		SandboxPath: &mesos.Volume_Source_SandboxPath{Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: &inside},
	}}
}

func TestTasksOfAPodShareADirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		a, b, c := command("a"), command("b"), command("c")
		for _, info := range []*mesos.TaskInfo{a, b, c} {
			info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{parentVolume("shared/x", "/data")}}
		}
		b.Container.Volumes[0].Mode = mesos.Volume_RO.Enum()
		r.group(frameworkInfo(), defaultExecutor("e"), a, b)
		root, _ := r.driver.Spec(r.root("a"))
		for _, id := range []string{"a", "b"} {
			spec, _ := r.driver.Spec(r.container(id))
			want := isolate.Volume{Source: filepath.Join(root.Sandbox, "shared", "x"), Within: root.Sandbox, Target: "/data", ReadOnly: id == "b"}
			if len(spec.Volumes) != 1 || spec.Volumes[0] != want || len(spec.Container.GetVolumes()) != 0 || !exists(want.Source) {
				t.Errorf("task %s has volumes %+v, want only %+v with an existing source", id, spec.Volumes, want)
			}
		}
		if info, err := os.Stat(filepath.Join(root.Sandbox, "shared", "x")); err != nil || info.Mode().Perm() != 0o777 {
			t.Errorf("stat of the shared volume returned %v, %v; want mode 0777 so that the users of all images can "+
				"write to it", info, err)
		}
		// A task can put symbolic links in a shared directory, so check that the agent does not follow them.
		if err := os.RemoveAll(filepath.Join(root.Sandbox, "shared", "x")); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("/etc", filepath.Join(root.Sandbox, "shared", "x")); err != nil {
			t.Fatal(err)
		}
		r.group(frameworkInfo(), defaultExecutor("e"), c)
		if s := r.last("c"); s.GetState() != tFAILED || s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED {
			t.Errorf("task c has status %v, want TASK_FAILED with REASON_CONTAINER_LAUNCH_FAILED", s)
		}
	})
}

// A new task must not fail because its pod is frozen to protect other tasks. It must wait until the pod is thawed.
func TestTaskWaitsForFrozenPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := defaultExecutor("e")
		r.group(frameworkInfo(), e, command("a"))
		if err := r.driver.Freeze(r.root("a")); err != nil {
			t.Fatal(err)
		}
		r.group(frameworkInfo(), e, command("b"))
		r.group(frameworkInfo(), e, command("c"))
		time.Sleep(time.Minute)
		r.wantStates("b", tSTARTING)
		r.killTask("c", nil)
		r.wantStates("c", tSTARTING, tKILLED)
		if err := r.driver.Thaw(r.root("a")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(frozenPodRetry)
		r.settle()
		r.wantStates("b", tSTARTING, tRUNNING)
	})
}
