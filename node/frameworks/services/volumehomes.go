package services

import (
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// This file keeps a service on the nodes of its group volumes.

// withoutComposePin returns a requested definition as the cluster stores it. See definition.App.FollowingVolumes.
func (s *state) withoutComposePin(next *definition.App) *definition.App {
	if len(next.Labels) == 0 {
		return next
	}
	mounts := next.GroupMounts()
	if sv := s.services[next.ID]; sv != nil {
		mounts = sv.volume.MountsFor(next)
	}
	return next.FollowingVolumes(s.storage.Homes(next.ID).Locates(mounts)).KeepingVolumeNode(s.App(next.ID))
}

// followVolumes is withoutComposePin for stored definitions. Like setCount, it creates no version, and restarts
// nothing.
func (sv *Service) followVolumes() {
	if len(sv.volume.GroupMounts()) == 0 {
		return
	}
	tracked := sv.storage.Homes(sv.id).Locates(sv.volume.GroupMounts())
	latest, active := sv.App.FollowingVolumes(tracked), sv.Active.FollowingVolumes(tracked)
	if latest == sv.App && active == sv.Active {
		return
	}
	if sv.App == sv.Active {
		active = latest
	}
	sv.App, sv.Active = latest, active
	sv.store()
}

// volumeExclusion returns a function that tells why the group volumes keep a service from starting on an agent, or nil
// if it has none. resident tells that the instance has its persistent volumes there.
func (sv *Service) volumeExclusion(a *definition.App, resident bool) func(agent string) string {
	exclude := sv.volume.Exclusion(a, resident)
	if exclude == nil {
		return nil
	}
	return func(agent string) string {
		if n := sv.agents[agent]; n != nil {
			return exclude(n)
		}
		return ""
	}
}

// refuseForVolumes reports whether a task must not start on a node because of its group volumes, and records why. It
// places those that have no node yet.
func (p placer) refuseForVolumes(a *definition.App, resident bool, n *placement.Node) bool {
	exclude := p.volumeExclusion(a, resident)
	if exclude == nil {
		return false
	}
	why := exclude(n.Agent)
	if why == "" {
		why = p.volume.PlaceGroupVolumes(n.Agent)
	}
	if why == "" {
		why = p.volumeExclusion(a, resident)(n.Agent) // its other users may have needed another node
	}
	return p.refuse(p.now, n.Agent, n.Host, why)
}

// volumeObstacle returns why a definition could not start where its group volumes are, or nil.
func (sv *Service) volumeObstacle(a *definition.App) *placement.Obstacle {
	homes := sv.storage.Homes(sv.id)
	if found := homes.Obstacle(a, path.Dir(sv.id)); found != nil {
		return found
	}
	if found := sv.volume.SeparationObstacle(); found != nil {
		return found
	}
	if homes.Unplaced(a.GroupMounts()) != "" { // the search may find a copy for each instance
		return nil
	}
	return homes.SpreadObstacle(a, instancesAtOnce(a))
}

// awaitsWriter reports whether an unreachable task must confirm its end. If its node returned, its successor would
// otherwise start there while it is still writing.
func (u updater) awaitsWriter(i *Instance) bool {
	return !i.Spare && !i.Resident() && u.Active.IsSingleWriter() && u.volume.AgentOfCopy(i) == i.Agent
}

// placeOnOwnCopies starts tasks on the copies of their predecessors. It returns the slots that have no such copy.
func (p placer) placeOnOwnCopies(r *placement.Request, slots []*slot) (rest []*slot, err error) {
	matches := placement.Matcher(r.App)
	for _, sl := range slots {
		var last *Instance
		var agent string
		if len(sl.all) > 0 {
			last = slices.MaxFunc(sl.all, func(a, b *Instance) int { return a.Staged.Compare(b.Staged) })
			agent = p.volume.AgentOfCopy(last)
		}

		m, known := p.agentTable.ByID[agent]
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
