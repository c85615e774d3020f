package storage

import (
	"path"
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// This file tells services, jobs and claims on which nodes they can mount their group volumes.

func (vol *Volume) wakeUsers() {
	for _, u := range vol.users() {
		if u.service != nil {
			u.service.owner.RetryLaunches()
		}
	}
}

func (vol *Volume) publishHome(search string) {
	if vol.policy.GroupVolumes.SetHome(vol.group.Group, vol.group.Name, new(vol.home(search))) {
		vol.wakeUsers()
	}
}

// home tells the schedulers where the volume's users may run. search is the result of describeSearch.
func (vol *Volume) home(search string) placement.VolumeHome {
	v := vol.group
	h := placement.VolumeHome{ID: vol.id, Path: GroupVolumePath(vol.id), PerNode: v.PerNode, Owner: v.owner}
	h.Unplaced = vol.isUnplaced()
	switch {
	case search != "":
		h.Wait = "is new: " + search
	case vol.live.Len() == 0 && vol.volumeIndex.jobsVersion == 0:
		h.Wait = "is new: the leader is loading the jobs"
	case vol.live.Len() == 0 && slices.ContainsFunc(vol.moves, isActive):
		h.Wait = "is being restored"
	case vol.live.Len() > 0 && v.search.running():
		h.Wait = vol.describeCopySearch()
	}
	for _, live := range vol.liveCopies() {
		c := placement.LiveCopy{
			Agent: live.Agent, Host: live.Host, Node: vol.agents.ByID[live.Agent].Node, Exists: live.holdsData(),
			Wait: vol.MayMount(live.Index).Reason, Drained: vol.agents.ByID[live.Agent].State == agents.Draining,
		}
		m := vol.activeMove(live.Index)
		if m != nil && vol.allHaveReached(m, Ready) {
			c.JobsWait = "is about to be moved or restored"
		}
		if m != nil && !m.CopiesInstance() { // the new volumes would keep writes that this one is about to lose
			c.NewWait = "is being restored"
		}
		if vol.isClaim() {
			vol.describeInstallation(&h, &c, live)
		}
		h.Copies = append(h.Copies, c)
		if vol.isSwitching(live.Index) {
			setKey(&h.Vacate, live.Agent, true)
		}
	}
	for _, m := range vol.moves {
		if c := m.Secondary; c != nil && len(vol.live.OnAgent[c.Agent]) == 0 && !vol.hasFreedNode(c) {
			setKey(&h.Unused, c.Agent, true)
			if a := v.arrangements[c.ID()]; !m.Active() && c.leftBehind && (a == nil || !a.done) {
				setKey(&h.Vacate, c.Agent, true)
			}
		}
	}
	for _, a := range vol.occupiedCopies() {
		setKey(&h.Vacate, a.Copy.Agent, true)
	}
	return h
}

// hasFreedNode reports whether the node of a retained copy may get its own data again, because it lacks that copy.
func (vol *Volume) hasFreedNode(c *Copy) bool {
	a := vol.group.arrangements[c.ID()]
	return c.state == stateRetained && a != nil && a.missing && vol.hasDataPerNode()
}

// loadHomes publishes the tracked volumes of a new leader. No task starts on them until their nodes have confirmed
// them.
func (cat *Catalog) loadHomes() {
	homes := map[string]map[string]placement.VolumeHome{}
	for _, vol := range cat.volumeIndex.tracked {
		ofGroup := homes[vol.group.Group]
		setKey(&ofGroup, vol.group.Name, vol.home(cat.backups.describeSearch(vol)))
		homes[vol.group.Group] = ofGroup
	}
	cat.policy.GroupVolumes.LoadHomes(homes)
}

func (cat *core) homesOf(id string) placement.VolumeHomes {
	homes, _ := cat.policy.GroupVolumes.Homes(path.Dir(id)) // Load has published them
	return homes
}

// Homes returns the homes of the group volumes in a service's group.
func (cat *Catalog) Homes(service string) placement.VolumeHomes { return cat.homesOf(service) }

// Exclusion returns a function that tells why its group volumes keep a service's definition from starting on a node. It
// returns nil if there are none. resident tells that the instance has its persistent volumes there.
func (vol *Volume) Exclusion(a *definition.App, resident bool) func(*placement.Node) string {
	tracked := vol.trackedVolumes()
	if len(tracked) == 0 {
		return nil
	}
	user := placement.VolumeUser{App: a, Mounts: vol.mounts, Resident: resident, Own: vol.ownCopies()}
	homes, single := vol.homesOf(vol.id), a.IsSingleWriter()
	writes := a.WritesGroupVolume()
	return func(n *placement.Node) string {
		hasPredecessor := single && len(volumeUser{service: vol}.tasksOn(n.Agent)) > 0
		if hasPredecessor || (writes && vol.releases.hasTaskOn(vol.id, n.Agent)) {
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
