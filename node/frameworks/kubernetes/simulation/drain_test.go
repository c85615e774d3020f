package simulation

import (
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos"
)

// A database operator protects its primary with a budget, and moves it only when the node is cordoned.
func TestDrainAndUpgradeCordonTheNode(t *testing.T) {
	for _, upgrade := range []bool{false, true} {
		for _, cordoned := range []string{"never", "before", "while stopped"} {
			scenario(t, func(w *world) {
				w.update(func(c *spec.Cluster) { c.AllMachines = true })
				d := w.run(1, 1)
				d.minAvailable = 1
				m := d.tasks()[0].executor.m
				n := w.kube.nodes.items[m.name]
				if cordoned == "before" {
					w.kube.customize(m, "cordon")
				}
				if upgrade {
					w.update(func(c *spec.Cluster) { c.NodeImage = "node:2" })
				} else {
					w.drain(m)
				}
				w.await("the cordon", time.Minute, func() bool { return n.Spec.Unschedulable && !w.nodeReady(m)() })
				w.elect()
				d.minAvailable = 0
				w.await("the stop", time.Minute, func() bool { return m.kubelet() == nil })
				if w.advance(time.Second); cordoned == "while stopped" {
					w.kube.customize(m, "cordon")
				}
				w.reactivate(m)
				w.await("the restart", time.Minute, w.nodeReady(m))
				expect(w, "cordoned", n.Spec.Unschedulable, cordoned != "never")
			})
		}
	}
}

func TestUpgradeFinishesDespiteAControllerThatNamesTheNode(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		d.template.Spec.NodeName = d.pods()[0].Spec.NodeName
		w.update(func(c *spec.Cluster) { c.NodeImage = "node:2" })
		w.await("the upgrade", 5*time.Minute, func() bool { return w.nodesWithImage("node:2") == 1 && d.ready() })
	})
}

// The scheduler receives no inverse offer for such a drain.
func TestImmediateDrainReplacesPods(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		m, pinned := d.tasks()[0].executor.m, w.deploy(1, 1)
		pinned.template.Spec.NodeName = m.name
		w.await("the pinned pod", 15*time.Second, pinned.ready)
		w.deactivate(m)
		m.killReason = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum()
		m.kubelet().exit(mesos.TaskState_TASK_KILLED)
		w.await("a replacement", 30*time.Second, d.ready)
		w.advance(time.Minute)
		expect(w, "deleted pods", len(w.kube.warnings), 2)
	})
}
