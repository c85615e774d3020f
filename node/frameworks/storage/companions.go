package storage

import (
	"cmp"
	"fmt"
	"slices"

	"muster/node/frameworks/placement"
)

// Volumes that have a user in common must be on one node. They are each other's companions.

// A volumeRef names the persistent volumes of an index, or a live copy of a tracked volume.
type volumeRef struct {
	vol   *Volume
	index int
}

func (v volumeRef) live() *Copy { return v.vol.liveAt(v.index) }

// compareRefs puts persistent volumes first, because their services have the names that users know.
func compareRefs(a, b volumeRef) int {
	return cmp.Or(compareBool(a.vol.group != nil, b.vol.group != nil), cmp.Compare(a.vol.id, b.vol.id), a.index-b.index)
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
	own := v.live()
	if own == nil || v.vol.latest() == nil || v.vol.latest().IsGlobal() {
		return nil
	}
	addTracked := func(volumes []*Volume) {
		for _, other := range volumes {
			if live := other.onlyCopy(); live != nil && (other.bindsUsers() || live.Host == own.Host) {
				found = append(found, volumeRef{other, live.Index})
			}
		}
	}
	if v.vol.group == nil {
		if a := v.vol.active(); a == nil || !a.IsGlobal() { // a global service is not bound to a volume's only copy
			addTracked(v.vol.trackedVolumes())
		}
		return found
	}
	for _, u := range v.vol.usersAt(own) {
		addTracked(v.vol.trackedAmong(u.group, u.mounts))
		if u.service == nil || u.service.latest() == nil {
			continue
		}
		for _, live := range u.service.liveCopies() {
			if v.vol.bindsUsers() || live.Host == own.Host {
				found = append(found, volumeRef{u.service, live.Index})
			}
		}
	}
	return found
}

func (vol *Volume) companions(index int) []volumeRef {
	if vol.group == nil && len(vol.GroupMounts()) == 0 {
		return nil
	}
	return withCompanions(volumeRef{vol, index})[1:]
}

// SeparationObstacle returns an obstacle if an instance has its persistent volumes on another node than a group volume
// that it mounts, or else nil. Only the choice of a single volume, or a restored snapshot, can separate them.
func (vol *Volume) SeparationObstacle() *placement.Obstacle {
	if len(vol.GroupMounts()) == 0 || vol.IsMoving() {
		return nil
	}
	for _, live := range vol.liveCopies() {
		own := volumeRef{vol, live.Index}
		if live.isSpare() || !own.isSettled() {
			continue
		}
		for _, v := range own.neighbors() {
			if host := v.live().Host; host != live.Host && v.isSettled() {
				return &placement.Obstacle{
					Kind: placement.ObstacleConstraints,
					Cause: fmt.Sprintf("instance %d has its persistent volumes on %s, but the volume %s is on %s",
						live.Index, live.Host, v.name(), host),
					Remedy: fmt.Sprintf("run `muster service move %s --index %d --to %s`", vol.id, live.Index, host),
				}
			}
		}
	}
	return nil
}

// isSettled reports whether the live copy has data, and nothing is about to replace it.
func (v volumeRef) isSettled() bool {
	return v.live().holdsData() && !v.vol.HasMove(v.index) && v.vol.MayMount(v.index).Cause == NoHold
}

// agentOfCompanions returns the agent that an index's companions are on or are moving to, or "" if all are lost.
func (vol *Volume) agentOfCompanions(index int) string {
	for _, v := range vol.companions(index) {
		if m := v.vol.activeMove(v.index); m != nil {
			return m.Agent
		}
		if live := v.live(); !live.IsLost() {
			return live.Agent
		}
	}
	return ""
}

// standbyAgentOfCompanions returns an agent with a standby copy of an instance's companions, or "".
func (vol *Volume) standbyAgentOfCompanions(live *Copy) string {
	for _, v := range append(vol.writtenWith(live), vol.companions(live.Index)...) {
		for _, c := range v.vol.followersOf(v.live().ID()) {
			if v != (volumeRef{vol, live.Index}) && (c.Following || !c.Complete()) {
				return c.Agent
			}
		}
	}
	return ""
}

// defersToCompanion reports whether a companion that has the same trouble comes first in reports. The command that
// recovers it recovers this index too.
func (vol *Volume) defersToCompanion(index int, sameTrouble func(*Volume, *Copy) bool) bool {
	return slices.ContainsFunc(vol.companions(index), func(v volumeRef) bool {
		return compareRefs(v, volumeRef{vol, index}) < 0 && sameTrouble(v.vol, v.live())
	})
}
