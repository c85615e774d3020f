package services

import (
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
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

	r.Parts = []RestorePart{{Service: sv.id, Index: *r.Index, Copy: r.Copy}}
	if !single && named.CopyOf == *r.Index {
		copies, _ := s.CopiesOfInstant(named)
		for _, c := range copies[1:] {
			r.Parts = append(r.Parts, RestorePart{Service: c.Service, Index: c.CopyOf, Copy: c.Instance})
		}
	}

	omitted, err := s.RestoreOmission(r)
	if single || s.mayAttachAlone(sv, *r.Index, named) {
		omitted.AtRisk = nil
	}
	if len(r.Parts) == 1 {
		return nil, omitted, err
	}
	return r.Parts, omitted, err
}

// mayAttachAlone reports whether a copy needs no counterparts. After the loss of the cluster's state, a user recovers
// one volume after the other. After that of a node, this applies to orphans and undated copies, which cannot be
// matched. A move of a single volume is also undone by itself.
func (s *Scheduler) mayAttachAlone(sv *Service, index int, named VolumeSet) bool {
	undoesSingleMove := slices.ContainsFunc(sv.moves, func(m *protection.Move) bool {
		return m.Together == "" && m.Secondary != nil && m.Secondary.ID() == named.Instance
	})
	unmatchable := named.State == Orphaned || named.AsOf.IsZero()
	unavailable := sv.residentAt(index) == nil || s.VolumeIsDown(sv.id, index)
	return undoesSingleMove || (unmatchable && unavailable) || s.recoverer.current != nil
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
