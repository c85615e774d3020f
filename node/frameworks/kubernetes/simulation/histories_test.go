package simulation

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"

	"muster/node/frameworks/storage"
	"muster/offers/mesos"
)

var histories = flag.Uint64("histories", 40, "number of random histories")

// The models check the safety invariants as they run. After the faults stop, every pod must get tasks of its size, and
// deleting the cluster must leave nothing.
func TestRandomHistoriesConverge_Long(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed)
			for _, cpus := range []object.Quantity{0, 0.1, 0.3} {
				w.deploy(1, cpus).template.Spec.Priority = w.random.Int32N(3)
			}
			w.loss = 0.05
			for range 40 {
				w.disturb()
				w.advance(step << w.random.IntN(8))
			}
			w.heal()
			w.await("convergence", 12*time.Minute, w.converged)
			w.kube.down = true
			w.update(func(c *spec.Cluster) { c.Deleting = true })
			w.await("the deletion", 12*time.Minute, func() bool { return w.framework.deleted && w.clean() && !w.hasState() })
		})
	}
}

func pick[T any](w *world, list []T) (element T) {
	if len(list) > 0 {
		element = list[w.random.IntN(len(list))]
	}
	return element
}

func (w *world) disturb() {
	k, m, d := w.kube, pick(w, w.machines), pick(w, w.kube.deployments)
	action := w.random.IntN(22)
	w.logf("action %d on %s or %s", action, m.name, d.prefix)
	switch action {
	case 0, 1, 2:
		pick(w, k.deployments[:3]).replicas = w.random.IntN(6)
	case 3:
		w.deploy(1, 0.1).mount(k.createClaim(50, "ReadWriteOnce"))
	case 4:
		if volumes := d.template.Spec.Volumes; len(volumes) > 0 {
			d.replicas = 0
			k.claims.remove(volumes[0].Claim.Name)
		}
	case 5:
		w.elect()
	case 6:
		m.partition()
	case 7, 8:
		m.partitioned, k.down = false, false
		w.reactivate(m)
	case 9:
		m.crash()
	case 10:
		pick(w, m.tasks).kill()
	case 11:
		w.drain(m)
	case 12:
		w.limitCPUs(float64(1 + w.random.IntN(4)))
	case 13:
		w.update(func(c *spec.Cluster) { c.NodeImage, c.MinNodes = fmt.Sprint("node:", w.next()), w.random.IntN(4) })
	case 14:
		k.down = w.random.IntN(2) == 0
		k.disconnect()
	case 15, 16:
		k.customize(m, pick(w, []string{"label", "taint", "annotation", "cordon"}))
	case 17:
		w.update(func(c *spec.Cluster) { c.AllMachines = !c.AllMachines })
	case 18:
		if p := pick(w, k.deployments[2].pods()); p != nil {
			k.resize(p, pick(w, []object.Quantity{0.2, 0.4, 0.6, 5}))
		}
	case 19, 20, 21:
		if v := pick(w, sorted(k.volumes.items)); v != nil {
			kind := pick(w, []string{storage.Relocation, storage.Relocation, storage.Restore})
			_, err := w.request(v.Name, storage.MoveRequest{Kind: kind, Agent: m.id.GetValue()})
			w.logf("%s of %s: %v", kind, v.Name, err)
		}
	}
}

func (w *world) heal() {
	w.loss, w.kube.down = 0, false
	w.kube.uncordonAll()
	w.limitCPUs(100)
	for _, m := range w.machines {
		m.partitioned = false
	}
	w.await("the drains", 12*time.Minute, func() bool {
		return !slices.ContainsFunc(w.machines, func(m *machine) bool {
			if a := w.registry.Agent(m.id.GetValue()); a.GetDeactivated() {
				if a.GetDrainInfo().GetState() != mesos.DrainState_DRAINING {
					w.reactivate(m)
				}
				return true
			}
			return !m.registered
		})
	})
}

func (w *world) converged() bool {
	k, nodes := w.kube, w.nodesWithImage(w.cluster.NodeImage)
	var tasks, executors, reservations int
	for _, m := range w.machines {
		tasks, executors = tasks+len(m.tasks), executors+len(m.executors)
		reservations += m.total.Reserved().Parts()
	}
	for _, p := range k.pods.items {
		if !k.resized[p.UID] || p.Spec.NodeName == "" {
			continue
		}
		if w.charged(p) < p.AllocatedRequests().CPU.Milli() {
			return false
		}
		all := slices.Clone(w.machine(p.Spec.NodeName).tasks)
		tasks -= len(slices.DeleteFunc(all, func(t *task) bool { return t.PodUID != p.UID })) - 1
	}
	return nodes >= w.cluster.MinNodes && nodes == executors && nodes == len(k.nodes.items) &&
		(!w.cluster.AllMachines || nodes == len(w.machines)) &&
		reservations == len(k.claims.items) && reservations == len(k.volumes.items) &&
		tasks == nodes+len(k.pods.items)+reservations &&
		!slices.ContainsFunc(k.deployments, func(d *deployment) bool { return !d.ready() })
}
