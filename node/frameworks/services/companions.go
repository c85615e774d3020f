package services

import (
	"cmp"
	"slices"
)

// Volumes that have a user in common must be on one node. They are each other's companions.

// A volumeRef names the persistent volumes of an index, or a live copy of a tracked volume.
type volumeRef struct {
	sv    *Service
	index int
}

func (v volumeRef) instance() *Instance { return v.sv.residentAt(v.index) }

// compareRefs puts persistent volumes first, because their services have the names that users know.
func compareRefs(a, b volumeRef) int {
	return cmp.Or(compareBool(a.sv.volume != nil, b.sv.volume != nil), cmp.Compare(a.sv.id, b.sv.id), a.index-b.index)
}

// withCompanions returns the volumes, followed by all their companions.
func withCompanions(refs ...volumeRef) []volumeRef {
	for n := 0; n < len(refs); n++ {
		for _, v := range refs[n].neighbors() {
			if !slices.Contains(refs, v) {
				refs = append(refs, v)
			}
		}
	}
	return refs
}

// neighbors returns the volumes that have a user in common with v. A group volume counts only if it has one live copy.
// Otherwise its users are not bound to one node.
func (v volumeRef) neighbors() (found []volumeRef) {
	own := v.instance()
	if own == nil || v.sv.App == nil || v.sv.App.IsGlobal() {
		return nil
	}
	addTracked := func(volumes []*Service) {
		for _, other := range volumes {
			if i := other.onlyCopy(); i != nil && (other.bindsUsers() || i.Host == own.Host) {
				found = append(found, volumeRef{other, i.Index})
			}
		}
	}
	if v.sv.volume == nil {
		if v.sv.global == nil { // a global service is not bound to a volume's only copy
			addTracked(v.sv.trackedVolumes())
		}
		return found
	}
	for _, u := range v.sv.usersAt(own) {
		if addTracked(v.sv.trackedAmong(u.group, u.mounts)); u.service == nil || u.service.App == nil {
			continue
		}
		for _, i := range u.service.sortedInstances() {
			if i.Resident() && (v.sv.bindsUsers() || i.Host == own.Host) {
				found = append(found, volumeRef{u.service, i.Index})
			}
		}
	}
	return found
}

func (sv *Service) companions(index int) []volumeRef {
	if sv.volume == nil && len(sv.groupMounts()) == 0 {
		return nil
	}
	return withCompanions(volumeRef{sv, index})[1:]
}

// agentOfCompanions returns the agent that an index's companions are on or are moving to, or "" if all are lost.
func (sv *Service) agentOfCompanions(index int) string {
	for _, v := range sv.companions(index) {
		if m := v.sv.activeMove(v.index); m != nil {
			return m.Agent
		}
		if i := v.instance(); !i.Lost {
			return i.Agent
		}
	}
	return ""
}

// standbyAgentOfCompanions returns an agent with a standby copy of an instance's companions, or "".
func (sv *Service) standbyAgentOfCompanions(i *Instance) string {
	for _, v := range append(sv.writtenWith(i), sv.companions(i.Index)...) {
		for _, c := range v.sv.copies.bySource()[v.instance().ID()] {
			if v != (volumeRef{sv, i.Index}) && (c.Following || !c.Complete()) {
				return c.Copy.Agent
			}
		}
	}
	return ""
}

// defersToCompanion reports whether a companion that has the same trouble comes first in reports. The command that
// recovers it recovers this index too.
func (sv *Service) defersToCompanion(index int, sameTrouble func(*Service, *Instance) bool) bool {
	return slices.ContainsFunc(sv.companions(index), func(v volumeRef) bool {
		return compareRefs(v, volumeRef{sv, index}) < 0 && sameTrouble(v.sv, v.instance())
	})
}
