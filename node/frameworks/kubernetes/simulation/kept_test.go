package simulation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos/master"
)

// checkDeletion is the invariant that muster deletes no pod that Kubernetes would keep. A pod on a running node may be
// deleted only if its task was killed, if it got no resources on that node, for a pod of higher priority, or because a
// user has requested another copy for one of its claims.
func (k *kube) checkDeletion(p *object.Pod, reason string) {
	if p.Spec.NodeName == "" || p.Terminating() || k.killed[p.UID] {
		return
	}
	if strings.HasPrefix(reason, "the volume of claim ") && k.usesRequestedVolume(p) && len(p.OwnerReferences) > 0 {
		return
	}
	if node := k.w.machine(p.Spec.NodeName).kubelet(); node == nil || k.admitted[p.UID] != node {
		return
	}
	if !slices.ContainsFunc(k.deployments, func(d *deployment) bool {
		return strings.HasPrefix(reason, "preempted by pod "+d.prefix) && d.template.Spec.Priority > p.Spec.Priority
	}) {
		k.w.Fatalf("pod %s is deleted although Kubernetes would keep it: %s", p.UID, reason)
	}
}

func (k *kube) review() kubernetes.Review {
	r := kubernetes.Review{Active: map[string]bool{}}
	for _, m := range k.w.machines {
		r.Active[m.id.GetValue()] = m.registered && !k.w.registry.Agent(m.id.GetValue()).GetDeactivated()
	}
	for _, d := range k.deployments {
		if d.minAvailable > 0 {
			b := object.Budget{Meta: object.Meta{Namespace: "default"}}
			b.Spec.Selector = &object.LabelSelector{Labels: d.template.Labels}
			b.Status.DisruptionsAllowed = len(d.tasks()) - d.minAvailable
			r.Budgets = append(r.Budgets, b)
		}
	}
	return r
}

// charged returns the thousandths of a CPU that a pod's tasks hold.
func (w *world) charged(p *object.Pod) (cpus int64) {
	for _, t := range w.machine(p.Spec.NodeName).tasks {
		if t.PodUID == p.UID && !t.state.Terminal() {
			cpus += t.resources().Scalar("cpus")
		}
	}
	return cpus
}

func (w *world) expectSize(p *object.Pod, cpus int64) {
	w.Helper()
	expect(w, "pod deleted", p.Terminating(), false)
	expect(w, "CPUs at the kubelet", p.AllocatedRequests().CPU.Milli(), cpus)
	expect(w, "CPUs of the tasks", w.charged(p), cpus)
}

func (w *world) deactivate(m *machine) {
	w.operate(&master.Call{
		Type: master.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &master.Call_DeactivateAgent{AgentId: m.id},
	})
}

func TestInfeasibleResizeChangesNothing(t *testing.T) {
	scenario(t, func(w *world) {
		p := w.run(1, 1).pods()[0]
		w.kube.resize(p, 5)
		w.advance(time.Minute)
		w.expectSize(p, 1000)
		expect(w, "requested CPUs", p.Requests().CPU, 5)
	})
}

func TestResizeBeyondTheQuotaIsReverted(t *testing.T) {
	for name, then := range map[string]func(*world, *object.Pod){
		"plain":                      func(*world, *object.Pod) {},
		"leader change":              func(w *world, _ *object.Pod) { w.elect() },
		"followed by infeasible one": func(w *world, p *object.Pod) { w.kube.resize(p, 5) },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(w *world) {
				w.limitCPUs(2.5)
				p := w.run(1, 1).pods()[0]
				w.kube.resize(p, 2) // only the difference fits
				w.advance(time.Second)
				w.expectSize(p, 2000)
				w.kube.resize(p, 3)
				then(w, p)
				w.advance(15 * time.Second)
				w.expectSize(p, 2000)
			})
		})
	}
}

func TestResizeOfOnlyALimitReachesTheTask(t *testing.T) {
	scenario(t, func(w *world) {
		p := w.run(1, 1).pods()[0]
		resize := func(cpus, mib object.Quantity) {
			p.Spec.Containers = containers(1)
			p.Spec.Containers[0].Resources.Limits = object.ResourceList{CPU: cpus, Memory: mib * (1 << 20)}
			w.kube.pods.put(p.UID, p)
		}
		expectLimits := func(cpus, mib float64) {
			w.Helper()
			w.advance(time.Minute)
			w.expectSize(p, 1000)
			for _, t := range w.machine(p.Spec.NodeName).tasks {
				if t.PodUID == p.UID && !t.state.Terminal() {
					expect(w, "CPU limit", t.info.Limits["cpus"].GetValue(), cpus)
					expect(w, "memory limit", t.info.Limits["mem"].GetValue(), mib)
				}
			}
		}
		resize(2, 1024)
		expectLimits(2, 1024)
		resize(2, 2048)
		w.elect()
		expectLimits(2, 2048)
		w.limitCPUs(1.5) // the replacement has to wait
		resize(3, 2048)
		expectLimits(2, 2048)
		w.limitCPUs(100)
		expectLimits(3, 2048)
	})
}

func TestKillOfAnExtraTaskDeletesThePod(t *testing.T) {
	scenario(t, func(w *world) {
		p := w.run(1, 2).pods()[0]
		w.kube.resize(p, 3)
		w.advance(time.Second)
		tasks := w.machine(p.Spec.NodeName).tasks
		tasks[len(tasks)-1].kill()
		w.await("the deletion", 5*time.Second, func() bool { return p.Terminating() && w.charged(p) == 0 })
	})
}

func TestInactiveAgentCostsNoPod(t *testing.T) {
	scenario(t, func(w *world) {
		m := w.run(1, 1).tasks()[0].executor.m
		w.deactivate(m)
		bound, urgent := w.deploy(1, 1), w.deploy(1, 1)
		bound.template.Spec.NodeName, urgent.template.Spec.Priority = m.name, 10
		urgent.template.Spec.NodeSelector = map[string]string{"kubernetes.io/hostname": m.name}
		w.advance(time.Minute)
		expect(w, "reported", w.reports("has no resources, because the machine")(), true)
		w.reactivate(m)
		w.await("the pods", 15*time.Second, func() bool { return bound.ready() && urgent.ready() })
		expect(w, "deleted pods", len(w.kube.warnings), 0)
	})
}

func TestPreemptionViolatesABudgetOnlyAsALastResort(t *testing.T) {
	for _, cpus := range []object.Quantity{1, 3} { // on the same node, and on two
		scenario(t, func(w *world) {
			w.limitCPUs(2*float64(cpus) + 0.5)
			other := w.deploy(1, cpus)
			other.template.Spec.Priority = 1
			w.advance(30 * time.Second)
			guarded := w.run(1, cpus)
			guarded.minAvailable = 1
			p, urgent := guarded.pods()[0], w.deploy(1, cpus)
			urgent.template.Spec.Priority = 10
			w.await("a victim", 30*time.Second, func() bool { return len(w.kube.warnings) > 0 })
			expect(w, "guarded pod deleted", p.Terminating(), false)
			urgent.replicas = 2
			w.await("both urgent pods", time.Minute, urgent.ready)
		})
	}
}

func TestDrainKeepsTheControlPlaneUntilPodsAreReplaced(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(3, 1)
		m := d.tasks()[0].executor.m
		released := func() bool { return !w.framework.occupancy.DelaysDrain(m.id.GetValue()) }
		w.limitCPUs(2.5) // the last replacement has to wait
		w.drain(m)
		for range 2 {
			w.advance(30 * time.Second)
			expect(w, "released", released(), false)
			w.elect()
		}
		w.limitCPUs(100)
		w.await("the release", 30*time.Second, released)
		expect(w, "pods replaced", d.ready() && m.kubelet() == nil, true)
	})
}

func TestPodThatNeverStartsDelaysADrainOnlyBriefly(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		m := d.tasks()[0].executor.m
		d.template.Labels = map[string]string{"impossible": "true"}
		w.drain(m)
		w.await("the release", 3*time.Minute, func() bool { return !w.framework.occupancy.DelaysDrain(m.id.GetValue()) })
	})
}

func TestNodesAreNotReplacedWhileTheControlPlaneIsUpgraded(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(1, 1)
		w.update(func(c *spec.Cluster) { c.Image, c.NodeImage = "node:3", "node:2" })
		w.advance(time.Minute)
		expect(w, "node starts", w.kube.nodeStarts, 1)
		w.update(func(c *spec.Cluster) { c.NodeImage = c.Image })
		w.await("the upgrade", time.Minute, func() bool { return w.nodesWithImage("node:3") > 0 })
	})
}

func TestStatusExplainsPendingAndUnknownPods(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(1.6)
		node := w.run(1, 1).pods()[0].Spec.NodeName
		w.deploy(1, 2)
		w.advance(time.Minute)
		expect(w, "reason", w.framework.Workload().Pending[0].Reason, "needs cpus:2;mem:1, and the best offer (node "+node+
			") lacks cpus:1.5;mem:0: free resources there, or check the quota of role kubernetes")
		w.kube.down = true
		w.elect()
		w.advance(time.Second)
		expect(w, "state", w.framework.Workload().Nodes[0].State, spec.NodeUnknown)
	})
}
