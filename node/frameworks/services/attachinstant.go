package services

import (
	"maps"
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
	if running := s.RunningCopies(r); len(running) == 1 || (running != nil && !single) {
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

// RunningCopies returns the undecided copies that a writer is running on, if a request names one of them. They are of one
// instant, so one choice covers all. Group volumes are first, because an instance can only use volumes next to them.
func (s *Scheduler) RunningCopies(r MoveRequest) []RestorePart {
	if s.recoverer.current == nil {
		return nil
	}
	var agent string
	if _, c := s.standbyByID(r.Copy); c != nil {
		agent = c.Copy.Agent
	} else if f := s.recoverer.current.SightingOf(r.Copy); f != nil {
		agent = f.Agent
	}

	var parts []RestorePart
	for _, id := range s.WriterVolumeIDs(r.Service) {
		sv := s.services[id]
		if sv == nil {
			continue
		}
		running := s.undecidedInUse(sv, agent)
		isSettled := func(i *Instance) bool { return !i.Lost && s.recoverer.recoveryHold(sv, i.Index) == "" }
		switch {
		case len(running) == 0 && !slices.ContainsFunc(sv.placed.onAgent[agent], isSettled):
			return nil
		case sv.volume != nil:
			parts = append(running, parts...)
		default:
			parts = append(parts, running...)
		}
	}
	if !slices.Contains(parts, RestorePart{Service: r.Service, Index: *r.Index, Copy: r.Copy}) {
		return nil
	}
	return parts
}

// undecidedInUse returns the undecided copies of a service or a group volume that tasks on an agent use.
func (s *Scheduler) undecidedInUse(sv *Service, agent string) (parts []RestorePart) {
	for _, id := range slices.Sorted(maps.Keys(sv.copies.undecided)) {
		if c := sv.copies.byID[id].Copy; c.Agent == agent && s.recoverer.isStillInUse(sv, c) {
			parts = append(parts, RestorePart{Service: sv.id, Index: c.Index, Copy: id})
		}
	}
	for _, f := range s.recoverer.current.SightingsOf(sv.id, recovery.Undecided) {
		if f.Agent == agent && f.Resident() && !f.Dormant && f.Index != instance.NoIndex {
			parts = append(parts, RestorePart{Service: sv.id, Index: f.Index, Copy: f.ID()})
		}
	}
	return parts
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
