package simulation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

// scenario runs a test with several seeds, because the allocator visits agents in random order.
func scenario(t *testing.T, run func(w *world)) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { run(newWorld(t, seed)) })
	}
}

func expect[T comparable](w *world, what string, got, want T) {
	w.Helper()
	if got != want {
		w.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// run deploys pods and waits until they and their nodes have settled.
func (w *world) run(replicas int, cpus object.Quantity) *deployment {
	w.Helper()
	d := w.deploy(replicas, cpus)
	w.await("the pods", 15*time.Second, d.ready)
	w.advance(15 * time.Second)
	return d
}

func (t *task) resources() resource.Set { return resource.Of(t.info.Resources...) }

func TestNodesFollowTheDemand(t *testing.T) {
	scenario(t, func(w *world) {
		expect(w, "nodes without pods", w.kube.nodeStarts, 0)
		d := w.run(3, 1)
		expect(w, "nodes for 3 pods", w.kube.nodeStarts, 1)
		d.replicas = 6
		w.await("6 pods", 6*time.Second, d.ready)
		expect(w, "nodes for 6 pods", w.kube.nodeStarts, 2)
		d.replicas = 0
		w.await("the nodes to stop", time.Minute, func() bool { return w.clean() && len(w.kube.nodes.items) == 0 })
	})
}

func TestWarmNodeAddsNoDelay(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(1, 1)
		w.await("100 pods", step, w.deploy(100, 0.01).ready)
		expect(w, "nodes", w.kube.nodeStarts, 1)
	})
}

func TestSettledClusterMakesNoCalls(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(2, 1)
		calls := w.framework.calls
		w.advance(5 * time.Minute)
		expect(w, "calls", w.framework.calls, calls)
	})
}

func TestQuotaHoldsPodsBack(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(2.5)
		d := w.deploy(3, 1)
		w.advance(time.Minute)
		expect(w, "running pods", len(d.tasks()), 2)
		expect(w, "nodes", w.kube.nodeStarts, 1)
		w.limitCPUs(3.5)
		w.await("the third pod", 5*time.Second, d.ready)
	})
}

func TestPodThatBypassesTheSchedulerIsChargedOrDeleted(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(2.5)
		node := w.run(1, 1).pods()[0].Spec.NodeName
		d := w.deploy(2, 1)
		d.template.Spec.NodeName = node
		w.advance(20 * time.Second)
		expect(w, "pods with a task", len(d.tasks()), 1)
		expect(w, "reasons for deletions", strings.Join(sorted(w.kube.warnings), "|"),
			"muster has not offered cpus:1;mem:1 to role kubernetes (see muster kubernetes show test)")
	})
}

func TestUrgentPodPreemptsUnderAFullQuota(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(3.2)
		low := w.run(3, 1)
		polite := w.deploy(1, 2)
		polite.template.Spec.Priority, polite.template.Spec.PreemptionPolicy = 5, "Never"
		w.advance(time.Minute)
		expect(w, "victims of a pod that must not preempt", len(w.kube.warnings), 0)
		urgent := w.deploy(1, 2)
		urgent.template.Spec.Priority = 10
		w.await("the urgent pod", 8*time.Second, urgent.ready)
		w.advance(time.Minute)
		expect(w, "victims", len(w.kube.warnings), 2)
		expect(w, "remaining pods", len(low.tasks()), 1)
	})
}

func TestUrgentPodPrefersANewNodeToPreemption(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(3, 1)
		urgent := w.deploy(1, 2)
		urgent.template.Spec.Priority = 10
		w.await("the urgent pod", 6*time.Second, urgent.ready)
		expect(w, "victims", len(w.kube.warnings), 0)
	})
}

func TestNodeStartsWhereThePodSelectsIt(t *testing.T) {
	scenario(t, func(w *world) {
		w.deploy(1, 1).template.Spec.NodeSelector = map[string]string{"no": "such-label"}
		d := w.deploy(1, 1)
		d.template.Spec.NodeSelector = map[string]string{"kubernetes.io/hostname": "m2"}
		w.await("the pod", 5*time.Second, d.ready)
		w.advance(time.Minute)
		expect(w, "nodes", w.kube.nodeStarts, 1)
	})
}

func TestUnschedulablePodsStartOneNode(t *testing.T) {
	scenario(t, func(w *world) {
		w.deploy(3, 1).template.Labels = map[string]string{"impossible": "true"}
		w.advance(3 * time.Minute)
		expect(w, "nodes", w.kube.nodeStarts, 1)
	})
}

func TestBestEffortPodsPreferRevocableResources(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(1, 1).tasks()[0].executor.m.oversubscribe("cpus{REV}:0.2;mem{REV}:32")
		var revocable resource.Set
		for _, task := range w.run(3, 0).tasks() {
			revocable = revocable.Add(task.resources().Revocable())
		}
		expect(w, "revocable CPUs", revocable.Scalar("cpus"), 200)
		expect(w, "revocable memory", revocable.Scalar("mem"), 32_000)
	})
}

func TestKilledTaskDeletesItsPodAcrossALeaderChange(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		killed := d.tasks()[0]
		w.kube.down = true
		killed.kill()
		w.advance(5 * time.Second)
		w.elect()
		w.kube.down = false
		w.await("a replacement", 5*time.Second, func() bool { return d.ready() && d.pods()[0].UID != killed.PodUID })
	})
}

func TestLeaderChangeKeepsTasks(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(5, 1)
		before := d.tasks()
		w.elect()
		w.advance(time.Minute)
		expect(w, "same tasks", slices.Equal(before, d.tasks()), true)
		w.await("a pod on an existing executor", time.Second, w.deploy(1, 0.1).ready)
	})
}

func TestResizedPodGetsATaskOfItsNewSize(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		for _, cpus := range []object.Quantity{2, 3, 0.5} { // tasks of 2 and 3 CPUs do not fit together
			w.kube.resize(d.pods()[0], cpus)
			w.advance(10 * time.Second)
			w.expectSize(d.pods()[0], cpus.Milli())
		}
		expect(w, "deleted pods", len(w.kube.warnings), 0)
	})
}

func TestDrainRespectsTheDisruptionBudget(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(3, 1)
		m := d.tasks()[0].executor.m
		d.minAvailable = 3
		w.drain(m)
		w.advance(time.Minute)
		expect(w, "taint", w.kube.nodes.items[m.name].Spec.Taints[0].Value, "drain")
		expect(w, "problems", len(w.framework.Workload().Problems), 0)
		w.await("a report", 5*time.Minute, w.reports("node "+m.name+" is still waiting for its pods"))
		d.minAvailable = 2
		w.await("the node to leave", 30*time.Second, func() bool {
			expect(w, "budget kept", len(d.tasks()) >= 2, true)
			return m.kubelet() == nil && w.kube.nodes.items[m.name] == nil && d.ready()
		})
	})
}

func (w *world) reports(problem string) func() bool {
	return func() bool { return strings.Contains(strings.Join(w.framework.Workload().Problems, "\n"), problem) }
}

func TestUnreachableNodeIsAProblem(t *testing.T) {
	scenario(t, func(w *world) {
		m := w.run(1, 1).tasks()[0].executor.m
		m.partition()
		w.await("a report", 2*time.Minute, w.reports("node "+m.name+" is unreachable"))
	})
}

func (w *world) nodesWithImage(image string) (count int) {
	for _, m := range w.machines {
		if e := m.kubelet(); e != nil && e.image() == image {
			count++
		}
	}
	return count
}

func TestUpgradeReplacesOneNodeAtATime(t *testing.T) {
	scenario(t, func(w *world) {
		w.update(func(c *spec.Cluster) { c.MinNodes = 3 })
		d := w.run(4, 1)
		d.minAvailable = 3
		w.update(func(c *spec.Cluster) { c.NodeImage = brokenImage })
		w.advance(5 * time.Minute)
		w.elect()
		w.advance(2 * time.Minute)
		expect(w, "nodes that survive a broken image", w.nodesWithImage("node:1"), 2)
		expect(w, "problems", len(w.framework.Workload().Problems), 1)
		w.update(func(c *spec.Cluster) { c.NodeImage = "node:2" })
		w.await("the upgrade", 2*time.Minute, func() bool {
			expect(w, "budget kept", len(d.tasks()) >= 3, true)
			expect(w, "two nodes run", w.nodesWithImage("node:1")+w.nodesWithImage("node:2") >= 2, true)
			return !w.framework.Workload().Upgrading
		})
		expect(w, "upgraded nodes", w.nodesWithImage("node:2"), 3)
	})
}

func TestVolumeOutlivesItsNodeAndGoesWithItsClaim(t *testing.T) {
	scenario(t, func(w *world) {
		claim := w.kube.createClaim(100, "ReadWriteOnce")
		d := w.deploy(1, 1).mount(claim)
		w.await("the pod", 10*time.Second, d.ready)
		m := d.tasks()[0].executor.m
		m.crash()
		w.await("a replacement", 20*time.Second, d.ready)
		expect(w, "machine", d.tasks()[0].executor.m, m)
		expect(w, "size", m.total.PersistentVolumes().Scalar("disk"), 100_000)
		d.replicas = 0
		w.kube.claims.remove(claim.UID)
		w.await("the volume's deletion", time.Second, func() bool { return len(w.kube.volumes.items) == 0 })
		expect(w, "reservation released", m.total.Reserved().Empty(), true)
	})
}

func TestVolumeSurvivesTheLossOfItsObjects(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.deploy(1, 1).mount(w.kube.createClaim(100, "ReadWriteOnce"))
		w.await("the pod", 10*time.Second, d.ready)
		m := d.tasks()[0].executor.m
		w.kube = newKube(w)
		w.elect()
		w.advance(5 * time.Minute)
		expect(w, "size", m.total.PersistentVolumes().Scalar("disk"), 100_000)
	})
}

func TestClaimOfAnotherClassLeavesAFullNode(t *testing.T) {
	scenario(t, func(w *world) {
		first := w.deploy(1, 1).mount(w.kube.createClaim(600, "ReadWriteOnce"))
		w.await("the first pod", 10*time.Second, first.ready)
		claim := w.kube.createClaim(600, "ReadWriteOnce")
		claim.Spec.StorageClassName, claim.Annotations.SelectedNode = "local-path", first.tasks()[0].executor.m.name
		w.kube.claims.put(claim.UID, claim)
		second := w.deploy(1, 1).mount(claim)
		w.await("the rejection", time.Minute, func() bool { return w.kube.warnings[claim.UID] != "" })
		w.kube.queue.retryAll() // as kube-scheduler does when a claim changes
		w.await("the second pod", 2*time.Minute, second.ready)
	})
}

func TestUnsupportedClaimGetsAWarning(t *testing.T) {
	scenario(t, func(w *world) {
		claim := w.kube.createClaim(100, "ReadWriteMany")
		w.deploy(1, 1).mount(claim)
		w.await("the warning", 10*time.Second, func() bool {
			return strings.HasPrefix(w.kube.warnings[claim.UID], "accessModes: ReadWriteMany is not supported")
		})
	})
}

func TestDeletionWaitsForAVolumeUntilItsAgentIsGone(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.deploy(1, 1).mount(w.kube.createClaim(100, "ReadWriteOnce"))
		w.await("the pod", 10*time.Second, d.ready)
		m := d.tasks()[0].executor.m
		m.partition()
		w.update(func(c *spec.Cluster) { c.Deleting = true })
		w.advance(2 * time.Minute)
		expect(w, "deleted", w.framework.deleted, false)
		expect(w, "problems", len(w.framework.Workload().Problems), 1)
		w.operate(&master.Call{
			Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{AgentId: m.id},
		})
		w.await("the deletion", 10*time.Second, func() bool { return w.framework.deleted })
	})
}
