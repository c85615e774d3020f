package storage

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/claimvolume"
)

// The volume of a Kubernetes claim is a group volume whose only user is that claim. This file has the steps in which it
// differs: the cluster creates and deletes its first copy, and reserves the disk space in which a copy is installed.

// IsClaimVolume reports whether an ID is the GroupVolumeID of a claim's volume.
func IsClaimVolume(id string) bool {
	return IsGroupVolume(id) && claimvolume.Is(path.Dir(id), path.Base(id)[1:])
}

func (vol *Volume) isClaim() bool {
	return vol.group != nil && claimvolume.Is(vol.group.Group, vol.group.Name)
}

// claim returns the cluster's report of a claim's volume. It returns nil once that is deleted, and for other volumes.
func (vol *Volume) claim() *placement.ClaimVolume {
	for _, u := range vol.users() {
		if u.claim != nil {
			return u.claim
		}
	}
	return nil
}

// claimUser returns a claim as the user of its volume. It mounts the other volumes of its pods too, but does not give
// them its settings.
func claimUser(c *placement.ClaimVolume) volumeUser {
	u := volumeUser{
		GroupMount: definition.GroupMount{Name: c.Name, Writable: true}, group: claimvolume.Group, claim: c,
		job: placement.JobVolumes{Owner: c.Owner, Running: c.Running},
		app: &definition.App{
			ID: path.Join(claimvolume.Group, c.Name), Role: "*", Pools: c.Pools, Standby: c.Standby, Backup: c.Backup,
		},
	}
	u.mounts = []definition.GroupMount{u.GroupMount}
	for _, other := range c.With {
		u.mounts = append(u.mounts, definition.GroupMount{Name: other, Writable: true})
	}
	return u
}

// followClaim records the copy that a cluster has created, and cleans up after the cluster has deleted the volume.
func (vol *Volume) followClaim() {
	claim := vol.claim()
	if claim == nil {
		vol.abandonClaim()
		return
	}

	if live := vol.liveAt(0); live != nil && live.unreachable && !vol.HasMove(0) {
		vol.followAgentID(live, claim)
	}
	if vol.live.Len() == 0 && !slices.ContainsFunc(vol.moves, isActive) {
		host := cmp.Or(vol.agents.Stored(claim.Agent).GetInfo().GetHostname(), claim.Host)
		vol.adoptExistingCopy(&placement.Node{Agent: claim.Agent, Host: host})
	}
}

// followAgentID corrects a live copy whose agent is unreachable because its machine has another agent ID by now. A
// restored snapshot can hold an earlier one, which never registers again.
func (vol *Volume) followAgentID(live *Copy, claim *placement.ClaimVolume) {
	_, isMember := vol.agents.ByID[live.Agent]
	if _, offered := vol.agents.ByID[claim.Agent]; offered && !isMember && live.IsProvisional() {
		vol.forget(live)
		return
	}

	peer := vol.agents.Stored(live.Agent).GetPeerId()
	if !isMember || peer == "" {
		return
	}
	for _, m := range vol.agents.List() {
		if m.State != agents.Unreachable && m.Agent != live.Agent && vol.agents.Stored(m.Agent).GetPeerId() == peer {
			live.Agent = m.Agent
			vol.storeCopy(live)
			delete(vol.volumeIndex.searched, m.Agent) // its list did not count for this copy
			return
		}
	}
}

// abandonClaim ends what would wait forever for a deleted claim. The deletion of an installed copy needs nothing here:
// its node reports it, as for any group volume.
func (vol *Volume) abandonClaim() {
	for _, m := range vol.moves {
		if m.Active() {
			vol.mover.fail(vol.now, m, "the claim was deleted")
		}
	}
	for _, live := range vol.liveCopies() {
		switch a := vol.group.arrangements[live.id]; {
		case live.IsLost():
			vol.forget(live)
		case a != nil && a.unreserved:
			vol.discard(live)
		case a != nil && a.done && a.problem == "" && a.due.Sub(vol.now) > volumePollInterval:
			a.due = vol.now.Add(volumePollInterval)
		}
	}
}

// wasDeletedWithClaim reports whether a node lacks a live copy because its cluster has destroyed the reservation.
func (vol *Volume) wasDeletedWithClaim(r protection.ArrangementReport) bool {
	return r.Missing && vol.isClaim() && len(vol.users()) == 0 && vol.group.unused
}

// requireClaimNode limits the request for a move to the nodes on which a claim's pods could start.
func requireClaimNode(r *placement.Request, claim *placement.ClaimVolume) {
	r.App.Disk = claim.Size
	exclude := r.Exclude
	r.Exclude = func(agent string) string {
		if claim.Machines[agent] == "" {
			return "the Kubernetes cluster " + claim.Cluster + " cannot run a node there now"
		}
		return exclude(agent)
	}
}

// describeInstallation adds what a cluster needs in order to mount a live copy, and to leave the earlier ones.
func (vol *Volume) describeInstallation(h *placement.VolumeHome, c *placement.LiveCopy, live *Copy) {
	c.ID = live.id
	c.Generation = live.Generation()
	c.Lost = live.IsLost()
	if a := vol.group.arrangements[live.id]; a != nil && !a.done {
		c.Unreserved = a.unreserved && a.Copy.Agent == live.Agent
		if a.inUse { // pods still have the copy that this one replaces
			setKey(&h.Vacate, live.Agent, true)
		}
	}
	for _, unused := range vol.unusedCopies() {
		if a := vol.group.arrangements[unused.Instance]; a == nil || !a.done {
			setKey(&h.Occupied, unused.Agent, true)
		}
	}
}

func describeClaim(c *placement.ClaimVolume) string {
	return fmt.Sprintf("the claim %s of the Kubernetes cluster %s", c.Claim, c.Cluster)
}

// howToStartEmpty returns the alternative to restoring a lost copy.
func (vol *Volume) howToStartEmpty(index int) string {
	if c := vol.claim(); c != nil {
		return "delete the claim " + c.Claim + " and its pod with kubectl to start empty"
	}
	return fmt.Sprintf("`muster service wipe %s %d` to start empty", vol.id, index)
}
