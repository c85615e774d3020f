package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/recovery"
	"muster/node/frameworks/services/volumeops"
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
)

// VolumeSet describes the persistent volumes and the reservation of one instance.
type VolumeSet struct {
	placement.Reservation
	Service string
	Index   int // instance index; -1 if no instance uses the volumes
	State   string
}

func volumeSetOf(i *Instance) VolumeSet {
	v := VolumeSet{Service: i.Service, Index: i.Index, State: InUse, Reservation: i.Reservation()}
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

// Volumes returns the persistent volumes of all services, sorted by service and index. It finds orphaned volumes by
// searching the reservations of the given machines.
func (s *Scheduler) Volumes(machines []placement.Machine) (out []VolumeSet) {
	owned := map[string]int{} // maps an instance ID to its index in out
	add := func(i *Instance) {
		owned[i.ID()], out = len(out), append(out, volumeSetOf(i))
	}
	for _, i := range s.tasks {
		if i.Resident() {
			add(i)
		}
	}
	for _, r := range s.releases.byID {
		if !r.destroyed {
			add(r.Instance)
		}
	}
	for _, m := range s.Moves() {
		if m.Standby != nil {
			add(m.Standby)
			set := &out[len(out)-1]
			set.Index, set.State = instance.NoIndex, Retained
			if m.Active() && !m.Reverting {
				set.State = Incoming
			}
		}
	}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			if at, known := owned[r.Instance]; !known && s.releases.byID[r.Instance] != nil {
				add(s.releases.byID[r.Instance].Instance) // the attempt to destroy the reservation has failed
			} else if !known {
				out = append(out, VolumeSet{r, placement.ServiceOf(r.Instance), instance.NoIndex, Orphaned})
			} else if len(r.Volumes) > 0 {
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

// findVolumes returns the instance that owns a volume set. If the volumes are orphaned, it creates an instance for
// them. That instance has no task and belongs to no service yet.
func (s *Scheduler) findVolumes(id string, machines []placement.Machine) (i *Instance, orphaned bool, err error) {
	if i := s.instance(id); i != nil && i.Resident() {
		return i, false, nil
	}
	if s.releases.byID[id] != nil {
		return nil, false, invalid("/", "the volumes of %s are being wiped", id)
	}
	if _, m := s.mover.withStandby(id); m != nil {
		return nil, false, invalid("/", "the volumes of %s belong to a %s: see `muster service move %s`", id, m.Kind, m.Service)
	}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			if r.Instance != id {
				continue
			}
			// The real incarnation is unknown, and task IDs must not repeat. See lastIncarnation.
			unusedIncarnation := int(max(s.lastSettled.Unix(), 0))
			i := &Instance{
				Service: placement.ServiceOf(id), Task: placement.TaskID(id, unusedIncarnation), Dormant: true,
				Agent: r.Agent, Host: r.Host, Role: r.Role, Ports: r.Ports, Volumes: r.Volumes,
				State: mesos.TaskState_TASK_KILLED.String(),
			}
			return i, true, s.setGeneration(i, max(r.Generation, s.releases.canceled[id]))
		}
	}
	return nil, false, fmt.Errorf("volume '%s' %w", id, ErrUnknown)
}

// AttachVolumes gives spare or orphaned volumes to the instance of a service that has the given index. The volumes are
// identified by the ID of the instance that used to own them. The instance that currently has the index is stopped, and
// its volumes become spare.
func (s *Scheduler) AttachVolumes(now time.Time, id string, index int, machines []placement.Machine) error {
	s.settle(now)
	i, orphaned, err := s.findVolumes(id, machines)
	if err != nil {
		return err
	}
	if !orphaned && i.Index == index {
		return nil
	}
	sv := s.services[i.Service]
	if err := checkAttach(sv, i, orphaned, index); err != nil {
		return err
	}
	s.recoverer.prepareAttach(now, sv, i, index)
	s.backups.followAttach(now, sv, i, index)
	sv.promoteVolumes(i, index)
	spare, displacedTo := true, i.Index
	if orphaned {
		displacedTo = sv.highestIndex(max(index, sv.App.Instances-1)) + 1
	}
	for _, other := range sv.instancesAt(index) {
		spare, other.Index = spare && other.Spare, displacedTo
		sv.retire(now, other)
	}
	i.Index, i.Spare = index, spare
	if orphaned {
		sv.index(i)
	}
	s.storeInstance(i)
	s.changed[sv.id] = true
	s.driver.Revive()
	s.Tick(now)
	return nil
}

func checkAttach(sv *Service, i *Instance, orphaned bool, index int) error {
	if sv == nil || sv.App == nil {
		return invalid("/", "the service %s does not exist: create it with instances: 0, and attach the volume then", i.Service)
	}
	if at := slices.IndexFunc(sv.moves, (*volumeops.Move).Active); at >= 0 {
		return inProgress(sv.moves[at])
	}
	if !orphaned && !i.Spare {
		return invalid("/", "%s is the volume of instance %d: only a spare or orphaned one can be attached", i.ID(), i.Index)
	}
	if limit := sv.highestIndex(sv.App.Instances-1) + 1; index < 0 || index > limit {
		return invalid("/index", "%d is not between 0 and %d", index, limit)
	}
	var paths []string
	for _, v := range i.Volumes {
		paths = append(paths, v.Path)
	}
	if !i.Resident() || !recovery.DeclaresVolumes(sv.App, i.Volumes) {
		return invalid("/", "%s has the volumes %q, which are not those that %s declares", i.ID(), paths, sv.id)
	}
	return nil
}

// highestIndex returns the highest index among a service's instances, or atLeast if that is higher.
func (sv *Service) highestIndex(atLeast int) int {
	for _, i := range sv.Instances {
		atLeast = max(atLeast, i.Index)
	}
	return atLeast
}

// WipeVolumes destroys the volumes of an instance, which may be orphaned. An instance that is in use is killed and
// replaced.
func (s *Scheduler) WipeVolumes(now time.Time, id string, machines []placement.Machine) error {
	if s.releases.byID[id] != nil {
		return nil
	}
	if _, m := s.mover.withStandby(id); m != nil {
		return s.ConfirmMove(now, m.ID)
	}
	i, orphaned, err := s.findVolumes(id, machines)
	if err != nil {
		return err
	}
	if !orphaned {
		_, _, err = s.Kill(now, []string{i.Task}, false, true, false)
		return err
	}
	// The instance has reserved resources but no volumes. Add a placeholder, because a stored release needs at least
	// one volume.
	if !i.Resident() {
		i.Volumes = []placement.Volume{{}}
	}
	i.Index = instance.NoIndex
	s.releases.start(i)
	s.Tick(now)
	return nil
}
