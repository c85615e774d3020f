package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"muster/offers/mesos"
)

// A slot is a place where a service expects its data.
type slot struct{ service, index, path string }

func (s slot) String() string {
	return fmt.Sprintf("%s of instance %s of %s", s.path, s.index, s.service)
}

// A volume is a directory on a node. The first process that runs in it writes a mark.
type volume struct {
	id       string
	mark     slot   // zero while the directory is empty
	markedBy uint64 // serial of the attempt that wrote the mark
}

// A claim is a volume that a scheduler has launched a task on, whether or not the agent has created it.
type claim struct {
	service  string
	instance string // as the reservation's label names it
	agent    string // of the latest launch
	latest   *attempt
	released bool // a user has wiped it or declared its node gone
	deleted  bool // its service was deleted, and has not used it since
}

func (c *claim) mayBeLost() bool { return c.released || c.deleted }

func persistent(list []*mesos.Resource) (out []*mesos.Resource) {
	for _, r := range list {
		if r.GetDisk().GetPersistence() != nil {
			out = append(out, r)
		}
	}
	return out
}

func volumeID(r *mesos.Resource) string { return r.GetDisk().GetPersistence().GetId() }

func volumeIDs(list []*mesos.Resource) (out []string) {
	for _, r := range list {
		out = append(out, volumeID(r))
	}
	return out
}

// reservedFor returns the instance that a resource is reserved for.
func reservedFor(r *mesos.Resource) string {
	for _, info := range r.GetReservations() {
		for _, l := range info.GetLabels().GetLabels() {
			if l.GetKey() == "marathon_task_id" {
				return l.GetValue()
			}
		}
	}
	return ""
}

func (w *world) recordClaims(a *attempt) {
	for _, r := range a.mounts {
		c := w.claims[volumeID(r)]
		if c == nil {
			c = &claim{service: a.owner, instance: reservedFor(r)}
			w.claims[volumeID(r)] = c
		}
		w.checkReservedPorts(c.latest, a)
		c.agent, c.latest = a.agent, a
		c.released, c.deleted = c.released || w.goneAgents[a.agent], w.scheduler().App(a.owner) == nil
	}
}

// checkReservedPorts requires that an instance with volumes keeps its host ports while it declares the same ports.
func (w *world) checkReservedPorts(previous, next *attempt) {
	if previous == nil || previous.process == nil || !previous.process.started {
		return
	}
	versions := w.serviceModels[next.owner].versions
	a, b := versions[previous.version()], versions[next.version()]
	if a != nil && b != nil && len(a.PortDefinitions) > 0 && a.RequirePorts == b.RequirePorts &&
		reflect.DeepEqual(a.PortDefinitions, b.PortDefinitions) && previous.env["PORTS"] != next.env["PORTS"] {
		w.fail("host-port", "%s had ports %s and now has %s", next.instance(), previous.env["PORTS"], next.env["PORTS"])
	}
}

func (w *world) release(match func(*claim) bool) {
	for _, c := range w.claims {
		c.released = c.released || match(c)
	}
}

func (w *world) serviceDeleted(id string) {
	for _, c := range w.claims {
		c.deleted = c.deleted || c.service == id
	}
}

// releaseAgent notes that an operator has declared an agent gone, and with it the volumes of its machine.
func (w *world) releaseAgent(id string) {
	w.goneAgents[id] = true
	for _, n := range w.nodes {
		if slices.Contains(n.ids, id) {
			w.release(func(c *claim) bool { return slices.Contains(n.ids, c.agent) })
		}
	}
	w.release(func(c *claim) bool { return c.agent == id })
}

// mountVolumes checks that a starting process finds its own data, and marks the volumes that are still empty.
func (w *world) mountVolumes(p *process) {
	for _, r := range p.mounts {
		v, s := p.node.volumes[volumeID(r)], slot{p.owner, p.index(), r.GetDisk().GetVolume().GetContainerPath()}
		if v == nil {
			w.fail("volume-lost", "%v was destroyed while task %s was starting", s, p.id)
		}
		if v.mark == (slot{}) {
			v.mark, v.markedBy = s, p.serial
		}
		if v.mark != s {
			w.fail("volume-swapped", "%v has the data of %v", s, v.mark)
		}
		switch have := w.data[s]; {
		case have == v:
		case have == nil || w.claims[have.id].mayBeLost():
			w.data[s] = v
		case w.claims[v.id].mayBeLost() && p.serial < have.markedBy: // a launch from before the release arrived late
		default:
			w.fail("volume-lost", "%v starts on volume %s on %s, but its data is in %s", s, v.id, p.node.name, have.id)
		}
	}
}

func (w *world) checkDestroy(v *volume) {
	if v.mark != (slot{}) && !w.claims[v.id].mayBeLost() {
		w.fail("volume-lost", "volume %s with the data of %v is destroyed", v.id, v.mark)
	}
}

// strandedInstances returns the instances whose machine was replaced and whose agent left the registry before an
// operator could declare it gone. Only a wipe can free them.
func (w *world) strandedInstances() (out []string) {
	for _, c := range w.claims {
		if w.deadAgents[c.agent] && !w.goneAgents[c.agent] {
			out = append(out, c.instance)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// leakedReservation describes a reservation that remains after all services were deleted, or returns "". The volumes
// of a machine that was declared gone and came back are exempt: they stay until an operator decides about them.
func (w *world) leakedReservation() string {
	claims := slices.Collect(maps.Values(w.claims))
	for _, n := range w.nodes {
		wasGone := slices.ContainsFunc(n.ids, func(id string) bool { return w.goneAgents[id] })
		for _, r := range n.total.Reserved().Proto() {
			instance := reservedFor(r)
			orphan := wasGone && slices.ContainsFunc(claims, func(c *claim) bool {
				return c.instance == instance && (c.agent != n.id || w.goneAgents[n.id])
			})
			if instance != "" && !orphan {
				return fmt.Sprintf("%s still has %s reserved for %s", n.name, cmp.Or(volumeID(r), r.GetName()), instance)
			}
		}
	}
	return ""
}
