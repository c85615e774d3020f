package services

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/frameworks/services/recovery"
)

// ErrNeedsMove means that only StartMove can attach a copy.
var ErrNeedsMove error = &StateError{"these volumes must be attached with `muster volume recover`"}

// needsMove reports whether a copy has to be checked or transferred before an instance can start on it.
func (s *Scheduler) needsMove(v VolumeSet) bool {
	a := s.App(v.Service)
	if v.State != Orphaned || a == nil {
		return v.State == Standby || v.State == Retained || v.State == Incoming
	}
	if slices.ContainsFunc(s.services[v.Service].trackedVolumes(), func(other *Service) bool {
		i := other.onlyCopy()
		return other.bindsUsers() && i != nil && i.Agent != v.Agent // the instance could not start next to v
	}) {
		return true
	}
	s.refreshAgents()
	m, known := s.agentTable.byID[v.Agent]
	return a.Standby != nil && known && !placement.Matcher(a)(m.Node)
}

// AttachVolumes gives spare or orphaned volumes to the instance of a service that has the given index. The volumes are
// identified by the ID of the instance that used to own them. The instance that currently has the index is stopped, and
// its volumes become spare, unless they are lost.
func (s *Scheduler) AttachVolumes(now time.Time, id string, index int, machines []placement.Machine) error {
	s.settle(now)
	v, err := s.findCopy(id, machines)
	if err != nil {
		return err
	}
	if sv, c := s.standbyByID(id); c != nil && c.Undecided && c.Copy.Index == index {
		_, err := s.chooseUndecidedCopy(now, sv, c)
		s.Tick(now)
		return err
	}
	if s.needsMove(v) {
		return ErrNeedsMove
	}
	i, orphaned := v.record, v.State == Orphaned
	if !orphaned && i.Index == index {
		return nil
	}
	sv := s.services[i.Service]
	if err := checkAttach(sv, i, orphaned, index); err != nil {
		return err
	}
	s.recoverer.prepareAttach(now, sv, i, index)
	if s.recoverer.current != nil && orphaned { // since the state was saved, its copies may have followed other volumes
		s.standbys.retain(sv.copies.bySource()[i.ID()]...)
	}
	s.backups.followAttach(now, sv, i, index)
	// The displaced volumes take over the spare's index. Once they have run there, their generation tells a recovery so,
	// even if the attached ones have not run. Those are promoted last, because they must have the higher generation.
	if holder := sv.residentAt(index); holder != nil && !orphaned {
		sv.promoteVolumes(holder, i.Index)
	}
	sv.promoteVolumes(i, index)
	spare, displacedTo := true, i.Index
	if orphaned {
		displacedTo = sv.highestIndex(max(index, sv.App.Instances-1)) + 1
	}
	for _, other := range sv.instancesAt(index) {
		if spare = spare && other.Spare; other.Lost { // if its volumes return, they are orphans
			sv.deleteInstance(other)
			continue
		}
		// After a restored snapshot, a user has already compared the volumes. Other spares have unrelated data.
		if (orphaned && s.recoverer.current == nil || i.IsDisplaced()) && other.Resident() && !other.Spare {
			other.Displaced = instance.Displacement{Index: index, Time: now}
		}
		other.Index = displacedTo
		sv.retire(now, other)
	}
	i.Index, i.Spare, i.Displaced = index, spare, instance.Displacement{}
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
	if at := slices.IndexFunc(sv.moves, (*protection.Move).Active); at >= 0 {
		return inProgress(sv.moves[at])
	}
	if !orphaned && !i.Spare {
		return invalid("/", "%s is the volume of instance %d: only a spare or orphaned one can be attached", i.ID(), i.Index)
	}
	if limit := sv.highestIndex(sv.App.Instances-1) + 1; index < 0 || index > limit {
		return invalid("/index", "%d is not between 0 and %d", index, limit)
	}
	return checkDeclared(sv, i)
}

func checkDeclared(sv *Service, i *Instance) error {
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

// WipeVolumes destroys any copy, and no other. An instance that uses it is killed and replaced.
func (s *Scheduler) WipeVolumes(now time.Time, id string, machines []placement.Machine) error {
	if s.releases.byID[id] != nil {
		return nil
	}
	if err := s.mover.checkUnread(id); err != nil {
		return err
	}
	if sv, m := s.mover.withSecondary(id); m != nil {
		return s.deleteRetained(now, sv, m, false)
	}
	v, err := s.findCopy(id, machines)
	switch sv, c := s.standbyByID(id); {
	case err != nil:
		return err
	case v.State == Orphaned:
		if !v.record.Resident() { // only resources are reserved, but a stored release needs at least one volume
			v.record.Volumes = []placement.Volume{{}}
		}
		v.record.Index = instance.NoIndex
		s.releases.start(v.record)
	case c != nil && c.Undecided && s.recoverer.isStillInUse(sv, c.Copy):
		return invalid("/", "tasks on %s use the copy %s: first resolve its conflict in `muster cluster recovery`",
			v.Host, CopyID(id))
	case c != nil:
		s.standbys.remove(sv, c)
	default:
		_, _, err = s.Kill(now, []string{v.record.Task}, false, true, false)
		return err
	}
	s.Tick(now)
	return nil
}
