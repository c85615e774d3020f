package services

import (
	"fmt"
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// This file keeps services and jobs on the nodes of their group volumes.

func (sv *Service) wakeUsers() {
	for _, u := range sv.users() {
		if u.service != nil {
			sv.changed[u.service.id] = true
			delete(sv.starting, u.service.id) // discards the refusals, and revives the offers
		}
	}
}

func (u updater) publishHome(search string) {
	if u.policy.GroupVolumes.SetHome(u.volume.Group, u.volume.Name, new(u.home(search, &u.recoverer))) {
		u.wakeUsers()
	}
}

// home tells the schedulers where the volume's users may run. search is the result of describeSearch.
func (sv *Service) home(search string, rec *recoverer) placement.VolumeHome {
	v := sv.volume
	h := placement.VolumeHome{ID: sv.id, Path: GroupVolumePath(sv.id), PerNode: v.PerNode, Owner: v.owner}
	h.Unplaced = sv.isUnplaced()
	switch {
	case search != "":
		h.Wait = "is new: " + search
	case len(sv.Instances) == 0 && sv.volumeIndex.jobsVersion == 0:
		h.Wait = "is new: the leader is loading the jobs"
	case len(sv.Instances) == 0 && slices.ContainsFunc(sv.moves, isActive):
		h.Wait = "is being restored"
	case len(sv.Instances) > 0 && v.search.running():
		h.Wait = searchesNodes
	}
	for _, i := range sv.sortedInstances() {
		c := placement.LiveCopy{Agent: i.Agent, Host: i.Host, Node: sv.agentTable.byID[i.Agent].Node,
			Wait: sv.whyUnusable(i), Drained: sv.agentTable.byID[i.Agent].state == agentDraining}
		if why := rec.recoveryHold(sv, i.Index); why != "" {
			c.Wait = "may be outdated, because " + why
		}
		if m := sv.activeMove(i.Index); m != nil && sv.allHaveReached(m, protection.Ready) {
			c.JobsWait = "is about to be moved or restored"
		}
		if h.Copies = append(h.Copies, c); sv.heldForMove(i.Index) {
			setKey(&h.Vacate, i.Agent, true)
		}
	}
	for _, m := range sv.moves {
		if i := m.Secondary; i != nil && len(sv.placed.onAgent[i.Agent]) == 0 {
			setKey(&h.Unused, i.Agent, true)
			if a := v.arrangements[i.ID()]; !m.Active() && i.KillPending && (a == nil || !a.done) {
				setKey(&h.Vacate, i.Agent, true)
			}
		}
	}
	for _, a := range sv.occupiedCopies() {
		setKey(&h.Vacate, a.Copy.Agent, true)
	}
	return h
}

const awaitsFirstRestore = "has backups but no data: see `muster status`"

// whyUnusable completes the sentence "the volume ..." if no task may start on a live copy, and otherwise returns "".
func (sv *Service) whyUnusable(i *Instance) string {
	switch a := sv.volume.arrangements[i.ID()]; {
	case sv.heldForMove(i.Index) || i.Lost && sv.activeMove(i.Index) != nil:
		return "is being moved or restored"
	case i.Agent == instance.UnknownAgent:
		return awaitsFirstRestore
	case i.Lost:
		return "was lost with " + i.Host + ": see `muster status`"
	case i.Provisional:
		return ""
	case a != nil && a.problem != "" && !a.done:
		return fmt.Sprintf("is unavailable on %s: %s", i.Host, a.problem)
	case a == nil || !a.done || sv.volume.unused:
		return "is on " + i.Host + ", which has not confirmed that yet"
	}
	return ""
}

// loadHomes publishes the tracked volumes of a new leader. No task starts on them until their nodes have confirmed
// them.
func (s *Scheduler) loadHomes() {
	homes := map[string]map[string]placement.VolumeHome{}
	for _, sv := range s.volumeIndex.tracked {
		sv.defineVolume()
		ofGroup := homes[sv.volume.Group]
		setKey(&ofGroup, sv.volume.Name, sv.home(s.backups.describeSearch(sv), &s.recoverer))
		homes[sv.volume.Group] = ofGroup
	}
	s.policy.GroupVolumes.LoadHomes(homes)
}

func (s *state) homesOf(service string) placement.VolumeHomes {
	homes, _ := s.policy.GroupVolumes.Homes(path.Dir(service)) // New has loaded them
	return homes
}

// withoutComposePin returns a requested definition as the cluster stores it. See definition.App.FollowingVolumes.
func (s *state) withoutComposePin(next *definition.App) *definition.App {
	if len(next.Labels) == 0 {
		return next
	}
	mounts := next.GroupMounts()
	if sv := s.services[next.ID]; sv != nil && networkOwner(next) != "" {
		mounts = withMounts(mounts, sv.groupMounts())
	}
	return next.FollowingVolumes(s.homesOf(next.ID).Locates(mounts)).KeepingVolumeNode(s.App(next.ID))
}

// followVolumes is withoutComposePin for stored definitions. Like setCount, it creates no version, and restarts
// nothing.
func (sv *Service) followVolumes() {
	if len(sv.groupMounts()) == 0 {
		return
	}
	tracked := sv.homesOf(sv.id).Locates(sv.mounts)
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

// volumeExclusion returns a function that tells why the tracked volumes keep a service from starting on an agent, or
// nil if it has none. resident tells that the instance has its persistent volumes there.
func (sv *Service) volumeExclusion(a *definition.App, resident bool) func(agent string) string {
	tracked := sv.trackedVolumes()
	if len(tracked) == 0 {
		return nil
	}
	user := placement.VolumeUser{App: a, Mounts: sv.mounts, Resident: resident, Own: sv.ownCopies()}
	homes, single := sv.homesOf(sv.id), a.IsSingleWriter()
	return func(agent string) string {
		n := sv.agents[agent]
		if n == nil {
			return ""
		}
		if single && slices.ContainsFunc(sv.placed.onAgent[agent], func(i *Instance) bool { return !i.Dormant }) {
			return "its previous task may still be writing to the volume"
		}
		why := homes.Exclusion(user, n)
		for _, v := range tracked {
			if why == "" && v.awaitsBackupOn(n.Host) {
				why = "the volume " + GroupVolumePath(v.id) + " " + awaitsFirstRestore
			}
		}
		return why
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
		why = p.placeVolumes(n.Agent)
	}
	if why == "" {
		why = p.volumeExclusion(a, resident)(n.Agent) // its other users may have needed another node
	}
	return p.refuse(p.now, n.Agent, n.Host, why)
}

// volumeObstacle returns why a definition could not start where its group volumes are, or nil.
func (sv *Service) volumeObstacle(a *definition.App) *placement.Obstacle {
	homes := sv.homesOf(sv.id)
	if found := homes.Obstacle(a, path.Dir(sv.id)); found != nil {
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
	return !i.Spare && !i.Resident() && u.Active.IsSingleWriter() && u.agentOfCopy(i) == i.Agent
}
