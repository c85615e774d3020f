package storage

import (
	"cmp"
	"path"
	"slices"
)

// This file finds the volumes that a request for a move, a restore or a recovery applies to.

// checkGroupVolumesMove returns an error if a request would move group volumes that cannot move.
func (cat *Catalog) checkGroupVolumesMove(r MoveRequest) error {
	if r.Kind != Relocation {
		return nil
	}
	vol := cat.volumes[r.Service]
	if vol == nil && cat.volumeIndex.users[r.Service] != nil {
		return invalid("/service", "%s is a directory of group volumes: name one of them", r.Service)
	}
	if vol == nil || vol.latest() == nil || len(vol.GroupMounts()) == 0 {
		return nil
	}
	if vol.latest().IsGlobal() || vol.owner.WasGlobal() {
		return errGlobal(vol, r.Kind)
	}
	for _, v := range vol.trackedVolumes() {
		if vol.latest().IsResident() && v.isSplit() { // the instance would leave its copy behind
			return invalid("/service", "%s has data on several nodes: first delete all copies but one with "+
				"`muster volume rm %s --node NODE`", v.id, GroupVolumePath(v.id))
		}
	}
	return nil
}

// requestedVolumes returns the volumes that a request names. A service stands for the persistent volumes of one
// instance and for the tracked volumes on its node. It returns nil if there are no tracked ones, nor any companions.
func (cat *Catalog) requestedVolumes(r MoveRequest) ([]volumeRef, error) {
	if len(r.Parts) > 0 {
		return cat.volumesOfParts(r.Parts)
	}
	vol := cat.volumes[r.Service]
	if vol == nil || vol.latest() == nil || (vol.group == nil && len(vol.trackedVolumes()) == 0) {
		return nil, nil
	}
	var refs []volumeRef
	var host string
	if vol.latest().IsResident() {
		index, err := cat.IndexOf(vol.id, r.Index)
		if refs = append(refs, volumeRef{vol, index}); err != nil || !r.coversService() || refs[0].live() == nil {
			return refs, err
		}
		host = refs[0].live().Host
	} else if r.Index != nil {
		indexed := vol.indexOwner()
		hosts := indexed.hostsByIndex()
		if _, exists := hosts[*r.Index]; !exists {
			return nil, invalid("/index", "%s has no instance %d", indexed.id, *r.Index)
		}
		host = hosts[*r.Index]
	}
	for _, m := range vol.GroupMounts() {
		v := cat.volumeIndex.tracked[GroupVolumeID(path.Dir(vol.id), m.Name)]
		if v == nil || (r.Kind == Restore && !m.Writable) ||
			(r.Kind == Relocation && vol.latest().IsResident() && v.onlyCopy() == nil) {
			continue
		}
		all := v.liveCopies()
		if len(all) > 1 && host == "" {
			return nil, invalid("/index", "%s has data on several nodes: choose one with --node or --index", vol.id)
		}
		for _, live := range all {
			if live.Host == host || (len(all) == 1 && (host == "" || v.bindsUsers())) {
				refs = append(refs, volumeRef{v, live.Index})
			}
		}
	}
	switch {
	case len(refs) == 0:
		return nil, invalid("/service", "%s has no volume with data for a %s: see `muster volume show %[1]s`", vol.id,
			r.Kind)
	case len(refs) > 1 && !r.coversService():
		return nil, invalid("/service", "%s has several group volumes: name one, such as %s", vol.id, refs[0].vol.id)
	}
	return refs, nil
}

// indexOwner returns the service or tracked volume to whose instances the index in a request refers. The instance of a
// global service no longer exists once its node is lost, unless it has persistent volumes.
func (vol *Volume) indexOwner() *Volume {
	tracked := vol.trackedVolumes()
	if vol.latest().IsResident() || len(tracked) == 0 || !vol.owner.WasGlobal() {
		return vol
	}
	return slices.MinFunc(tracked, func(a, b *Volume) int { return cmp.Compare(a.id, b.id) })
}

func (cat *Catalog) volumesOfParts(parts []RestorePart) (refs []volumeRef, _ error) {
	for _, p := range parts {
		if _, err := cat.IndexOf(p.Service, &p.Index); err != nil {
			return nil, err
		}
		refs = append(refs, volumeRef{cat.volumes[p.Service], p.Index})
	}
	return refs, nil
}

// coversService reports whether a request applies to all volumes of a service. One backup or copy has only one.
func (r MoveRequest) coversService() bool {
	return r.Kind == Relocation || r.Kind == Recovery || r.wholeService
}

// AffectedVolumes returns the volumes that a recovery may replace or move.
func (cat *Catalog) AffectedVolumes(r MoveRequest) ([]VolumeSet, error) {
	refs, err := cat.requestedVolumes(r)
	if refs == nil && err == nil {
		current, err := cat.CurrentVolumes(r.Service, r.Index)
		return []VolumeSet{current}, err
	}
	var all []VolumeSet
	for _, v := range r.affectedVolumes(refs) {
		if err == nil && v.live() != nil {
			all = append(all, volumeSetOf(v.live()))
		}
	}
	return all, err
}

// hostsByIndex returns the hosts of a service's instances, whether or not they have volumes, or those of a group
// volume's live copies.
func (vol *Volume) hostsByIndex() map[int]string {
	hosts := map[int]string{}
	if vol.owner != nil {
		for _, i := range slices.Backward(vol.owner.AllInstances()) {
			hosts[i.Index] = i.Host
		}
	}
	for index := range vol.live.AtIndex {
		hosts[index] = vol.liveAt(index).Host
	}
	return hosts
}
