package storage

import (
	"slices"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// Like the name of a backup, the name of a copy selects an instant for all volumes with a common writer.

// PlanAttachment returns the parts of an Attachment, or nil if it replaces only the named volumes. It also returns the
// writers' volumes that keep their data. With single, those are all others.
func (cat *Catalog) PlanAttachment(
	r MoveRequest, single bool, machines []placement.Machine,
) ([]RestorePart, Omission, error) {
	named, err := cat.findCopy(r.Copy, machines)
	if err != nil {
		return nil, Omission{}, err
	}
	vol := cat.volumes[named.Service]
	if named.Index != instance.NoIndex || cat.App(named.Service) == nil || cat.WriterVolumeIDs(vol.id) == nil {
		return nil, Omission{}, nil
	}
	if vol.isUndecided(r.Copy) && vol.isInstalled(named.record) { // the choice covers the companions; see undecidedBeside
		return nil, Omission{}, nil
	}
	if running := cat.RunningCopies(r); len(running) == 1 || (running != nil && !single) {
		return nil, Omission{}, nil
	}

	r.Parts = []RestorePart{{Service: vol.id, Index: *r.Index, Copy: r.Copy}}
	if !single && named.CopyOf == *r.Index && !vol.isUndecided(r.Copy) {
		copies, _ := cat.CopiesOfInstant(named)
		for _, c := range copies[1:] {
			r.Parts = append(r.Parts, RestorePart{Service: c.Service, Index: c.CopyOf, Copy: c.Instance})
		}
	}

	omitted, err := cat.RestoreOmission(r)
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
func (cat *Catalog) RunningCopies(r MoveRequest) []RestorePart {
	if cat.recovery == nil {
		return nil
	}
	var agent string
	if _, c := cat.standbyByID(r.Copy); c != nil {
		agent = c.Agent
	} else if f := cat.recovery.SightingOf(r.Copy); f != nil {
		agent = f.Agent
	}

	var parts []RestorePart
	for _, id := range cat.WriterVolumeIDs(r.Service) {
		vol := cat.volumes[id]
		if vol == nil || vol.latest() == nil {
			continue
		}
		running := cat.undecidedInUse(vol, agent)
		isSettled := func(live *Copy) bool { return !live.IsLost() && vol.doubtAbout(live.Index) == "" }
		switch {
		case len(running) == 0 && !slices.ContainsFunc(vol.live.OnAgent[agent], isSettled):
			return nil
		case vol.group != nil:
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
func (cat *Catalog) undecidedInUse(vol *Volume, agent string) (parts []RestorePart) {
	for _, c := range vol.disputedCopies() {
		e := vol.evidenceFor(c)
		inUse := e.running && e.index != instance.NoIndex && vol.recovery.SightingOf(c.id).IsOn(agent)
		if vol.isDirectory {
			inUse = !c.hasIndex() && c.Agent == agent && cat.isStillInUse(vol, c)
		}
		if inUse {
			parts = append(parts, RestorePart{Service: vol.id, Index: e.index, Copy: c.id})
		}
	}
	return parts
}

// hasCounterparts reports whether each volume that is protected with an instance has a copy of the same instant as c.
func (vol *Volume) hasCounterparts(live *Copy, c VolumeSet) bool {
	for _, v := range vol.protectedWith(live) {
		matches := func(other VolumeSet) bool { return other.CopyOf == v.index && other.AsOf.Equal(c.AsOf) }
		if !slices.ContainsFunc(v.vol.unusedCopies(), matches) {
			return false
		}
	}
	return true
}
