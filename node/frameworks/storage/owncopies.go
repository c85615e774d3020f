package storage

import (
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
)

// A group volume has several live copies if it has data per node, or if its users have written to it on several nodes
// before it was tracked. This file keeps each instance of a replicated service on the copy that it has used.

// AgentOfCopy returns the agent that has the data which an instance has found in its group volumes. It returns "" if
// the instance may continue on another node.
func (vol *Volume) AgentOfCopy(i *instance.Instance) string {
	if len(vol.GroupMounts()) == 0 || i.Host == "" || vol.active() == nil || vol.active().IsGlobal() {
		return ""
	}
	for _, m := range vol.owner.OfInstance(i).GroupMounts() {
		if !m.Whole() && m.Writable { // the volumes in that directory are unknown
			if agents := vol.agents.Named(i.Host); len(agents) > 0 {
				return agents[0]
			}
		}
		v := vol.volumeIndex.tracked[GroupVolumeID(path.Dir(vol.id), m.Name)]
		if v == nil || (!m.Writable && (v.group.PerNode || m.PerNode)) {
			continue
		}
		if c := v.copyFrom(i.Host); c != nil {
			return c.Agent
		}
	}
	return ""
}

// copyFrom returns the live copy that is on a host, or has moved away from it. It returns nil if there is none.
func (vol *Volume) copyFrom(host string) *Copy {
	for _, c := range vol.liveCopies() {
		if c.Host == host {
			return c
		}
	}
	for _, m := range slices.Backward(vol.moves) {
		if m.FromHost == host && m.Phase == Switched {
			return vol.liveAt(m.Index)
		}
	}
	return nil
}

// ownCopies returns the agents whose copies of a service's split volumes are known to have its data.
func (vol *Volume) ownCopies() (agents map[string]bool) {
	split := slices.DeleteFunc(vol.trackedVolumes(), func(v *Volume) bool { return !v.isSplit() })
	if len(split) == 0 {
		return nil
	}
	for _, i := range vol.owner.AllInstances() {
		setKey(&agents, vol.AgentOfCopy(i), true)
	}
	for _, v := range split {
		user := volumeUser{GroupMount: definition.GroupMount{Name: v.group.Name}, service: vol}
		if written := vol.agents.Named(user.hosts()...); len(written) == 1 {
			setKey(&agents, written[0], true)
		}
	}
	return agents
}

// HasCopiesOnSeveralNodes reports whether a service would find other data on another node that it may use.
func (vol *Volume) HasCopiesOnSeveralNodes() bool {
	return slices.ContainsFunc(vol.GroupMounts(), func(m definition.GroupMount) bool {
		v := vol.volumeIndex.tracked[GroupVolumeID(path.Dir(vol.id), m.Name)]
		return v == nil || v.live.Len() > 1
	})
}

// isSplit reports whether a tracked volume has several live copies, although no user has asked for that.
func (vol *Volume) isSplit() bool {
	return vol.live.Len() > 1 && !vol.hasDataPerNode()
}

// SplitVolume is a group volume with different data on several nodes, between which a user has to choose.
type SplitVolume struct {
	Volume string // its path
	Hosts  []string
	InUse  []string // the hosts on which its users run
}

// SplitVolumes returns them in no particular order. It omits those whose users each have a constraint for one copy.
func (cat *Catalog) SplitVolumes() (all []SplitVolume) {
	for id, vol := range cat.volumeIndex.tracked {
		if !vol.isSplit() {
			continue
		}
		home := cat.homesOf(id)[vol.group.Name]
		if !slices.ContainsFunc(vol.boundUsers(), func(u volumeUser) bool { return home.CountCopiesFor(u.app) != 1 }) {
			continue
		}

		split := SplitVolume{Volume: GroupVolumePath(id)}
		for _, c := range vol.liveCopies() {
			split.Hosts = append(split.Hosts, c.Host)
			if vol.hasUsersOn(c.Agent) {
				split.InUse = append(split.InUse, c.Host)
			}
		}
		all = append(all, split)
	}
	return all
}

// confirmIdleCopiesBy brings forward the confirmation of a split volume's idle copies. A user is expected to delete some
// of them through their nodes, and must not be told to continue when only one is left.
func (vol *Volume) confirmIdleCopiesBy(deadline time.Time) {
	if !vol.isSplit() {
		return
	}
	for _, live := range vol.liveCopies() {
		a := vol.group.arrangements[live.ID()]
		if a != nil && a.problem == "" && a.due.After(deadline) && !vol.hasUsersOn(live.Agent) {
			a.due = deadline
		}
	}
}

// ConfirmSplitVolumes has the nodes confirm the idle copies of all split volumes immediately.
func (cat *Catalog) ConfirmSplitVolumes(now time.Time) {
	for _, vol := range cat.volumeIndex.tracked {
		if vol.isSplit() {
			vol.confirmIdleCopiesBy(now)
			cat.wakeWorker()
		}
	}
}
