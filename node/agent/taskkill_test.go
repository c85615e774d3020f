package agent

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func ignoreTerm(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{IgnoreTerm: true} }

func policy(grace time.Duration) *mesos.KillPolicy {
	return &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(grace))}}
}

func TestKillReportsKillingAndKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), command("t2"))
		r.killTask("t1", nil)
		// The launch of t2 added the TASK_KILLING_STATE capability to the framework.
		r.wantStates("t1", starting, runs, killing, wasKilled)
		r.killTask("t2", nil)
		r.wantStates("t2", starting, runs, killing, wasKilled)
		if m := r.last("t2").GetMessage(); m != "Command terminated with signal SIGTERM" {
			t.Errorf("status message = %q, want it to report termination by SIGTERM", m)
		}
	})
}

func TestOnlyTheMainProcessOfAServiceImageGetsSIGTERM(t *testing.T) {
	docker := &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: new("busybox")},
	}
	for name, c := range map[string]struct {
		framework  *mesos.FrameworkInfo
		container  *mesos.ContainerInfo
		shell, all bool
	}{
		"image":           {framework: builtInFramework(), container: docker},
		"shell command":   {framework: builtInFramework(), container: docker, shell: true, all: true},
		"no image":        {framework: builtInFramework(), all: true},
		"other framework": {framework: frameworkInfo(), container: docker, all: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, ignoreTerm).ready()
			defer r.end()
			info := command("t1")
			info.Container = c.container
			info.Command.Shell = &c.shell
			r.launch(c.framework, info)
			id := r.container("t1")
			r.killTask("t1", nil)
			if len(r.driver.Signals(id)) != 1 || r.driver.SignalledAll(id) != c.all {
				t.Errorf("%s: got the signals %v, want one with all = %t", name, r.driver.Signals(id), c.all)
			}
		})
	}
}

func TestServiceWithAVolumeHasTimeToSave(t *testing.T) {
	mount := func(v *mesos.Volume, mode mesos.Volume_Mode) func(*rig, *mesos.TaskInfo) {
		return func(_ *rig, info *mesos.TaskInfo) {
			v.ContainerPath = new("/data")
			v.Mode = &mode
			info.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{v}}
		}
	}
	persistent := func(r *rig, info *mesos.TaskInfo) {
		r.withVolume()
		info.Resources = append(info.Resources, volumeResource(r.t, "v1"))
	}
	external := &mesos.Volume_Source{
		Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: &mesos.Volume_Source_DockerVolume{Name: new("v")},
	}
	for name, c := range map[string]struct {
		framework *mesos.FrameworkInfo
		add       func(*rig, *mesos.TaskInfo)
		policy    *mesos.KillPolicy
		seconds   time.Duration
	}{
		"persistent":       {builtInFramework(), persistent, nil, 30},
		"external":         {builtInFramework(), mount(&mesos.Volume{Source: external}, mesos.Volume_RW), nil, 30},
		"host path":        {builtInFramework(), mount(&mesos.Volume{HostPath: new("/srv")}, mesos.Volume_RW), nil, 30},
		"read-only":        {builtInFramework(), mount(&mesos.Volume{HostPath: new("/srv")}, mesos.Volume_RO), nil, 3},
		"own grace period": {builtInFramework(), persistent, policy(5 * time.Second), 5},
		"other framework":  {frameworkInfo(), persistent, nil, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, ignoreTerm).ready()
				defer r.end()
				info := command("t1")
				info.KillPolicy = c.policy
				c.add(r, info)
				r.launch(c.framework, info)
				r.killTask("t1", nil)
				r.pass((c.seconds - 1) * time.Second)
				r.wantStates("t1", starting, runs)
				r.pass(2 * time.Second)
				r.wantStates("t1", starting, runs, wasKilled)
			})
		})
	}
}

func TestKillingStateNeedsItsCapability(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.killTask("t1", nil)
		r.wantStates("t1", starting, runs, wasKilled)
	})
}

// Clients stop sending requests to a task when they see TASK_KILLING. The shutdown delay keeps the task running until
// they have seen it.
func TestShutdownDelayPostponesSIGTERM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		info := command("t1")
		info.KillPolicy = policy(5 * time.Second)
		info.KillPolicy.ShutdownDelay = &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(10 * time.Second))}
		r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), info)
		id := r.container("t1")
		r.killTask("t1", nil)
		time.Sleep(6 * time.Second)
		r.kill()
		r.ready()
		for _, c := range []struct {
			wait    time.Duration
			signals []int
		}{{4*time.Second - time.Millisecond, nil}, {time.Millisecond, []int{15}}, {5*time.Second - time.Millisecond, []int{15}}} {
			time.Sleep(c.wait)
			r.settle()
			if got := r.driver.Signals(id); !slices.Equal(got, c.signals) {
				t.Fatalf("signals %v, want %v", got, c.signals)
			}
		}
		time.Sleep(time.Millisecond)
		r.settle()
		r.wantStates("t1", starting, runs, killing, wasKilled)
	})
}

func TestKillRequestAddsShutdownDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), command("t1"))
		id := r.container("t1")
		r.killTask("t1", &mesos.KillPolicy{ShutdownDelay: &mesos.DurationInfo{Nanoseconds: new(int64(time.Second))}})
		for _, want := range [][]int{nil, {15}} {
			time.Sleep(600 * time.Millisecond)
			r.settle()
			if got := r.driver.Signals(id); !slices.Equal(got, want) {
				t.Fatalf("signals %v, want %v", got, want)
			}
		}
	})
}

func TestPreemptionEndsShutdownDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		id := r.container("t1")
		r.killTask("t1", &mesos.KillPolicy{ShutdownDelay: &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}})
		r.preemptTask("t1", time.Minute)
		if got := r.driver.Signals(id); !slices.Equal(got, []int{15}) {
			t.Errorf("signals %v, want SIGTERM", got)
		}
		r.pass(r.agent.cfg.KillGrace) // the shorter grace period still applies
		r.wantStates("t1", starting, runs, wasKilled)
	})
}

func TestGracePeriod(t *testing.T) {
	for _, c := range []struct {
		name     string
		of       *mesos.KillPolicy // the task's kill policy
		override *mesos.KillPolicy // the policy in the kill request
		after    time.Duration     // when SIGKILL is sent
	}{
		{"default", nil, nil, 3 * time.Second},
		{"grace period of the task", policy(20 * time.Second), nil, 20 * time.Second},
		{"grace period of the kill", policy(20 * time.Second), policy(5 * time.Second), 5 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, ignoreTerm).ready()
				defer r.end()
				info := command("t1")
				info.KillPolicy = c.of
				r.launch(frameworkInfo(), info)
				id := r.container("t1")
				r.killTask("t1", c.override)
				time.Sleep(c.after - time.Millisecond)
				r.settle()
				if got := r.driver.Signals(id); !slices.Equal(got, []int{15}) {
					t.Fatalf("got signals %v before the grace period ended, want only SIGTERM", got)
				}
				time.Sleep(time.Millisecond)
				r.settle()
				r.wantStates("t1", starting, runs, wasKilled)
			})
		})
	}
}

func TestSecondKillOnlyShortensGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.killTask("t1", policy(20*time.Second))
		r.killTask("t1", policy(60*time.Second))
		time.Sleep(2 * time.Second)
		r.killTask("t1", policy(5*time.Second))
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("t1", starting, runs)
		time.Sleep(time.Second)
		r.settle()
		r.wantStates("t1", starting, runs, wasKilled)
	})
}

func TestKillWhileStarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Hold: hold} }).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.wantStates("t1", starting)
		r.killTask("t1", nil)
		r.wantStates("t1", starting, wasKilled)
		if reason := r.last("t1").GetReason(); reason != mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH {
			t.Errorf("status reason = %v, want REASON_TASK_KILLED_DURING_LAUNCH", reason)
		}
		if ids, _ := r.driver.List(); len(ids) != 0 {
			t.Errorf("the driver still has containers %v, want none", ids)
		}
	})
}

func TestKillImmediatelyAfterLaunch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
			Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{command("t1")}}}})
		r.killTask("t1", nil)
		if got := r.states("t1"); got[len(got)-1] != wasKilled {
			t.Errorf("the task went through states %v, want TASK_KILLED last", got)
		}
		if len(r.driver.Running()) != 0 {
			t.Error("the task is still running after it was killed")
		}
	})
}

func TestKillOfUnknownTaskReconciles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.killTask("nobody", nil)
		got := r.leader.Reconciliations()
		if len(got) != 1 || len(got[0].GetUnknown()) != 1 || got[0].GetUnknown()[0].GetTaskId().GetValue() != "nobody" {
			t.Errorf("reconciliation replies = %v, want one that reports task \"nobody\" as unknown", got)
		}
	})
}

func TestReconcileNamesUnknownTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		before := len(r.leader.Updates("t1"))
		asked := func(id string) *protocol.Reconcile_Task {
			return &protocol.Reconcile_Task{FrameworkId: &mesos.FrameworkID{Value: new("f")}, TaskId: &mesos.TaskID{Value: &id}}
		}
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Reconcile{Reconcile: &protocol.Reconcile{
			Tasks: []*protocol.Reconcile_Task{asked("t1"), asked("t2")}}}})
		r.settle()
		got := r.leader.Reconciliations()
		if len(got) != 1 || len(got[0].GetUnknown()) != 1 || got[0].GetUnknown()[0].GetTaskId().GetValue() != "t2" {
			t.Errorf("reconciliation replies = %v, want one that reports task \"t2\" as unknown", got)
		}
		if n := len(r.leader.Updates("t1")); n != before+1 {
			t.Errorf("the task's unacknowledged update was sent %d times, want %d", n, before+1)
		}
	})
}

func TestFrameworkShutdownKillsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		other := frameworkInfo()
		other.Id = &mesos.FrameworkID{Value: new("g")}
		r.launch(frameworkInfo(), needs(command("a"), "cpus:3"))
		r.leader.AutoAck = false
		r.shutdown("f")
		// The framework's resources are offered again immediately. A task launched on those resources waits until they
		// are free.
		r.launch(other, needs(command("b"), "cpus:4"))
		r.leader.AutoAck = true
		r.launch(other, needs(command("c"), "cpus:1"))
		r.wantStates("c", lost)
		time.Sleep(4 * time.Second)
		r.settle()
		r.wantStates("a", starting, runs, wasKilled)
		if s := r.agent.State(); len(s.Tasks) != 1 {
			t.Errorf("the agent has %d tasks, want 1", len(s.Tasks))
		}
		time.Sleep(time.Hour) // long enough for the unacknowledged update to be resent
		r.settle()
		r.wantStates("b", starting, runs)
	})
}

func (r *rig) shutdown(framework string) {
	r.t.Helper()
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{ShutdownFramework: &protocol.ShutdownFramework{
		FrameworkId: &mesos.FrameworkID{Value: &framework}}}})
	r.settle()
}

func TestExecutorShutdownKillsCommandTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("a"), command("b"))
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownExecutor{ShutdownExecutor: &protocol.ShutdownExecutor{
			FrameworkId: &mesos.FrameworkID{Value: new("f")}, ExecutorId: &mesos.ExecutorID{Value: new("a")}}}})
		r.settle()
		r.wantStates("a", starting, runs, wasKilled)
		r.wantStates("b", starting, runs)
	})
}
