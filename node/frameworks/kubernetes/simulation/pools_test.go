package simulation

import (
	"maps"
	"strings"
	"testing"
	"time"

	"muster/offers"
	"muster/offers/registry"
)

// assign makes a machine a worker with a pool and trusted labels.
func (w *world) assign(machine, pool string, labels map[string]string) {
	m := &registry.AdmitMember{
		PeerId: &machine, Role: new(registry.RoleWorker), Assignment: &registry.Assignment{Pool: &pool, Labels: labels},
	}
	w.registry.PutMember(m)
	w.input(offers.Committed{Op: &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: m}}})
}

// confine makes all machines workers of a secured cluster.
func (w *world) confine() {
	w.registry.MarkSecured()
	w.input(offers.Committed{Op: registry.SecureOp()})
	for _, m := range w.machines {
		w.assign(m.name, "", nil)
	}
}

func TestNodesStartOnlyInTheClustersPools(t *testing.T) {
	scenario(t, func(w *world) {
		w.assign("m0", "shops", nil)
		w.assign("m1", "lab", nil)
		w.deploy(9, 1)
		w.advance(time.Minute)
		expect(w, "nodes", w.kube.nodeStarts, 1)
		expect(w, "node", sorted(w.kube.nodes.items)[0].Name, "m2")
		w.cluster.Pools = []string{"default", "shops"}
		w.elect()
		w.advance(time.Minute)
		expect(w, "nodes", w.kube.nodeStarts, 2)
		expect(w, "tasks in the pool lab", len(w.machines[1].tasks), 0)
	})
}

func TestConfinedNodeCannotAttractPodsWithItsLabels(t *testing.T) {
	scenario(t, func(w *world) {
		w.confine()
		w.run(1, 1)
		n := sorted(w.kube.nodes.items)[0]
		machine, _, unique := strings.Cut(n.Name, "-")
		expect(w, "the name "+n.Name+" has a suffix", unique, true)
		claim := func(key string) *deployment {
			d := w.deploy(1, 0.1)
			d.template.Spec.NodeSelector = map[string]string{key: "office"}
			maps.Copy(n.Labels, d.template.Spec.NodeSelector)
			w.advance(20 * time.Second)
			return d
		}
		expect(w, "pod for a label from kubectl runs", claim("team").ready(), true)
		expect(w, "pod for another hostname runs", claim("kubernetes.io/hostname").ready(), false)
		expect(w, "pod for another agent runs", claim("muster/agent").ready(), false)
		d := claim("attribute.muster/site")
		expect(w, "pod for a trusted label runs", d.ready(), false)
		w.assign(machine, "", map[string]string{"site": "office"})
		w.await("the pod, once the label is assigned", time.Minute, d.ready)
	})
}

func TestConfinedNodeWithVolumesKeepsItsName(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.deploy(1, 1).mount(w.kube.createClaim(100, "ReadWriteOnce"))
		w.await("the pod", 10*time.Second, d.ready)
		m := d.tasks()[0].executor.m
		w.cluster.MinNodes = len(w.machines)
		w.confine()
		w.elect()
		w.advance(time.Minute)
		m.crash()
		w.await("a replacement", time.Minute, d.ready)
		expect(w, "the name is kept", w.kube.nodes.items[m.name] != nil, true)
	})
}

func TestNodeThatLeftThePoolGetsNoPodsAndCanBeDrained(t *testing.T) {
	scenario(t, func(w *world) {
		d := w.run(1, 1)
		m := d.tasks()[0].executor.m
		w.assign(m.name, "shops", nil)
		expect(w, "a new pod runs there", w.run(1, 1).tasks()[0].executor.m == m, false)
		w.drain(m)
		w.await("the node to leave", time.Minute, func() bool { return m.kubelet() == nil && d.ready() })
	})
}
