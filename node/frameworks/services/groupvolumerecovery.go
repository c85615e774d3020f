package services

import (
	"cmp"
	"path"
	"strings"
	"time"

	"muster/node/frameworks/services/protection"
)

// recoverLostCopies brings the data of lost nodes back, on their replacements or as backup.onLoss says.
func (u updater) recoverLostCopies() {
	for _, i := range u.sortedInstances() {
		successor, heir := u.successorOf(i), u.heirOf(i)
		if !i.Lost || !u.restoresAutomatically(i, successor != "") ||
			u.recoverer.recoveryHold(u.Service, i.Index) != "" {
			continue
		}
		if a := u.volume.arrangements[i.ID()]; heir != "" && (a == nil || !a.missing) {
			continue // the disk may have returned
		}
		r, possible := u.backups.recoveryRequest(u.Service, i)
		if r.Agent = cmp.Or(u.agentOfCompanions(i.Index), successor); u.volume.PerNode {
			r.Agent, possible = heir, possible && heir != ""
		}
		if !possible {
			continue
		}
		choose := u.mover.chooseTarget
		if r.from.record != nil {
			choose = u.mover.chooseTargetForCopy
		}
		if target, err := choose(u.now, u.Service, i.Index, r, u.recentMachines()); err == nil {
			u.mover.create(u.now, u.Service, i.Index, r, target)
		}
	}
}

// heirOf returns the agent that has taken the host name of a copy's agent, which has left the cluster, or "".
func (s *state) heirOf(i *Instance) string {
	if _, known := s.agentTable.byID[i.Agent]; known {
		return ""
	}
	return strings.Join(s.agentsNamed(i.Host), "")
}

// forgetLostCopy lets the users of a lost copy start without its data.
func (s *Scheduler) forgetLostCopy(sv *Service, i *Instance) error {
	if m := sv.activeMove(i.Index); m != nil {
		return inProgress(m)
	}
	if !i.Lost {
		return invalid("/", "this is the live copy of a group volume, on %s: delete it with `muster volume rm %s`, or "+
			"remove the node first if it is lost", i.Host, path.Join(sv.volume.Group, sv.volume.Name))
	}
	sv.replaceVolumeHost(i.Host, "")
	sv.deleteInstance(i)
	return nil
}

// switchToUsedCopy records that tasks have been using another copy than old, which is retained.
func (mv *mover) switchToUsedCopy(now time.Time, sv *Service, old, next *Instance) *protection.Move {
	m := mv.create(now, sv, old.Index, MoveRequest{Kind: protection.Recovery}, *sv.agentTable.byID[next.Agent].Node)
	m.Secondary, m.Stopped, old.KillPending = next, now, true
	mv.switchVolumes(now, sv, m, old)
	return m
}

// relocateByRequest lets a user say where a live copy has gone that has moved without the scheduler's knowledge. It
// reports whether that is the case.
func (s *Scheduler) relocateByRequest(
	now time.Time, sv *Service, i *Instance, agent string,
) (*protection.Move, bool, error) {
	for _, c := range sv.undecidedCopies(i.Index) {
		if c.Copy.Agent == agent && sv.evidenceFor(c.Copy).Installed {
			m, err := s.chooseUndecidedCopy(now, sv, c)
			return m, true, err
		}
	}
	if err := s.recoverer.checkNoConflict(sv, i.Index); err != nil {
		return nil, true, err
	}

	a := cmp.Or(sv.volume.arrangements[i.ID()], &arrangement{})
	left := a.left > 0 || s.recoverer.wasLeft(sv, i)
	if !left && !a.superseded {
		return nil, false, nil
	}
	target, known := s.agentTable.byID[agent]
	if !known {
		return nil, true, invalid("/to", "%s has moved or was restored since the cluster's records were saved: find its "+
			"node with `muster volume list`, and name it with --to", sv.id)
	}
	if agent == i.Agent && left { // its move had not finished
		i.Generation = max(i.Generation, a.left)
		s.keepLiveCopy(sv, i)
		return &protection.Move{
			Service: sv.id, Index: i.Index, Kind: protection.Recovery, Phase: protection.Switched, Agent: agent,
			Host: i.Host,
		}, true, nil
	}
	next := sv.newCopy(now, i.Index, target.Node)
	next.Provisional = true
	return s.mover.switchToUsedCopy(now, sv, i, next), true, nil
}
