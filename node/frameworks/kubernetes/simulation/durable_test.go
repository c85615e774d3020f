package simulation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
)

// stopPodsFirst models a shutdown whose final updates reach the scheduler before that of the node task.
func (m *machine) stopPodsFirst(state mesos.TaskState) {
	for _, t := range m.tasks {
		if t.PodUID != "" {
			t.enter(state)
		}
	}
	m.w.advance(step)
	m.kubelet().exit(state)
}

func TestPodWithoutAControllerOutlastsRestartsAndUpgrades(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(1.1)
		d := w.deploy(1, 1)
		d.template.OwnerReferences = nil
		w.await("the pod", 15*time.Second, d.ready)
		uid, m := d.pods()[0].UID, d.tasks()[0].executor.m
		w.advance(time.Minute)
		for range 10 {
			old := m.kubelet()
			switch w.random.IntN(4) {
			case 0:
				m.stopPodsFirst(mesos.TaskState_TASK_FAILED)
			case 1:
				m.stopPodsFirst(mesos.TaskState_TASK_KILLED)
			case 2:
				m.crash()
				w.elect()
			case 3:
				w.update(func(c *spec.Cluster) { c.NodeImage = fmt.Sprint("node:", w.next()) })
			}
			w.await("the restart", 2*time.Minute, func() bool { return m.kubelet() != nil && m.kubelet() != old })
			expect(w, "the pod has its task", m.podTask(uid) != nil, true)
			w.advance(20 * time.Second)
			expect(w, "pod", d.pods()[0].UID, uid)
		}
	})
}

// withEmptyNode runs a scenario that starts with a node whose last pod is being deleted.
func withEmptyNode(t *testing.T, run func(w *world, m *machine)) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		d.replicas = 0
		run(w, d.tasks()[0].executor.m)
	})
}

func (w *world) nodeReady(m *machine) func() bool {
	return func() bool {
		n := w.kube.nodes.items[m.name]
		return m.kubelet() != nil && n != nil && n.Ready() && !strings.Contains(fmt.Sprint(n.Spec.Taints), "draining")
	}
}

func TestSettingsLastUntilTheMachineIsGone(t *testing.T) {
	for kind := range settings {
		withEmptyNode(t, func(w *world, m *machine) {
			if kind == "cordon" {
				w.kube.customize(m, kind)
			}
			w.drain(m)
			w.kube.customize(m, kind) // while muster is draining the node
			w.advance(4 * time.Minute)
			calls := w.framework.calls
			w.advance(time.Minute)
			expect(w, "calls while the machine is drained", w.framework.calls, calls)
			w.reactivate(m)
			w.await("the node", time.Minute, w.nodeReady(m))
			w.advance(2 * time.Minute)
			expect(w, "starts", w.kube.nodeStarts, 2)
			w.drain(m)
			w.advance(time.Minute)
			clear(w.kube.customized)
			w.operate(&master.Call{
				Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{AgentId: m.id},
			})
			w.await("the Node's removal", time.Minute, func() bool { return len(w.kube.nodes.items) == 0 })
		})
	}
}

func TestCordonWithoutADrainIsCleared(t *testing.T) {
	withEmptyNode(t, func(w *world, m *machine) {
		n := w.kube.nodes.items[m.name]
		n.Spec.Unschedulable, n.Annotations.Draining = true, "drain"
		w.kube.putNode(n)
		w.await("the node to accept pods", time.Second, func() bool { return acceptsPods(n) })
	})
}

func TestRestartedNodeGetsItsMachinesNewLabels(t *testing.T) {
	withEmptyNode(t, func(w *world, m *machine) {
		w.kube.customize(m, "label")
		for _, labels := range []map[string]string{{"site": "a"}, {"site": "b"}, nil} {
			w.assign(m.name, "", labels)
			m.crash()
			w.advance(time.Minute)
			expect(w, "site", w.kube.nodes.items[m.name].Labels["attribute.muster/site"], labels["site"])
		}
	})
}

func TestSettingsOutlastANewAgentID(t *testing.T) {
	for _, withVolume := range []bool{false, true} {
		scenario(t, func(w *world) {
			d := w.deploy(1, 1)
			if withVolume {
				d.mount(w.kube.createClaim(100, "ReadWriteOnce"))
			}
			w.await("the pod", 15*time.Second, d.ready)
			m := d.tasks()[0].executor.m
			w.kube.customize(m, "taint")
			w.maintain(m)
			w.await("the node", time.Minute, w.nodeReady(m))
			w.await("the pod", time.Minute, d.ready)
			expect(w, "agent", w.kube.nodes.items[m.name].Labels["muster/agent"], m.id.GetValue())
		})
	}
}

func TestFinishedPodKeepsItsNodeRunning(t *testing.T) {
	withEmptyNode(t, func(w *world, m *machine) {
		finished := *sorted(w.kube.pods.items)[0]
		finished.UID, finished.Status.Phase = "job", "Succeeded"
		w.kube.pods.put(finished.UID, &finished)
		w.advance(2 * time.Minute)
		expect(w, "the node runs", m.kubelet() != nil, true)
		w.kube.pods.remove(finished.UID)
		w.await("the node to stop", time.Minute, w.clean)
	})
}

func TestPodsLeaveANodeThatCannotRestart(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		m := d.tasks()[0].executor.m
		w.assign(m.name, "other", nil)
		m.crash()
		w.await("a replacement", 6*time.Minute, d.ready)
	})
}

func TestEveryMachineGetsANode(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(0.3)
		w.update(func(c *spec.Cluster) { c.AllMachines = true })
		w.advance(time.Minute)
		calls := w.framework.calls
		w.advance(2 * time.Minute)
		expect(w, "nodes", w.kube.nodeStarts, 3)
		expect(w, "calls", w.framework.calls, calls)
		w.machines = append(w.machines, newMachine(w, "m3"))
		w.advance(time.Minute)
		expect(w, "warned", strings.Contains(fmt.Sprint(w.framework.Workload().Warnings), "m3 has no node"), true)
		w.limitCPUs(1)
		w.await("a node on the new machine", 15*time.Second, w.nodeReady(w.machines[3]))
	})
}

func TestStateGoesWithTheClusterAlsoOnOfflineMachines(t *testing.T) {
	scenario(t, func(w *world) {
		w.run(3, 3).replicas = 0
		w.await("the nodes to stop", time.Minute, w.clean)
		w.machines[0].partition()
		w.update(func(c *spec.Cluster) { c.Deleting = true })
		w.await("the deletion", time.Minute, func() bool { return w.framework.deleted })
		expect(w, "state exists", w.hasState(), true)
		w.machines[0].partitioned = false
		w.await("the state's removal", time.Second, func() bool { return !w.hasState() })
	})
}

func (w *world) hasState() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return m.hasState })
}

func TestRestartedPodOutlastsABriefShortage(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		p := d.pods()[0]
		w.limitCPUs(0.5)
		w.machine(p.Spec.NodeName).crash()
		w.advance(time.Minute)
		w.elect()
		w.advance(time.Minute)
		expect(w, "pod deleted", p.Terminating(), false)
		w.limitCPUs(2)
		w.await("the task", 15*time.Second, d.ready)

		w.limitCPUs(0.5)
		w.machine(p.Spec.NodeName).crash()
		w.await("the deletion", 6*time.Minute, p.Terminating)
	})
}

func TestNodeThatRestartedSinceASnapshotKeepsItsPodsAndSettings(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		p, m, snapshot := d.pods()[0], d.tasks()[0].executor.m, w.registry.Clone()
		w.kube.customize(m, "taint")
		m.crash()
		w.advance(time.Minute)
		w.registry = snapshot
		w.elect()
		w.advance(2 * time.Minute)
		expect(w, "the pod runs", d.ready() && !p.Terminating(), true)
	})
}

// maintain takes a machine down for maintenance. It returns with a new agent ID.
func (w *world) maintain(m *machine) {
	machines := []*mesos.MachineID{{Hostname: &m.name}}
	w.operate(&master.Call{
		Type: master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
		UpdateMaintenanceSchedule: &master.Call_UpdateMaintenanceSchedule{Schedule: &maintenance.Schedule{
			Windows: []*maintenance.Window{{MachineIds: machines, Unavailability: &mesos.Unavailability{
				Start: &mesos.TimeInfo{Nanoseconds: new(w.now.Add(time.Hour).UnixNano())},
			}}},
		}},
	})
	m.partition()
	m.crash()
	m.id, m.tasks, m.operations = nil, nil, nil
	w.operate(&master.Call{
		Type:             master.Call_START_MAINTENANCE.Enum(),
		StartMaintenance: &master.Call_StartMaintenance{Machines: machines},
	})
	w.advance(4 * time.Minute)
	w.operate(&master.Call{
		Type:            master.Call_STOP_MAINTENANCE.Enum(),
		StopMaintenance: &master.Call_StopMaintenance{Machines: machines},
	})
	m.partitioned = false
}

func TestConfinedAgentInheritsNoNodeByItsHostName(t *testing.T) {
	for _, wasConfined := range []bool{false, true} {
		scenario(t, func(w *world) {
			if wasConfined {
				w.confine()
			}
			old := w.run(1, 1).tasks()[0].executor
			n := w.kube.nodes.items[old.config.Name]
			settings["taint"].apply(n)
			w.kube.putNode(n)
			w.maintain(old.m)
			w.confine()
			w.advance(time.Minute)
			expect(w, "the Node is ready", n.Ready() && w.kube.nodes.items[n.Name] != nil, false)
			expect(w, "the Node is deleted", w.kube.nodes.items[n.Name] == nil, wasConfined)
		})
	}
}

func TestPendingPodDoesNotTakeTheQuotaOfARestartingNode(t *testing.T) {
	scenario(t, func(w *world) {
		w.limitCPUs(1.5)
		w.update(func(c *spec.Cluster) { c.AllMachines = true })
		d := w.run(1, 1)
		w.deploy(1, 1)
		for range 5 {
			w.advance(3*time.Minute + time.Duration(w.random.IntN(50))*step)
			d.tasks()[0].executor.m.crash()
			w.await("the pod's task", time.Minute, d.ready)
		}
		expect(w, "deleted pods", len(w.kube.warnings), 0)
	})
}

func TestPodWithoutAControllerFailsIfOnlyItsNodeFits(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.deploy(1, 1)
		d.template.OwnerReferences = nil
		w.await("the pod", 15*time.Second, d.ready)
		p := d.pods()[0]
		w.limitCPUs(0.5)
		w.machine(p.Spec.NodeName).crash()
		w.await("the failure", 5*time.Minute, p.Finished)
		w.advance(2 * time.Minute)
		expect(w, "pod deleted", p.Terminating(), false)
	})
}

func TestPodWithoutAControllerWaitsForANodeThatDoesNotFit(t *testing.T) {
	scenario(t, func(w *world) {
		w.update(func(c *spec.Cluster) { c.AllMachines = true })
		replica, d := w.run(1, 1).pods()[0], w.deploy(1, 1)
		d.template.OwnerReferences, d.template.Spec.NodeName = nil, replica.Spec.NodeName
		w.await("the pod", 15*time.Second, d.ready)
		p := d.pods()[0]
		w.limitCPUs(0.2)
		w.machine(p.Spec.NodeName).crash()
		w.advance(6 * time.Minute)
		expect(w, "replica evicted", replica.Terminating(), true)
		expect(w, "pod evicted", p.Terminating(), false)
		w.limitCPUs(10)
		w.await("the pod", time.Minute, d.ready)
		expect(w, "pod", d.pods()[0], p)
	})
}

func TestPodWithoutAControllerRestartsFirst(t *testing.T) {
	scenario(t, func(w *world) {
		m, d := w.run(1, 1).tasks()[0].executor.m, w.deploy(1, 1)
		d.template.OwnerReferences, d.prefix = nil, "sorted-last-"
		w.await("the pod", 15*time.Second, d.ready)
		w.limitCPUs(1.5)
		m.crash()
		w.await("the pod", time.Minute, d.ready)
	})
}

func TestNewLeaderKeepsTheQuotaForRestartingPods(t *testing.T) {
	for _, restore := range []bool{false, true} {
		scenario(t, func(w *world) {
			w.limitCPUs(1.5)
			snapshot := w.registry.Clone()
			w.update(func(c *spec.Cluster) { c.AllMachines = true })
			d := w.run(1, 1)
			w.deploy(1, 1)
			if w.advance(time.Minute); restore {
				w.registry = snapshot
			} else {
				d.tasks()[0].executor.m.crash()
			}
			w.elect()
			w.advance(time.Minute)
			expect(w, "the pod runs", d.ready(), true)
		})
	}
}

func TestNewLeaderPlacesPodsDespiteANodeThatCannotRestart(t *testing.T) {
	scenario(t, func(w *world) {
		m := w.run(1, 1).tasks()[0].executor.m
		w.deactivate(m)
		m.crash()
		w.advance(time.Second)
		d := w.deploy(1, 1)
		w.elect()
		w.await("the pod", 75*time.Second, d.ready)
	})
}
