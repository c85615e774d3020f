package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
)

// runRevocableInExecutor starts an executor with the ordinary task "node" and the revocable task "pod".
func runRevocableInExecutor(r *rig) *fakeExecutor {
	r.agent.SetRevocable(revocable("cpus{REV}:1;mem{REV}:100"))
	f, e := frameworkInfo(partitionAware), executorInfo("e")
	r.runOn(f, true, of(e, command("node")))
	p := r.executor("e").subscribe(nil)
	pod := of(e, needs(command("pod"), "cpus{REV}:1;mem{REV}:100"))
	pod.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("muster.cgroup"), Value: new("pods/a")}}}
	r.runOn(f, false, pod)
	p.wantReceived("SUBSCRIBED", "LAUNCH node", "LAUNCH pod")
	p.sendStatus("node", runs)
	p.sendStatus("pod", runs)
	p.wantReceived("ACKNOWLEDGED node", "ACKNOWLEDGED pod")
	return p
}

func TestTaskWithCgroupIsSeparateFromItsExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		spec, _ := r.driver.Spec(runRevocableInExecutor(r).container())
		if !spec.Resources.Revocable().Empty() || spec.Limits["mem"] != 196 {
			t.Errorf("the executor has %v with limits %v, want nothing revocable and 196 MB", spec.Resources, spec.Limits)
		}
		units := r.agent.State().SplitTaskCgroups().TopLevelContainers()
		if len(units) != 2 || units[0].Revocable || len(units[0].Task.GetResources()) != 4 || !units[1].Revocable {
			t.Errorf("got units %v, want the executor without the revocable task, and that task", units)
		}
	})
}

func TestEvictionOfTaskWithCgroupSparesExecutor(t *testing.T) {
	for name, react := range map[string]func(*rig, *fakeExecutor){
		"executor kills the task":   func(_ *rig, p *fakeExecutor) { p.sendStatus("pod", mesos.TaskState_TASK_KILLED) },
		"executor ignores the kill": func(*rig, *fakeExecutor) {},
		"daemon restarts": func(r *rig, p *fakeExecutor) {
			r.kill()
			r.ready()
			p.subscribe(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer r.end()
				p := runRevocableInExecutor(r)
				r.agent.Evict(r.agent.State().Tasks[1].CgroupID, "contention")
				p.wantReceived("KILL pod")
				react(r, p)
				time.Sleep(r.agent.cfg.KillGrace + executorKillTime)
				r.settle()
				r.wantStates("node", runs)
				r.wantStates("pod", runs, taskGone)
				if s := r.last("pod"); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED {
					t.Errorf("got status %v, want REASON_CONTAINER_PREEMPTED", s)
				}
			})
		})
	}
}

func TestPreemptionOfStoppingTaskWithCgroupIsEnforced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		p := runRevocableInExecutor(r)
		r.killTask("pod", nil)
		r.preemptTask("pod", time.Minute)
		p.wantReceived("KILL pod", "KILL pod")
		r.pass(time.Minute)
		r.wantStates("pod", runs)
		r.pass(executorKillTime)
		r.wantStates("pod", runs, taskGone)
		r.wantStates("node", runs)
	})
}
