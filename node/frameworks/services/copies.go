package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/mesos"
)

// States of a VolumeSet.
const (
	InUse    = "in use"   // the volume's instance has a task
	Waiting  = "waiting"  // the volume's instance is waiting to start
	Spare    = "spare"    // the volume's instance was removed by scaling down
	Wiping   = "wiping"   // the volume will be destroyed when its agent next offers it
	Orphaned = "orphaned" // the volume exists on an agent, but no instance owns it
	Incoming = "incoming" // a move or restore is filling the volume
	Lost     = "lost"     // the volume's node is gone; its instance waits for a restore or a wipe
	Retained = "retained" // the instance has moved to other volumes; this one is kept until a user confirms that
	Standby  = "standby"  // the volume is a copy that follows an instance on another node
)

// VolumeSet describes one copy of an instance's persistent volumes, with its reservation.
type VolumeSet struct {
	placement.Reservation
	Service string
	Index   int // instance index; -1 if no instance uses the volumes
	State   string

	CopyOf      int       // the index whose data it has or had; -1 if unknown
	Live        bool      // it is of the live lineage: the data of that index, or an earlier state of it
	AsOf        time.Time // of the data in a standby or retained copy; zero before the first complete pass
	CopyLineage string    // of a standby copy; only the nodes know the others

	record *Instance // nil for an orphan
}

func volumeSetOf(i *Instance) VolumeSet {
	v := VolumeSet{Service: i.Service, Index: i.Index, State: InUse, Reservation: i.Reservation(), record: i}
	v.CopyOf, v.Live = i.Index, !i.Wipe
	switch phase := i.VolumePhase(); {
	case phase == instance.Wiping:
		v.State, v.Index = Wiping, instance.NoIndex
	case phase == instance.Lost:
		v.State = Lost
	case i.Spare:
		v.State = Spare
	case i.Phase() == instance.Dormant:
		v.State = Waiting
	}
	return v
}

func unusedSet(i *Instance, state string, index int) VolumeSet {
	return VolumeSet{
		Reservation: i.Reservation(), Service: i.Service, Index: instance.NoIndex, State: state, CopyOf: index, record: i,
	}
}

// unusedCopies returns a service's standby, retained and incoming volumes.
func (sv *Service) unusedCopies() (out []VolumeSet) {
	for _, id := range slices.Sorted(maps.Keys(sv.copies.byID)) {
		c := sv.copies.byID[id]
		set := unusedSet(c.Copy, Retained, c.Copy.Index)
		set.AsOf, set.CopyLineage = c.Time, c.Lineage
		if sv.sourceOf(c) != nil {
			set.State, set.Live = Standby, true
		}
		out = append(out, set)
	}
	ancestors := map[string]bool{} // of the volumes in use
	for _, m := range slices.Backward(sv.moves) {
		i := sv.residentAt(m.Index)
		live := m.Phase == protection.Switched && m.KeepsLineage() && (ancestors[m.Successor] || i != nil && i.ID() == m.Successor)
		ancestors[m.Source] = ancestors[m.Source] || live
		switch {
		case m.Secondary == nil || m.InPlace():
		case m.Active() && !m.Reverting:
			out = append(out, unusedSet(m.Secondary, Incoming, m.Index))
		default:
			set := unusedSet(m.Secondary, Retained, m.Index)
			set.AsOf, set.Live = m.Stopped, live
			out = append(out, set)
		}
	}
	return out
}

// newestCopy returns the newest copy of an instance's live lineage on another node of the cluster.
func (sv *Service) newestCopy(i *Instance) (newest VolumeSet, found bool) {
	sv.refreshAgents()
	for _, v := range sv.unusedCopies() {
		if v.CopyOf != i.Index || !v.Live || !v.AsOf.After(newest.AsOf) {
			continue
		}
		v.Agent = sv.currentAgent(v.record)
		if _, known := sv.agentTable.byID[v.Agent]; known && v.Agent != i.Agent {
			newest, found = v, true
		}
	}
	return newest, found
}

// Volumes returns every copy of all services' volumes, sorted by service and index. It finds orphaned volumes by
// searching the reservations of the given machines.
func (s *Scheduler) Volumes(machines []placement.Machine) (out []VolumeSet) {
	for _, i := range s.tasks {
		if i.Resident() {
			set := volumeSetOf(i)
			set.Live = set.Live && !s.services[i.Service].displaced(i)
			out = append(out, set)
		}
	}
	for _, r := range s.releases.byID {
		if !r.destroyed {
			out = append(out, volumeSetOf(r.Instance))
		}
	}
	for _, sv := range s.services {
		out = append(out, sv.unusedCopies()...)
	}
	owned := make(map[string]int, len(out)) // maps an instance ID to its index in out
	for at, v := range out {
		owned[v.Instance] = at
	}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			switch at, known := owned[r.Instance]; {
			case !known && s.releases.byID[r.Instance] != nil: // the attempt to destroy the reservation has failed
				out = append(out, volumeSetOf(s.releases.byID[r.Instance].Instance))
			case !known:
				out = append(out, orphanedSet(r))
			case len(r.Volumes) > 0:
				out[at].Volumes = r.Volumes // report the volumes with their current sizes
			}
		}
	}
	slices.SortFunc(out, func(a, b VolumeSet) int {
		return cmp.Or(
			cmp.Compare(a.Service, b.Service), cmp.Compare(uint(a.Index), uint(b.Index)), // NoIndex sorts last
			cmp.Compare(a.Instance, b.Instance),
		)
	})
	return out
}

func orphanedSet(r placement.Reservation) VolumeSet {
	return VolumeSet{
		Reservation: r, Service: placement.ServiceOf(r.Instance), Index: instance.NoIndex, State: Orphaned,
		CopyOf: *cmp.Or(r.UndeletedIndex, new(instance.NoIndex)),
	}
}

// findCopy returns the volumes with an instance ID. An orphan gets a new record, which has no task and belongs to no
// service yet.
func (s *Scheduler) findCopy(id string, machines []placement.Machine) (VolumeSet, error) {
	if i := s.instance(id); i != nil && i.Resident() {
		return volumeSetOf(i), nil
	}
	if s.releases.byID[id] != nil {
		return VolumeSet{}, invalid("/", "the volumes of %s are being wiped", id)
	}
	if sv := s.services[placement.ServiceOf(id)]; sv != nil {
		for _, v := range sv.unusedCopies() {
			if v.Instance == id {
				v.Agent = s.currentAgent(v.record)
				return v, nil
			}
		}
	}
	_, r, found := placement.FindReservation(machines, id)
	if !found {
		return VolumeSet{}, fmt.Errorf("volume '%s' %w", id, ErrUnknown)
	}
	// The real incarnation is unknown, and task IDs must not repeat. See lastIncarnation.
	v, unusedIncarnation := orphanedSet(r), int(max(s.lastSettled.Unix(), 0))
	v.record = &Instance{
		Service: v.Service, Task: placement.TaskID(id, unusedIncarnation), Dormant: true,
		Agent: r.Agent, Host: r.Host, Role: r.Role, Ports: r.Ports, Volumes: r.Volumes,
		State: mesos.TaskState_TASK_KILLED.String(),
	}
	return v, s.setGeneration(v.record, max(r.Generation, s.releases.canceled[id]))
}

// outlivesSource reports whether volumes are the standby copy of data that was wiped or lost.
func (s *Scheduler) outlivesSource(v VolumeSet) bool {
	_, c := s.standbyByID(v.Instance)
	if c == nil || v.State != Retained {
		return false
	}
	_, retaining := s.mover.withSecondary(c.Source)
	return retaining == nil
}
