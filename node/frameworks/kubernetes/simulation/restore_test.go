package simulation

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
)

// withVolume runs a scenario that starts with a bound claim, whose volume is on m and whose pod has stopped.
func withVolume(t *testing.T, run func(w *world, claim *object.Claim, m *machine)) {
	scenario(t, func(w *world) {
		claim := w.kube.createClaim(100, "ReadWriteOnce")
		d := w.deploy(1, 1).mount(claim)
		w.await("the pod", 10*time.Second, d.ready)
		m := d.tasks()[0].executor.m
		d.replicas = 0
		w.advance(10 * time.Second)
		run(w, claim, m)
	})
}

// forgetVolumes restores the scheduler's store to a time before any volume existed.
func (w *world) forgetVolumes() {
	for key := range w.registry.Entries(store) {
		if strings.HasPrefix(key, "volume/") || strings.HasPrefix(key, "task/volume.") {
			w.framework.write(&registry.Entry{Store: new(store), Key: &key})
		}
	}
	w.elect()
}

// expectData checks that a new pod with the claim gets the volume on m, and that no other volume was ever created.
func (w *world) expectData(claim *object.Claim, m *machine) {
	w.Helper()
	d := w.deploy(1, 1).mount(claim)
	w.await("the pod and its volume", 15*time.Minute, func() bool {
		return d.ready() && w.framework.Workload().Volumes == 1
	})
	w.advance(time.Minute)
	expect(w, "machine", d.tasks()[0].executor.m, m)
	expect(w, "size", m.total.PersistentVolumes().Scalar("disk"), 100_000)
	expect(w, "volumes created", w.volumesCreated, 1)
	expect(w, "problems", len(w.framework.Workload().Problems), 0)
}

func TestBoundVolumeIsAdoptedAfterASnapshotRestore(t *testing.T) {
	withVolume(t, func(w *world, claim *object.Claim, m *machine) {
		w.forgetVolumes()
		w.expectData(claim, m)
	})
}

func TestRestoredUnboundClaimDoesNotStartEmpty(t *testing.T) {
	withVolume(t, func(w *world, claim *object.Claim, m *machine) {
		w.run(3, 2) // starts a node on every machine
		w.kube.volumes.remove(claim.Spec.VolumeName)
		for _, other := range w.machines {
			if other != m {
				claim.Spec.VolumeName, claim.Annotations.SelectedNode = "", other.name
			}
		}
		w.forgetVolumes()
		w.await("the claim to be bound", 15*time.Minute, func() bool { return claim.Spec.VolumeName != "" })
		w.expectData(claim, m)
	})
}

func TestNewClaimKeepsAVolumeDespiteARestoredRelease(t *testing.T) {
	for _, undeleted := range []bool{false, true} {
		withVolume(t, func(w *world, old *object.Claim, m *machine) {
			stale := *w.kube.volumes.items[old.Spec.VolumeName]
			w.kube.volumes.remove(stale.Name)
			if w.kube.claims.remove(old.UID); undeleted {
				w.forgetVolumes()
			}
			w.advance(time.Minute)
			claim := w.kube.createClaim(100, "ReadWriteOnce")
			claim.Spec.VolumeName = stale.Name
			w.kube.claims.put(claim.UID, claim)
			w.expectData(claim, m)

			w.kube = newKube(w)
			w.kube.volumes.put(stale.Name, &stale)
			w.elect()
			w.advance(time.Minute)
			expect(w, "size", m.total.PersistentVolumes().Scalar("disk"), 100_000)
		})
	}
}

func TestClaimOfAnotherNamespaceCannotTakeAVolume(t *testing.T) {
	withVolume(t, func(w *world, claim *object.Claim, _ *machine) {
		other := *claim
		other.Namespace, other.UID = "other", "other"
		w.kube.volumes.remove(claim.Spec.VolumeName)
		w.kube.claims.remove(claim.UID)
		w.kube.claims.put(other.UID, &other)
		w.advance(time.Minute)
		expect(w, "PersistentVolumes", len(w.kube.volumes.items), 0)
	})
}

func TestRestoredClaimOfADeletedVolumeIsReported(t *testing.T) {
	withVolume(t, func(w *world, claim *object.Claim, _ *machine) {
		bound := *w.kube.volumes.items[claim.Spec.VolumeName]
		w.kube.claims.remove(claim.UID)
		w.advance(time.Second)
		w.kube.claims.put(claim.UID, claim)
		w.kube.volumes.put(bound.Name, &bound)
		w.await("the problem", time.Minute, func() bool {
			return strings.Contains(strings.Join(w.framework.Workload().Problems, ""), "muster volume undelete")
		})
		expect(w, "volumes created", w.volumesCreated, 1)
	})
}

func TestNodeNewerThanASnapshotReturnsToItsMachineDespiteAForgedLabel(t *testing.T) {
	for _, confined := range []bool{false, true} {
		for _, offline := range []bool{false, true} {
			scenario(t, func(w *world) {
				if confined {
					w.confine()
				}
				snapshot, d := w.registry.Clone(), w.run(1, 1)
				p, m := d.pods()[0], d.tasks()[0].executor.m
				n := w.kube.nodes.items[p.Spec.NodeName]
				for _, other := range w.machines {
					if other != m {
						n.Labels["muster/agent"] = other.id.GetValue()
					}
				}
				w.registry = snapshot
				starts := 2
				if w.elect(); offline {
					m.partition()
					w.advance(4 * time.Minute)
					for _, started := range w.framework.Workload().Nodes {
						expect(w, "another machine has the Node", started.Name == n.Name, false)
					}
					starts++ // a node to which Kubernetes could evict the pod
					expect(w, "warnings", len(w.framework.Workload().Warnings), 1)
					m.partitioned = false
				}
				w.advance(4 * time.Minute)
				expect(w, "Node", w.kube.nodes.items[n.Name], n)
				expect(w, "agent", n.Labels["muster/agent"], m.id.GetValue())
				expect(w, "the pod runs", d.ready() && !p.Terminating(), true)
				expect(w, "executors", len(m.executors), 1)
				expect(w, "nodes started", w.kube.nodeStarts, starts)
			})
		}
	}
}

func TestEmptyNodeNewerThanASnapshotIsKeptOnlyWithSettings(t *testing.T) {
	for _, tainted := range []bool{false, true} {
		scenario(t, func(w *world) {
			snapshot, d := w.registry.Clone(), w.run(1, 1)
			m := d.tasks()[0].executor.m
			if d.replicas = 0; tainted {
				w.kube.customize(m, "taint")
			}
			w.advance(5 * time.Second)
			w.registry = snapshot
			w.elect()
			w.advance(25 * time.Second)
			expect(w, "the Node exists", w.kube.nodes.items[m.name] != nil, tainted)
			expect(w, "the node runs", m.kubelet() != nil, tainted)
		})
	}
}

func TestPodsLeaveANodeNewerThanASnapshotIfItsMachineIsLost(t *testing.T) {
	scenario(t, func(w *world) {
		snapshot, d := w.registry.Clone(), w.run(1, 1)
		m := d.tasks()[0].executor.m
		w.registry = snapshot
		w.elect()
		m.partition()
		m.crash()
		w.kube.reportNodeStopped(m.name) // as the node lifecycle controller does
		w.await("a replacement", 6*time.Minute, d.ready)
	})
}

func TestConfinedWorkerWithASimilarHostNameCannotAdoptANode(t *testing.T) {
	scenario(t, func(w *world) {
		snapshot, m := w.registry.Clone(), w.run(1, 1).tasks()[0].executor.m
		w.registry = snapshot
		w.elect()
		m.partition()
		other := newMachine(w, m.name+"_")
		w.machines = append(w.machines, other)
		w.confine()
		w.advance(time.Minute)
		expect(w, "registered", other.registered, true)
		expect(w, "executors", len(other.executors), 0)
	})
}

func TestNodeThatAUserHasCreatedIsIgnored(t *testing.T) {
	scenario(t, func(w *world) {
		n := &object.Node{Meta: object.Meta{Name: "virtual", UID: "virtual"}}
		w.kube.putNode(n)
		w.advance(4 * time.Minute)
		expect(w, "Node", w.kube.nodes.items[n.Name], n)
		expect(w, "warnings", len(w.framework.Workload().Warnings), 0)
	})
}

func TestMachineWithANewerAgentIDThanASnapshotKeepsItsNode(t *testing.T) {
	for _, allMachines := range []bool{false, true} {
		for _, offline := range []bool{false, true} {
			withVolume(t, func(w *world, claim *object.Claim, m *machine) {
				w.update(func(c *spec.Cluster) { c.AllMachines = allMachines })
				w.kube.customize(m, "label")
				w.advance(time.Minute)
				snapshot, oldID := w.registry.Clone(), m.id
				w.maintain(m)
				d := w.deploy(1, 1).mount(claim)
				w.await("the pod", 5*time.Minute, d.ready)
				n, p, count := w.kube.nodes.items[m.name], d.pods()[0], len(w.kube.nodes.items)

				w.registry = snapshot
				if w.elect(); offline {
					m.partition()
					w.advance(time.Minute)
					m.partitioned = false
				}
				w.advance(2 * time.Minute)
				expect(w, "the volume is mounted", m.mountsVolume(claim.Spec.VolumeName), true)
				w.declareGone(oldID)
				expect(w, "Node", w.kube.nodes.items[m.name], n)
				expect(w, "additional Nodes", len(w.kube.nodes.items) > count, false)
				expect(w, "the pod runs", d.ready() && d.pods()[0] == p, true)
			})
		}
	}
}

func (w *world) declareGone(id *mesos.AgentID) {
	w.operate(&master.Call{Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{AgentId: id}})
	w.advance(30 * time.Second)
}

func TestNodeNewerThanASnapshotIsDeletedWithItsMachine(t *testing.T) {
	for _, confined := range []bool{false, true} {
		scenario(t, func(w *world) {
			if confined {
				w.confine()
			}
			snapshot, e := w.registry.Clone(), w.run(1, 1).tasks()[0].executor
			w.registry = snapshot
			w.elect()
			e.m.partition()
			e.m.crash()
			w.advance(time.Minute)
			expect(w, "the Node waits", w.kube.nodes.items[e.config.Name] != nil, true)
			w.declareGone(e.m.id)
			expect(w, "the Node is deleted", w.kube.nodes.items[e.config.Name] == nil, true)
		})
	}
}
