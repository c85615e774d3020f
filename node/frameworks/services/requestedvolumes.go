package services

import (
	"cmp"
	"path"
	"slices"

	"muster/node/frameworks/services/protection"
)

// This file finds the volumes that a request for a move, a restore or a recovery applies to.

// checkGroupVolumesMove returns an error if a request would move group volumes that cannot move.
func (s *Scheduler) checkGroupVolumesMove(r MoveRequest) error {
	if r.Kind != protection.Relocation {
		return nil
	}
	sv := s.services[r.Service]
	if sv == nil && s.volumeIndex.users[r.Service] != nil {
		return invalid("/service", "%s is a directory of group volumes: name one of them", r.Service)
	}
	if sv == nil || sv.App == nil || len(sv.groupMounts()) == 0 {
		return nil
	}
	if sv.App.IsGlobal() {
		return errGlobal(sv, r.Kind)
	}
	for _, v := range sv.trackedVolumes() {
		if sv.App.IsResident() && v.isSplit() { // the instance would leave its copy behind
			return invalid("/service", "%s has data on several nodes: first delete all copies but one with "+
				"`muster volume rm %s --node NODE`", v.id, GroupVolumePath(v.id))
		}
	}
	return nil
}

// requestedVolumes returns the volumes that a request names. A service stands for the persistent volumes of one
// instance and for the tracked volumes on its node. It returns nil if there are no tracked ones, nor any companions.
func (s *Scheduler) requestedVolumes(r MoveRequest) ([]volumeRef, error) {
	if len(r.Parts) > 0 {
		return s.volumesOfParts(r.Parts)
	}
	sv := s.services[r.Service]
	if sv == nil || sv.App == nil || sv.volume == nil && len(sv.trackedVolumes()) == 0 {
		return nil, nil
	}
	var refs []volumeRef
	var host string
	if sv.App.IsResident() {
		index, err := s.IndexOf(sv.id, r.Index)
		if refs = append(refs, volumeRef{sv, index}); err != nil || !r.coversService() || refs[0].instance() == nil {
			return refs, err
		}
		host = refs[0].instance().Host
	} else if r.Index != nil {
		indexed := sv.indexOwner()
		if len(indexed.placed.atIndex[*r.Index]) == 0 {
			return nil, invalid("/index", "%s has no instance %d", indexed.id, *r.Index)
		}
		host = indexed.placed.atIndex[*r.Index][0].Host
	}
	for _, m := range sv.groupMounts() {
		v := s.volumeIndex.tracked[GroupVolumeID(path.Dir(sv.id), m.Name)]
		if v == nil || r.Kind == protection.Restore && !m.Writable ||
			r.Kind == protection.Relocation && sv.App.IsResident() && v.onlyCopy() == nil {
			continue
		}
		all := v.sortedInstances()
		if len(all) > 1 && host == "" {
			return nil, invalid("/index", "%s has data on several nodes: choose one with --node or --index", sv.id)
		}
		for _, i := range all {
			if i.Host == host || len(all) == 1 && (host == "" || v.bindsUsers()) {
				refs = append(refs, volumeRef{v, i.Index})
			}
		}
	}
	switch {
	case len(refs) == 0:
		return nil, invalid("/service", "%s has no volume with data for a %s: see `muster volume show %[1]s`", sv.id,
			r.Kind)
	case len(refs) > 1 && !r.coversService():
		return nil, invalid("/service", "%s has several group volumes: name one, such as %s", sv.id, refs[0].sv.id)
	}
	return refs, nil
}

// indexOwner returns the service or tracked volume to whose instances the index in a request refers. The instance of a
// global service no longer exists once its node is lost, unless it has persistent volumes.
func (sv *Service) indexOwner() *Service {
	tracked := sv.trackedVolumes()
	if sv.App.IsResident() || len(tracked) == 0 || !sv.definitionBeforeStop().IsGlobal() {
		return sv
	}
	return slices.MinFunc(tracked, func(a, b *Service) int { return cmp.Compare(a.id, b.id) })
}

func (s *Scheduler) volumesOfParts(parts []RestorePart) (refs []volumeRef, _ error) {
	for _, p := range parts {
		if _, err := s.IndexOf(p.Service, &p.Index); err != nil {
			return nil, err
		}
		refs = append(refs, volumeRef{s.services[p.Service], p.Index})
	}
	return refs, nil
}

// coversService reports whether a request applies to all volumes of a service. One backup or copy has only one.
func (r MoveRequest) coversService() bool {
	return r.Kind == protection.Relocation || r.Kind == protection.Recovery || r.wholeService
}

// AffectedVolumes returns the volumes that a recovery may replace or move.
func (s *Scheduler) AffectedVolumes(r MoveRequest) ([]VolumeSet, error) {
	refs, err := s.requestedVolumes(r)
	if refs == nil && err == nil {
		current, err := s.CurrentVolumes(r.Service, r.Index)
		return []VolumeSet{current}, err
	}
	var all []VolumeSet
	for _, v := range withCompanions(refs...) {
		if err == nil && v.instance() != nil {
			all = append(all, volumeSetOf(v.instance()))
		}
	}
	return all, err
}
