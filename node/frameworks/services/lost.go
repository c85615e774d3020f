package services

import (
	"fmt"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// An instance with scheduled backups does not start empty when its node is declared gone. It stays dormant and keeps
// its index, with Lost set, until it is restored, wiped or given other volumes, or until its volumes are offered again.
// The same applies to every instance with volumes on a node that an admin replaces.

func (sv *Service) hasBackups() bool { return sv.App != nil && sv.App.Backup != nil }

// replacementOf looks up the replacement of an instance's node. See placement.Policy.Replacement.
func (s *Scheduler) replacementOf(i *Instance) (successor string, declared bool) {
	if s.policy.Replacement == nil || i.Agent == unknownAgent {
		return "", false
	}
	return s.policy.Replacement(i.Agent, i.Host)
}

// successorOf returns the agent that has replaced an instance's node, or "".
func (s *Scheduler) successorOf(i *Instance) string {
	successor, _ := s.replacementOf(i)
	return successor
}

// waitsIfLost reports whether an instance must not start empty once its node is gone.
func (s *Scheduler) waitsIfLost(sv *Service, i *Instance) bool {
	if sv.hasBackups() {
		return true
	}
	_, declared := s.replacementOf(i)
	return declared
}

// markLost records that the node with an instance's volumes is gone.
func (s *Scheduler) markLost(sv *Service, i *Instance) {
	if !i.Lost || !i.Dormant {
		i.Lost = true
		s.suspend(sv, i)
		if r := s.backups[sv.id]; r != nil && r.Instances[i.Index] != nil {
			r.Instances[i.Index].Due, r.Instances[i.Index].Error = false, ""
			s.storeResult(sv.id, i.Index)
		}
		s.storeBackups(sv.id)
	}
	i.agentMissing, s.changed[sv.id] = true, true
}

// describeLoss explains why an instance with lost volumes does not start, and what a user can do.
func (sv *Service) describeLoss(i *Instance) string {
	text, flag := fmt.Sprintf("instance %d has lost its volume on %s", i.Index, i.Host), fmt.Sprint("--index ", i.Index)
	if i.Agent == unknownAgent {
		text = fmt.Sprintf("instance %d has backups but no volume", i.Index)
	}
	if sv.activeMove(i.Index) != nil {
		return text + ", and is being restored"
	}
	if i.ManualRestore {
		text += " (only a worker that cannot run it lists the latest backup, or hosts share its backup name)"
	}
	if sv.global != nil {
		flag = "--node " + i.Host
	}
	if !sv.hasBackups() {
		text, flag = text+", and has no scheduled backups", "FILE "+flag
	}
	return fmt.Sprintf("%s: run `muster volume restore %s %s`, or `muster service wipe %[2]s %[4]d` to start empty",
		text, sv.id, flag, i.Index)
}

// restoresAutomatically reports whether the scheduler should start the restore of a lost instance. A restore that has
// failed is not repeated until a user has canceled it.
func (sv *Service) restoresAutomatically(i *Instance, replaced bool) bool {
	return i.Lost && sv.hasBackups() && (replaced || sv.App.Backup.OnLoss == app.RestoreOnLoss) &&
		!sv.canariesBlockMoves(i) && !i.ManualRestore && !slices.ContainsFunc(sv.moves, func(m *Move) bool {
		return m.Index == i.Index && (m.Active() || m.Kind == Restore && m.Phase == Failed && m.Source == i.ID())
	})
}

// restoreLost starts the restore of a lost instance's latest backup on an offered node.
func (s *Scheduler) restoreLost(now time.Time, sv *Service, i *Instance, b *placement.Batch, o *placement.Offer) {
	r := MoveRequest{Kind: Restore, Archive: sv.App.Backup.To, Secret: sv.App.Backup.Secret}
	s.reserveStandby(now, sv, s.createMove(now, sv, i.Index, r, *o.Node), b)
}

// settingsWait is how long a replacement may take to receive its stored settings.
const settingsWait = 15 * time.Minute

// awaitsSettings reports whether a failed restore should be retried, because it reads a directory on a replacement.
// The stored settings that allow access to the directory arrive only after the machine has joined.
func (s *Scheduler) awaitsSettings(now time.Time, sv *Service, m *Move) bool {
	i := sv.residentAt(m.Index)
	return m.Kind == Restore && i != nil && i.Lost && s.successorOf(i) == m.Agent && sv.hasBackups() &&
		m.Archive == sv.App.Backup.To && path.IsAbs(m.Archive) && now.Sub(m.Started) < settingsWait
}

// awaitsRestore reports whether a dormant instance must not start because its volumes are lost. It starts the restore
// if the definition asks for that.
func (s *Scheduler) awaitsRestore(now time.Time, sv *Service, i *Instance, b *placement.Batch) bool {
	if !i.Lost || b.OfferWithReservation(i.ID(), i.Agent) != nil && sv.activeMove(i.Index) == nil {
		return false
	}
	if successor := s.successorOf(i); sv.restoresAutomatically(i, successor != "") {
		r := s.moveRequest(sv, i.Index, "-")
		r.Exclude = func(agent string) string {
			if agent == successor || sv.App.Backup.OnLoss == app.RestoreOnLoss {
				return ""
			}
			return "it is not the replacement of " + i.Host
		}
		r.Refusals, r.MaxRefusals, r.Since, r.HomeRegion = sv.refusals, minRefusalsPerService, sv.since, s.policy.HomeRegion
		if o := b.Choose(r); o != nil {
			s.restoreLost(now, sv, i, b, o)
		}
	}
	return true
}

// predecessors returns the instances of a global service whose backed-up volumes are on missing nodes, by host name. A
// new node with such a name is that machine's replacement.
func (s *Scheduler) predecessors(sv *Service) map[string]*Instance {
	if sv.Active == nil || !sv.Active.IsResident() {
		return nil
	}
	found := map[string]*Instance{}
	for _, i := range sv.instancesInScope() {
		m, known := s.agentTable.byID[i.Agent]
		if i.Lost || i.resident() && (!known || m.state == agentUnreachable) && s.waitsIfLost(sv, i) {
			found[i.Host] = i
		}
	}
	return found
}

// holdReplacement records why a global service does not start on the node that replaces the one of instance i. It
// starts the restore if the definition asks for that.
func (s *Scheduler) holdReplacement(now time.Time, sv *Service, i *Instance, b *placement.Batch, o *placement.Offer) {
	if sv.restoresAutomatically(i, s.successorOf(i) == o.Node.Agent) && s.recoveryHold(sv, i.Index) == "" {
		s.restoreLost(now, sv, i, b, o)
	}
	text := sv.describeLoss(i)
	if !i.Lost {
		text = fmt.Sprintf("instance %d has its volume on an earlier node of this name: if that is lost, run "+
			"`muster gone %s`", i.Index, i.Agent)
		s.track(i, i.taskIDs()) // the task of a spare instance is not polled otherwise
	}
	sv.refusals[o.Node.Agent] = placement.Refusal{
		Agent: o.Node.Agent, Host: o.Node.Host, Time: now, Reason: placement.NoReservation, Text: text,
	}
}

// restoreAgent returns the agent on which an instance of a global service is restored: its own, or the replacement of
// its lost node.
func (s *Scheduler) restoreAgent(sv *Service, index int, r MoveRequest) (string, error) {
	i := sv.residentAt(index)
	switch {
	case r.Kind != Restore:
		return "", invalid("/service", "%s has the mode global, which does not support a %s", sv.id, r.Kind)
	case i == nil:
		return "", invalid("/index", "%s has no instance %d: choose a node with --node", sv.id, index)
	case i.cutOff() && !i.Lost:
		return "", invalid("/node", "%s is unreachable: if it is lost, run `muster node gone %s` first", i.Host, i.Agent)
	}
	agent, nodes := i.Agent, s.agentTable.list()
	if i.Lost {
		at := slices.IndexFunc(nodes, func(m member) bool {
			return m.Host == i.Host && m.state == agentActive && len(sv.placed.onAgent[m.Agent]) == 0
		})
		if at < 0 {
			return "", invalid("/node", "no node named %s is waiting for instance %d of %s: join a replacement with "+
				"that name, or restore the backup by its full name on another node", i.Host, index, sv.id)
		}
		agent = nodes[at].Agent
	}
	if r.Agent != "" && r.Agent != agent {
		return "", invalid("/to", "%s has the mode global, so instance %d stays on %s", sv.id, index, i.Host)
	}
	return agent, nil
}

// staysOnNode reports whether a move leaves the instance i on its node, as a global service requires. i may be nil.
func (m *Move) staysOnNode(i *Instance) bool {
	target := &Instance{Agent: m.Agent, Host: m.Host}
	if m.Standby != nil {
		target = m.Standby
	}
	return i != nil && (i.Agent == target.Agent || i.Lost && i.Host == target.Host)
}
