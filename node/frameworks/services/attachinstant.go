package services

import (
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/recovery"
)

// Like the name of a backup, the name of a copy selects an instant for all volumes with a common writer.

// PlanAttachment returns the parts of an Attachment, or nil if it replaces only the named volumes. It also returns the
// writers' volumes that keep their data. With single, those are all others.
func (s *Scheduler) PlanAttachment(
	r MoveRequest, single bool, machines []placement.Machine,
) ([]RestorePart, Omission, error) {
	named, err := s.findCopy(r.Copy, machines)
	if err != nil {
		return nil, Omission{}, err
	}
	sv := s.services[named.Service]
	if named.Index != instance.NoIndex || s.App(named.Service) == nil || s.WriterVolumeIDs(sv.id) == nil {
		return nil, Omission{}, nil
	}
	if sv.copies.undecided[r.Copy] { // the resolution of its conflict covers the companions
		return nil, Omission{}, nil
	}
	if s.runsWithLiveVolumes(sv, named) {
		return nil, Omission{}, nil
	}

	r.Parts = []RestorePart{{Service: sv.id, Index: *r.Index, Copy: r.Copy}}
	if !single && named.CopyOf == *r.Index {
		copies, _ := s.CopiesOfInstant(named)
		for _, c := range copies[1:] {
			r.Parts = append(r.Parts, RestorePart{Service: c.Service, Index: c.CopyOf, Copy: c.Instance})
		}
	}

	omitted, err := s.RestoreOmission(r)
	if single {
		omitted.AtRisk = nil
	}
	if len(r.Parts) == 1 {
		return nil, omitted, err
	}
	return r.Parts, omitted, err
}

// runsWithLiveVolumes reports whether a recovery has found a copy in use next to the live copies of all its service's
// group volumes. Those are then its counterparts, and already in place.
func (s *Scheduler) runsWithLiveVolumes(sv *Service, c VolumeSet) bool {
	f := s.recoverer.current.SightingOf(c.Instance)
	if f == nil || f.Verdict != recovery.Undecided || f.Dormant {
		return false
	}
	for _, v := range sv.trackedVolumes() {
		isSettled := func(i *Instance) bool { return !i.Lost && s.recoverer.doubtAboutCopy(v, i.Index) == "" }
		if !slices.ContainsFunc(v.placed.onAgent[c.Agent], isSettled) {
			return false
		}
	}
	return true
}

// hasCounterparts reports whether each volume that is protected with an instance has a copy of the same instant as c.
func (sv *Service) hasCounterparts(i *Instance, c VolumeSet) bool {
	for _, v := range sv.protectedWith(i) {
		matches := func(other VolumeSet) bool { return other.CopyOf == v.index && other.AsOf.Equal(c.AsOf) }
		if !slices.ContainsFunc(v.sv.unusedCopies(), matches) {
			return false
		}
	}
	return true
}
