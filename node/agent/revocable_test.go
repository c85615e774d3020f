package agent

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

func revocable(text string) resource.Set {
	set, err := resource.Parse(text)
	if err != nil {
		panic(err)
	}
	return set
}

func revocableTask(id, cpus string) *mesos.TaskInfo {
	return needs(command(id), "cpus{REV}:"+cpus+";mem:32")
}

func TestRevocableTaskMustFitThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		f := frameworkInfo(mesos.FrameworkInfo_Capability_PARTITION_AWARE)
		r.launch(f, revocableTask("early", "1"))
		if s := r.last("early"); s.GetState() != mesos.TaskState_TASK_DROPPED || !strings.Contains(s.GetMessage(), "are now only {}") {
			t.Errorf("a task launched without available revocable resources has status %v, want TASK_DROPPED", s)
		}
		r.agent.SetRevocable(revocable("cpus{REV}:1.5"))
		r.settle()
		r.launch(f, revocableTask("one", "1"), revocableTask("two", "1"))
		r.wantStates("one", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
		r.wantStates("two", mesos.TaskState_TASK_DROPPED)
		spec, _ := r.driver.Spec(r.container("one"))
		if !spec.Revocable {
			t.Error("the revocable task's container spec has Revocable = false, want true")
		}
		r.exit("one", isolate.Exit{})
		r.launch(f, revocableTask("three", "1.5")) // a terminated task releases its revocable resources
		r.wantStates("three", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
		if got := r.leader.Oversubscribed(); len(got) != 1 || got[0] != "cpus" {
			t.Errorf("the leader received revocable resources %q, want cpus", got)
		}
		r.connect() // on a new link, the registration carries the revocable total
		regs := r.leader.Registrations()
		if o := regs[len(regs)-1].GetOversubscribed(); len(o) != 1 || o[0].GetRevocable() == nil {
			t.Errorf("the agent registered with oversubscribed resources %v, want one revocable resource", o)
		}
	})
}

func TestTaskOnIdleGuaranteeUsesUnallocatedResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		fits, excess := revocableTask("fits", "3"), revocableTask("excess", "1")
		fits.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(protocol.UnallocatedLabel)}}}
		excess.Labels = fits.Labels
		r.launch(frameworkInfo(), needs(command("before"), "cpus:1"), fits, excess, needs(command("after"), "cpus:3"))
		r.wantStates("excess", lost)
		r.wantStates("after", starting, runs)

		r.end()
		r.ready()
		r.wantStates("fits", starting, runs)
		for _, contended := range []bool{true, false} {
			r.agent.SetContended(contended)
			r.connect()
			all := r.leader.Registrations()
			last := all[len(all)-1]
			if last.GetAcceptsIdleGuarantees() == contended || !protocol.UsesUnallocated(last.Tasks[1].Labels) {
				t.Errorf("with contended = %v, the agent registered as %v", contended, last)
			}
		}
	})
}

func TestTaskWaitsForALentGPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Resources += ";gpus:1"
		r.ready()
		defer func() { r.end() }()
		first, second := needs(command("first"), "cpus{REV}:1;gpus{REV}:1"), needs(command("second"), "cpus{REV}:1;gpus{REV}:1")
		first.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(protocol.UnallocatedLabel)}}}
		second.Labels = first.Labels
		r.launch(frameworkInfo(), first, second, needs(command("owner"), "cpus:1;gpus:1"))
		r.wantStates("second", lost)
		r.wantStates("owner", starting)
		r.agent.Evict(string(r.container("first")), "displaced")
		r.settle()
		r.wantStates("owner", starting, runs)
	})
}

func TestEvictionIsTaskGone(t *testing.T) {
	for _, c := range []struct {
		aware bool
		want  mesos.TaskState
	}{{true, mesos.TaskState_TASK_GONE}, {false, mesos.TaskState_TASK_LOST}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			f := frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE)
			if c.aware {
				f = frameworkInfo(mesos.FrameworkInfo_Capability_PARTITION_AWARE)
			}
			r.agent.SetRevocable(revocable("cpus{REV}:1"))
			r.launch(f, revocableTask("batch", "1"), command("firm"))
			r.agent.Evict(string(r.container("firm")), "it is not revocable")
			r.agent.Evict(string(r.container("batch")), "the server suffers")
			r.settle()
			synctest.Wait()
			time.Sleep(time.Second)
			r.settle()
			r.wantStates("batch", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, c.want)
			r.wantStates("firm", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
			s := r.last("batch")
			if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED || s.GetMessage() != "Preempted: the server suffers" || s.GetSource() != mesos.TaskStatus_SOURCE_AGENT {
				t.Errorf("task status = %v, want a preemption reported by the agent", s)
			}
			r.end()
		})
	}
}

// A pod's limits and metrics include its nested containers, so it is accounted, throttled and evicted as one unit.
func TestRevocablePodIsOneUnit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.agent.SetRevocable(revocable("cpus{REV}:2"))
		e := defaultExecutor("pod")
		e.Resources = needs(command("e"), "cpus{REV}:0.1;mem:32;disk:10").Resources
		r.group(frameworkInfo(partitionAware), e, revocableTask("t1", "0.9"), revocableTask("t2", "1"))
		s := r.agent.State()
		units := s.TopLevelContainers()
		if len(units) != 1 || !units[0].Revocable || units[0].ContainerID != string(r.root("t1")) {
			t.Fatalf("units = %v, want one revocable unit for the whole pod", units)
		}
		if all, err := resource.FromProto(units[0].Task.GetResources()); err != nil || all.Revocable().Scalar("cpus") != 2*resource.Milli {
			t.Errorf("the task has resources %v (error %v), want 2 revocable CPUs", all, err)
		}
		if n := len(s.MeasuredContainers()); n != 3 {
			t.Errorf("the pod has %d parts, want 3", n)
		}
		r.agent.Evict(units[0].ContainerID, "others need it")
		time.Sleep(time.Minute)
		r.settle()
		for _, task := range []string{"t1", "t2"} {
			r.wantStates(task, tSTARTING, tRUNNING, taskGone)
			if why := r.last(task).GetReason(); why != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED {
				t.Errorf("task %s has reason %v, want REASON_CONTAINER_PREEMPTED", task, why)
			}
		}
	})
}

// The leader offers the revocable resources of a removed framework again immediately.
func TestRevocableResourcesOfRemovedFrameworkAreFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		r.agent.SetRevocable(revocable("cpus{REV}:1"))
		r.launch(frameworkInfo(), revocableTask("old", "1"))
		r.wantStates("old", tSTARTING, tRUNNING)
		r.shutdown("f")
		next := frameworkInfo()
		next.Id = &mesos.FrameworkID{Value: new("g")}
		r.launch(next, revocableTask("new", "1"))
		r.wantStates("new", tSTARTING, tRUNNING)
	})
}

// If an executor has no CPUs of its own, its first tasks determine whether its container is revocable. The executor
// must not mix revocable and non-revocable tasks, because non-revocable tasks would run at the lowest priority in a
// revocable container.
func TestExecutorCannotMixRevocableAndRegularCPUs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.agent.SetRevocable(revocable("cpus{REV}:2"))
		for _, first := range []string{"lent", "own"} {
			tasks := map[string]*mesos.TaskInfo{"lent": revocableTask(first+"-lent", "0.5"), "own": needs(command(first+"-own"), "cpus:0.5;mem:32")}
			e := defaultExecutor("pod-" + first)
			e.Resources = needs(command("e"), "mem:32;disk:10").Resources
			r.group(frameworkInfo(partitionAware), e, tasks[first])
			delete(tasks, first)
			for second, info := range tasks {
				r.group(frameworkInfo(partitionAware), e, info)
				r.wantStates(first+"-"+first, tSTARTING, tRUNNING)
				r.wantStates(first+"-"+second, tSTARTING, mesos.TaskState_TASK_DROPPED)
			}
		}
	})
}

// A frozen executor cannot subscribe, so its subscription timeout must not expire while it is frozen.
func TestFrozenExecutorNeedNotSubscribeInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		id := r.agent.State().Executors[0].ContainerID
		time.Sleep(10 * time.Second)
		r.agent.frozen.Set(id, true)
		time.Sleep(2 * time.Minute)
		r.agent.frozen.Set(id, false)
		time.Sleep(50 * time.Second)
		r.settle()
		r.wantStates("t1")
		time.Sleep(2 * time.Minute)
		r.settle()
		r.wantStates("t1", failed)
	})
}

// A change of the revocable total during registration is sent once the registration completes.
func TestRevocableChangeDuringRegistrationIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.agent.SetRevocable(revocable("cpus{REV}:2"))
		r.settle()
		r.agent.Connected(r.leader.Term) // the agent registers on a new link and has no response yet
		synctest.Wait()
		r.agent.SetRevocable(revocable("mem{REV}:1024"))
		r.settle()
		regs := r.leader.Registrations()
		if last := regs[len(regs)-1].GetOversubscribed(); len(last) != 1 || last[0].GetName() != "mem" {
			t.Errorf("the leader has revocable resources %v, want only mem", last)
		}
	})
}
