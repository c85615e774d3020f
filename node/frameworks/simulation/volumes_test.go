package simulation

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/restore"
	"muster/offers/mesos"
)

// A slot identifies the data of one volume by service, instance index and mount path.
type slot struct{ service, index, path string }

func (s slot) String() string {
	return fmt.Sprintf("%s of instance %s of %s", s.path, s.index, s.service)
}

// A volume is a directory on a node. The first process that uses the directory writes a mark, which identifies whose
// data the directory holds.
type volume struct {
	id       string // "" for a group volume that has not been adopted
	mark     slot   // zero while the directory is empty
	markedBy uint64 // serial number of the attempt that wrote the mark
	writes   int    // number of processes that have started on the volume, or of the oracle's writes

	instance, role string // "" for a copy of a group volume
	lineage        string
	generation     uint64
	content        []uint64   // acknowledged writes, including copied ones
	standby        *copyState // nil before the first complete pass
	integrity      integrity

	followed         bool        // a pass of a standby copy has begun
	passed           time.Time   // the Time of the last complete one
	sourceGeneration uint64      // the highest that such a pass has copied
	origin           *capture    // of the last complete pass of any kind
	writer           *volumeCall // the latest request that has written to the volume
}

// A claim records that a scheduler has launched a task on a volume. The agent may not have created the volume yet.
type claim struct {
	service   string
	instance  string   // instance ID from the reservation's label
	agent     string   // agent of the latest launch
	latest    *attempt // latest launch; nil after a user attached the volume to an index
	directory *volume  // the volume's directory; nil until a process has written to it
	movedAt   uint64   // when a user last attached the volume to an instance index
	copiedOff string   // agent from which a move was copying to the volume

	wiped     bool
	abandoned bool // an operator has declared the volume's node gone
	deleted   bool // the volume's service was deleted, and has not used the volume since
}

func (c *claim) mayBeLost() bool { return c.wiped || c.abandoned || c.deleted }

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
		c.abandoned, c.deleted = c.abandoned || w.goneAgents[a.agent], w.scheduler().Storage().App(a.owner) == nil
	}
}

// checkReservedPorts checks that an instance with volumes keeps its host ports as long as its definition declares the
// same ports.
func (w *world) checkReservedPorts(previous, next *attempt) {
	if previous == nil || previous.process == nil || !previous.process.started {
		return
	}
	versions := w.serviceModels[next.owner].versions
	a, b := versions[previous.version()], versions[next.version()]
	if a != nil && b != nil && len(a.PortDefinitions) > 0 && a.RequirePorts == b.RequirePorts &&
		a.OmitHostVariables == b.OmitHostVariables &&
		reflect.DeepEqual(a.PortDefinitions, b.PortDefinitions) && previous.env["PORTS"] != next.env["PORTS"] {
		w.fail("host-port", "%s had ports %s and now has %s", next.instance(), previous.env["PORTS"], next.env["PORTS"])
	}
}

func (w *world) instanceWiped(id string) {
	if w.oracle != nil {
		w.oracle.deletable[id] = true
		w.allowDeletion(func(v storage.VolumeSet) bool { return v.Instance == id })
	}
	for _, c := range w.claims {
		c.wiped = c.wiped || c.instance == id
	}
}

func (w *world) serviceDeleted(id string) {
	for _, c := range w.claims {
		c.deleted = c.deleted || c.service == id
	}
}

// agentGone records that an operator has marked an agent as gone, which also abandons the volumes on its machine.
func (w *world) agentGone(id string) {
	if w.goneAgents[id] = true; w.oracle != nil {
		w.waiveMachine(id)
	}
	ids := []string{id}
	for _, n := range w.nodes {
		if slices.Contains(n.ids, id) {
			ids = n.ids
		}
	}
	for _, c := range w.claims {
		c.abandoned = c.abandoned || slices.Contains(ids, c.agent)
	}
}

// mountVolumes checks that a starting process finds its own data in its volumes. It writes the process's mark to
// volumes that are still empty.
func (w *world) mountVolumes(p *process) {
	if w.oracle != nil && len(p.mounts) > 0 {
		w.checkStart(p)
		return
	}
	w.checkRunsOnce(p)
	for _, r := range p.mounts {
		v, s := p.node.volumes[volumeID(r)], slot{p.owner, p.index(), r.GetDisk().GetVolume().GetContainerPath()}
		if v == nil {
			w.fail("volume-lost", "%v was destroyed while task %s was starting", s, p.id)
		}
		c := w.claims[v.id]
		if v.writes++; p.serial < c.movedAt {
			continue // the task was launched for the volume's previous index, and is being killed
		}
		if v.mark == (slot{}) {
			v.mark, v.markedBy, c.directory = s, p.serial, v
		}
		if v.mark != s {
			w.fail("volume-swapped", "%v has the data of %v", s, v.mark)
		}
		switch have := w.data[s]; {
		case have == v:
		case have == nil || w.claims[have.id].mayBeLost():
			w.data[s] = v
		case c.mayBeLost() && p.serial < have.markedBy: // a delayed launch from before the volume was released
		default:
			w.fail("volume-lost", "%v starts on volume %s on %s, but its data is in %s", s, v.id, p.node.name, have.id)
		}
	}
}

func (w *world) checkDestroy(v *volume) {
	if w.oracle != nil {
		w.checkErasure(v, "destroyed")
	} else if v.mark != (slot{}) && !w.claims[v.id].mayBeLost() {
		w.fail("volume-lost", "volume %s with the data of %v is destroyed", v.id, v.mark)
	}
}

// strandedInstances returns the instances that can be recovered only by wiping them. The volumes of such an instance do
// not exist, and its agent left the registry before an operator could mark the agent as gone.
//
// This happens if the machine was replaced, or if it got a new agent ID before it received the launch. A scheduler
// cannot distinguish these cases from an unreachable machine that still has the data.
func (w *world) strandedInstances() (out []string) {
	for id, c := range w.claims {
		neverCreated := slices.ContainsFunc(w.nodes, func(n *node) bool {
			return n.id != c.agent && slices.Contains(n.ids, c.agent) && n.volumes[id] == nil
		})
		if (w.deadAgents[c.agent] || neverCreated) && !w.goneAgents[c.agent] {
			out = append(out, c.instance)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// machines returns the agents as the API reads them from the leader's view.
func (w *world) machines() (out []placement.Machine) {
	for _, n := range w.nodes {
		if a := w.master.Agents[n.id]; a != nil {
			out = append(out, placement.MachineOf(a.Info, a.Total.Proto()...).WithHistories(w.reported[a.Peer]))
		}
	}
	return out
}

// attachVolumes attaches the Nth spare or orphaned volume set of a service to an instance index.
func (w *world) attachVolumes(st step) {
	w.withWriters(func(b *batch) error {
		s, service := w.scheduler(), st.args[0]
		before := s.Storage().Volumes(w.machines())
		free := slices.DeleteFunc(slices.Clone(before), func(v storage.VolumeSet) bool {
			return v.Service != service || v.State != storage.Spare && v.State != storage.Orphaned
		})
		if len(free) == 0 {
			return definition.ErrUnknown
		}
		chosen, index := free[st.number(1)%len(free)], st.number(2)
		request := restore.AttachRequest{Index: index}
		if w.oracle != nil {
			return w.attachCopy(b.now, chosen, request)
		}
		if _, err := w.attachInPlace(b.now, chosen, request); err != nil {
			return err
		}
		for _, a := range w.byOwner[service] {
			a.killAllowed = a.killAllowed || a.index() == st.args[2]
		}
		moved := slices.DeleteFunc(s.Storage().Volumes(nil), func(v storage.VolumeSet) bool {
			return v.Instance != chosen.Instance && !slices.ContainsFunc(before, func(old storage.VolumeSet) bool {
				return old.Instance == v.Instance && old.Service == service && old.Index == index
			})
		})
		if chosen.State == storage.Orphaned {
			w.serviceModels[service].sparse = true
		}
		b.stored = append(b.stored, func() { w.moveData(moved) })
		return nil
	})
}

// moveData updates the model after a user has attached volumes to other instance indexes.
func (w *world) moveData(sets []storage.VolumeSet) {
	var moved []*volume
	for _, set := range sets {
		for _, named := range set.Volumes {
			c := w.claims[named.ID]
			if c == nil {
				continue
			}
			c.agent, c.movedAt, c.latest = set.Agent, w.nextSerial(), nil
			if v := c.directory; v != nil {
				if w.data[v.mark] == v {
					delete(w.data, v.mark)
				}
				v.mark.index = strconv.Itoa(set.Index)
				moved = append(moved, v)
			}
		}
	}
	for _, v := range moved {
		w.data[v.mark] = v
	}
}

// wipeUnrestored wipes the instances that wait for a restore, as an operator without a backup would.
func (w *world) wipeUnrestored() {
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if v.State == storage.Lost {
			w.request(func(_ *services.Scheduler, now time.Time) error { return w.kill(now, v.Instance, false, true) })
		}
	}
}

// wipeOrphans wipes the orphaned volumes of machines that were declared gone and came back, as an operator would. It
// checks that no other volumes are orphaned.
func (w *world) wipeOrphans() {
	for _, v := range w.scheduler().Storage().Volumes(w.machines()) {
		for _, c := range w.claims {
			outlivesSource := c.latest == nil && w.goneAgents[c.copiedOff] // the move's error names it
			if v.State == storage.Orphaned && c.instance == v.Instance && (c.abandoned || outlivesSource) {
				if outlivesSource {
					w.instanceWiped(v.Instance)
				}
				w.request(func(s *services.Scheduler, now time.Time) error {
					return s.Storage().WipeVolumes(now, v.Instance, w.machines())
				})
				break
			}
		}
	}
}

// leakedReservation returns a description of a reservation that was left behind on a node, or "" if there is none.
func (w *world) leakedReservation() string {
	for _, n := range w.nodes {
		for _, r := range n.total.Reserved().Proto() {
			if instance := reservedFor(r); instance != "" {
				return fmt.Sprintf("%s still has %s reserved for %s", n.name, r.GetName(), instance)
			}
		}
	}
	return ""
}
