package services

import (
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A group volume has several live copies if it has data per node, or if its users have written to it on several nodes
// before it was tracked. This file keeps each instance of a replicated service on the copy that it has used.

// agentOfCopy returns the agent that has the data which an instance has found in its group volumes. It returns "" if
// the instance may continue on another node.
func (sv *Service) agentOfCopy(i *Instance) string {
	if len(sv.groupMounts()) == 0 || i.Host == "" || sv.Active == nil || sv.Active.IsGlobal() {
		return ""
	}
	for _, m := range sv.definitionOf(i).GroupMounts() {
		if !m.Whole() && m.Writable { // the volumes in that directory are unknown
			if agents := sv.agentsNamed(i.Host); len(agents) > 0 {
				return agents[0]
			}
		}
		v := sv.volumeIndex.tracked[GroupVolumeID(path.Dir(sv.id), m.Name)]
		if v == nil || (!m.Writable && (v.volume.PerNode || m.PerNode)) {
			continue
		}
		if c := v.copyFrom(i.Host); c != nil {
			return c.Agent
		}
	}
	return ""
}

// copyFrom returns the live copy that is on a host, or has moved away from it. It returns nil if there is none.
func (sv *Service) copyFrom(host string) *Instance {
	for _, c := range sv.sortedInstances() {
		if c.Host == host {
			return c
		}
	}
	for _, m := range slices.Backward(sv.moves) {
		if m.FromHost == host && m.Phase == protection.Switched {
			return sv.residentAt(m.Index)
		}
	}
	return nil
}

// ownCopies returns the agents whose copies of a service's split volumes are known to have its data.
func (sv *Service) ownCopies() (agents map[string]bool) {
	split := slices.DeleteFunc(sv.trackedVolumes(), func(v *Service) bool { return !v.isSplit() })
	if len(split) == 0 {
		return nil
	}
	for _, i := range sv.Instances {
		setKey(&agents, sv.agentOfCopy(i), true)
	}
	for _, v := range split {
		user := volumeUser{GroupMount: definition.GroupMount{Name: v.volume.Name}, service: sv}
		if written := sv.agentsNamed(user.hosts()...); len(written) == 1 {
			setKey(&agents, written[0], true)
		}
	}
	return agents
}

// placeOnOwnCopies starts tasks on the copies of their predecessors. It returns the slots that have no such copy.
func (p placer) placeOnOwnCopies(r *placement.Request, slots []*slot) (rest []*slot, err error) {
	matches := placement.Matcher(r.App)
	for _, sl := range slots {
		var last *Instance
		var agent string
		if len(sl.all) > 0 {
			last = slices.MaxFunc(sl.all, func(a, b *Instance) int { return a.Staged.Compare(b.Staged) })
			agent = p.agentOfCopy(last)
		}

		m, known := p.agentTable.byID[agent]
		if agent == "" || (known && !matches(m.Node)) { // a constraint selects another copy
			rest = append(rest, sl)
		} else if o := p.offerOn(agent, r); o != nil {
			if err := p.launchOn(r, o, sl); err != nil {
				return nil, err
			}
		} else if _, explained := p.refusals[agent]; !explained {
			p.refuse(p.now, agent, last.Host, "an instance has its data in a group volume there, and waits for that node")
		}
	}
	return rest, nil
}

// hasCopiesOnSeveralNodes reports whether a service would find other data on another node that it may use.
func (sv *Service) hasCopiesOnSeveralNodes() bool {
	return slices.ContainsFunc(sv.groupMounts(), func(m definition.GroupMount) bool {
		v := sv.volumeIndex.tracked[GroupVolumeID(path.Dir(sv.id), m.Name)]
		return v == nil || len(v.Instances) > 1
	})
}

// isSplit reports whether a tracked volume has several live copies, although no user has asked for that.
func (sv *Service) isSplit() bool {
	return len(sv.Instances) > 1 && !sv.hasDataPerNode()
}

// SplitVolume is a group volume with different data on several nodes, between which a user has to choose.
type SplitVolume struct {
	Volume string // its path
	Hosts  []string
	InUse  []string // the hosts on which its users run
}

// SplitVolumes returns them in no particular order. It omits those whose users each have a constraint for one copy.
func (s *Scheduler) SplitVolumes() (all []SplitVolume) {
	for id, sv := range s.volumeIndex.tracked {
		if !sv.isSplit() {
			continue
		}
		home := s.homesOf(id)[sv.volume.Name]
		if !slices.ContainsFunc(sv.boundUsers(), func(u volumeUser) bool { return home.CountCopiesFor(u.app) != 1 }) {
			continue
		}

		split := SplitVolume{Volume: GroupVolumePath(id)}
		for _, c := range sv.sortedInstances() {
			split.Hosts = append(split.Hosts, c.Host)
			if sv.hasUsersOn(c.Agent) {
				split.InUse = append(split.InUse, c.Host)
			}
		}
		all = append(all, split)
	}
	return all
}

// confirmIdleCopiesBy brings forward the confirmation of a split volume's idle copies. A user is expected to delete some
// of them through their nodes, and must not be told to continue when only one is left.
func (sv *Service) confirmIdleCopiesBy(deadline time.Time) {
	if !sv.isSplit() {
		return
	}
	for _, i := range sv.Instances {
		a := sv.volume.arrangements[i.ID()]
		if a != nil && a.problem == "" && a.due.After(deadline) && !sv.hasUsersOn(i.Agent) {
			a.due = deadline
		}
	}
}

// ConfirmSplitVolumes has the nodes confirm the idle copies of all split volumes immediately.
func (s *Scheduler) ConfirmSplitVolumes(now time.Time) {
	for _, sv := range s.volumeIndex.tracked {
		if sv.isSplit() {
			sv.confirmIdleCopiesBy(now)
			s.emit(Event{VolumeWork: true})
		}
	}
}
