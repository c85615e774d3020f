package storage

import (
	"cmp"
	"path"
	"strings"
	"time"

	"muster/node/frameworks/agents"
)

// recoverLostCopies brings the data of lost nodes back, on their replacements or as backup.onLoss says.
func (vol *Volume) recoverLostCopies() {
	for _, live := range vol.liveCopies() {
		successor, heir := vol.successorOf(live), vol.heirOf(live)
		if !live.IsLost() || !vol.restoresAutomatically(live, successor != "") || vol.isSetInDoubt(live.Index) {
			continue
		}
		if live.isOnlyInBackups() && vol.mayBeUnrecorded() {
			continue
		}
		if a := vol.group.arrangements[live.ID()]; heir != "" && (a == nil || !a.missing) {
			continue // the disk may have returned
		}
		r, possible := vol.backups.recoveryRequest(vol, live)
		r.Agent = cmp.Or(vol.agentOfCompanions(live.Index), successor)
		if vol.group.PerNode {
			r.Agent, possible = heir, possible && heir != ""
		}
		if !possible {
			continue
		}
		choose := vol.mover.chooseTarget
		if r.from.record != nil {
			choose = vol.mover.chooseTargetForCopy
		}
		target, err := choose(vol.now, vol, live.Index, r, vol.agents.RecentMachines(vol.now))
		if _, known := vol.agents.ByID[target.Agent]; err == nil && known { // a recent machine may be gone by now
			vol.mover.createAutomatic(vol.now, vol, live.Index, r, target)
		}
	}
}

// heirOf returns the agent that has taken the host name of a copy's agent, which has left the cluster, or "".
func (cat *core) heirOf(c *Copy) string {
	if _, known := cat.agents.ByID[c.Agent]; known {
		return cat.newAgentID(c.Agent)
	}
	return strings.Join(cat.agents.Named(c.Host), "")
}

// newAgentID returns the ID under which the machine of an unreachable agent has registered again, or "". A restored
// snapshot can bring back the record of such an agent.
func (cat *core) newAgentID(agent string) string {
	old := cat.agents.ByID[agent]
	if old.State != agents.Unreachable {
		return ""
	}
	for _, other := range cat.agents.Named(old.Host) {
		if cat.agents.ByID[other].State != agents.Unreachable && cat.areSamePeer(agent, other) {
			return other
		}
	}
	return ""
}

// areSamePeer reports whether two agents have registered with the same verified identity.
func (cat *core) areSamePeer(a, b string) bool {
	peer := cat.agents.Stored(a).GetPeerId()
	return peer != "" && peer == cat.agents.Stored(b).GetPeerId()
}

// isMissingOnHeir reports whether the node that has taken the name of a live directory's node lacks it. A machine that is
// replaced during maintenance has no agent left that an operator could declare gone.
func (vol *Volume) isMissingOnHeir(live *Copy) bool {
	if vol.group == nil || vol.heirOf(live) == "" {
		return false
	}
	a := vol.group.arrangements[live.ID()]
	return a != nil && a.missing
}

// forgetLostCopy lets the users of a lost copy start without its data.
func (cat *Catalog) forgetLostCopy(vol *Volume, live *Copy) error {
	if m := vol.activeMove(live.Index); m != nil {
		return inProgress(m)
	}
	if claim := vol.claim(); claim != nil {
		return invalid("/", "this is the volume of %s: %s", describeClaim(claim), vol.howToStartEmpty(live.Index))
	}
	if !live.IsLost() && !vol.isMissingOnHeir(live) {
		return invalid("/", "this is the live copy of a group volume, on %s: delete it with `muster volume rm %s`, or "+
			"remove the node first if it is lost", live.Host, path.Join(vol.group.Group, vol.group.Name))
	}
	vol.replaceVolumeHost(live.Host, "")
	vol.forget(live)
	return nil
}

// switchToUsedCopy records that tasks have been using another copy than old, which is retained. The move has no
// Stopped, because the time at which they left old is unknown.
func (mv *mover) switchToUsedCopy(now time.Time, vol *Volume, old, next *Copy) *Move {
	m := mv.create(now, vol, old.Index, MoveRequest{Kind: Recovery}, *vol.agents.ByID[next.Agent].Node)
	m.Secondary = next
	old.leftBehind = true
	mv.finish(now, vol, m)
	return m
}

// relocateByRequest lets a user say where a live copy has gone that has moved without the scheduler's knowledge. It
// reports whether that is the case.
func (cat *Catalog) relocateByRequest(
	now time.Time, vol *Volume, live *Copy, agent string,
) (*Move, bool, error) {
	for _, c := range vol.undecidedCopies(live.Index) {
		if c.Agent == agent && vol.isInstalled(c) {
			m, err := cat.chooseUndecidedCopy(now, vol, c)
			return m, true, err
		}
	}
	if err := cat.checkNoConflict(vol, live.Index); err != nil {
		return nil, true, err
	}

	a := cmp.Or(vol.group.arrangements[live.ID()], &arrangement{})
	left := a.left > 0 || vol.wasLeft(live)
	if !left && !a.superseded {
		return nil, false, nil
	}
	target, known := cat.agents.ByID[agent]
	if !known {
		return nil, true, invalid("/to", "%s has moved or was restored since the cluster's records were saved: find its "+
			"node with `muster volume list`, and name it with --to", vol.id)
	}
	if agent == live.Agent && left { // its move had not finished
		live.generation = max(live.generation, a.left)
		cat.keepLiveCopy(now, vol, live)
		return &Move{
			Service: vol.id, Index: live.Index, Kind: Recovery, Phase: Switched, Agent: agent,
			Host: live.Host,
		}, true, nil
	}
	next := vol.newCopy(now, live.Index, target.Node)
	next.creation = provisional
	return cat.mover.switchToUsedCopy(now, vol, live, next), true, nil
}
