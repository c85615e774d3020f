package services

import (
	"fmt"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// An instance with scheduled backups does not start empty when its node is declared gone. It stays dormant and keeps
// its index, with Lost set, until it is restored, wiped or given other volumes, or until its volumes are offered again.
// The same applies to every instance with volumes on a node that an admin replaces, and on any node if the setting
// lost_volumes is "wait", unless the service is self-replicating.

func (sv *Service) hasBackups() bool {
	return sv.App != nil && sv.App.Backup != nil && sv.App.IsResident()
}

// replacementOf looks up the replacement of an instance's node. See placement.Members.
func (s *state) replacementOf(i *Instance) (successor string, declared bool) {
	if i.Agent == instance.UnknownAgent {
		return "", false
	}
	return s.policy.Replacement(i.Agent, i.Host)
}

// successorOf returns the agent that has replaced an instance's node, or "".
func (s *state) successorOf(i *Instance) string {
	successor, _ := s.replacementOf(i)
	return successor
}

// waitsIfLost reports whether an instance must not start empty once its node is gone.
func (sv *Service) waitsIfLost(i *Instance) bool {
	if sv.volume != nil || sv.hasBackups() || sv.wantsStandby() || len(sv.copies.byID) > 0 {
		return true
	}
	_, declared := sv.replacementOf(i)
	return sv.protectsVolumes() || declared && !sv.selfReplicating()
}

// markLost records that the node with an instance's volumes is gone.
func (bs *backupSchedule) markLost(sv *Service, i *Instance) {
	if !i.Lost || !i.Dormant {
		i.Lost = true
		sv.suspend(i)
		if r := bs.records[sv.id]; r != nil && r.Instances[i.Index] != nil {
			r.Instances[i.Index].Due, r.Instances[i.Index].Error = false, ""
			bs.storeResult(sv.id, i.Index)
		}
		bs.store(sv.id)
	}
	i.AgentMissing, bs.changed[sv.id] = true, true
}

// findLostSpares notices spare volumes that have returned. No launch would, because they wait for no offer.
func (u updater) findLostSpares() {
	for _, i := range u.Instances {
		if !i.Lost || !i.Spare || u.activeMove(i.Index) != nil {
			continue
		}
		if agent := u.currentAgent(i); agent != i.Agent {
			i.Agent, i.AgentMissing, i.Lost = agent, false, false
			u.untrack(i)
			u.storeInstance(i)
		}
	}
}

// displaced reports whether a global service runs on other volumes on a spare's host. Nothing waits for such a spare.
func (sv *Service) displaced(i *Instance) bool {
	if !i.Spare || sv.App == nil || !sv.App.IsGlobal() {
		return false
	}
	for _, other := range sv.Instances {
		if other.Host == i.Host && other.Resident() && other.Generation > i.Generation {
			return true
		}
	}
	return false
}

// describeLoss explains why an instance with lost volumes does not start, and what a user can do.
func (sv *Service) describeLoss(i *Instance) string {
	text, flag := sv.lossCause(i), fmt.Sprint("--index ", i.Index)
	if sv.activeMove(i.Index) != nil {
		return text + ", and is being restored"
	}
	if sv.global != nil {
		text, flag = text+", and needs a node of that name", "--node "+i.Host
	}
	if i.Agent != instance.UnknownAgent {
		text += fmt.Sprintf(" (if that worker has joined again with its disk, `muster node accept %s` is enough)", i.Host)
	}
	if v, found := sv.newestCopy(i); found {
		return fmt.Sprintf("%s; %s has a copy: run `muster volume recover %s %s`", text, v.Host, sv.id, flag)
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
	return i.Lost && (replaced || sv.restoresOnLoss()) &&
		!sv.canariesBlockMoves(i) && !i.ManualRestore && !slices.ContainsFunc(sv.moves, func(m *protection.Move) bool {
		failed := m.Kind != protection.Relocation && m.Phase == protection.Failed && m.Source == i.ID()
		return m.Index == i.Index && (m.Active() || failed)
	})
}

func (sv *Service) restoresOnLoss() bool {
	return sv.hasBackups() && sv.App.Backup.OnLoss == definition.RestoreOnLoss
}

// restoreLost gives a lost instance its newest data on an offered node, if there is any.
func (p placer) restoreLost(i *Instance, o *placement.Offer) {
	if r, possible := p.backups.recoveryRequest(p.Service, i); possible && p.mover.checkUnread(r.from.Instance) == nil {
		if m := p.mover.create(p.now, p.Service, i.Index, r, *o.Node); !m.InPlace() {
			p.mover.reserveSecondary(p.now, p.Service, m, p.batch)
		}
	}
}

// settingsWait is how long a replacement may take to receive its stored settings.
const settingsWait = 15 * time.Minute

// awaitsSettings reports whether a failed restore should be retried, because it reads a directory on a replacement.
// The stored settings that allow access to the directory arrive only after the machine has joined.
func (mv *mover) awaitsSettings(now time.Time, sv *Service, m *protection.Move) bool {
	i := sv.residentAt(m.Index)
	return m.Kind == protection.Restore && i != nil && i.Lost && mv.successorOf(i) == m.Agent && sv.hasBackups() &&
		m.Archive == sv.App.Backup.To && path.IsAbs(m.Archive) && now.Sub(m.Started).Abs() < settingsWait
}

// awaitsRestore reports whether a dormant instance must not start because its volumes are lost. It starts the restore
// if the definition asks for that.
func (p placer) awaitsRestore(i *Instance) bool {
	if !i.Lost || p.batch.OfferWithReservation(i.ID(), i.Agent) != nil && p.activeMove(i.Index) == nil {
		return false
	}
	if successor := p.successorOf(i); p.restoresAutomatically(i, successor != "") {
		r := p.moveRequest(i.Index, "-")
		beside := p.agentOfCompanions(i.Index)
		r.Exclude = func(agent string) string {
			if beside != "" && agent != beside {
				return "the volumes that it must run with are on another node"
			}
			if agent == successor || p.restoresOnLoss() {
				return ""
			}
			return "it is not the replacement of " + i.Host
		}
		r.Refusals, r.MaxRefusals, r.Since, r.HomeRegion = p.refusals, minRefusalsPerService, p.since, p.policy.HomeRegion
		if o := p.batch.Choose(r); o != nil {
			p.restoreLost(i, o)
		}
	}
	return true
}

// predecessors returns the instances of a global service whose awaited volumes are on missing nodes, by host name. A
// new node with such a name is that machine's replacement.
func (sv *Service) predecessors() map[string]*Instance { return sv.onMissingNodes(true) }

func (sv *Service) onMissingNodes(awaited bool) map[string]*Instance {
	if sv.Active == nil || !sv.Active.IsResident() {
		return nil
	}
	found := map[string]*Instance{}
	for _, i := range sv.instancesInScope() {
		m, known := sv.agentTable.byID[i.Agent]
		missing := i.Lost || i.Resident() && (!known || m.state == agentUnreachable)
		if missing && awaited == (i.Lost || sv.waitsIfLost(i)) {
			if other := found[i.Host]; other == nil || i.Generation >= other.Generation { // an attach leaves a spare behind
				found[i.Host] = i
			}
		}
	}
	return found
}

// holdReplacement records why a global service does not start on the node that replaces the one of instance i. It
// starts the restore if the definition asks for that.
func (p placer) holdReplacement(i *Instance, o *placement.Offer) {
	if p.restoresAutomatically(i, p.successorOf(i) == o.Node.Agent) && p.recoverer.recoveryHold(p.Service, i.Index) == "" {
		p.restoreLost(i, o)
	}
	text := p.describeLoss(i)
	if !i.Lost {
		text = fmt.Sprintf("instance %d has its volume on an earlier node of this name: if that is lost, run "+
			"`muster node gone %s`", i.Index, i.Agent)
		p.track(i, i.TaskIDs()) // the task of a spare instance is not polled otherwise
	}
	p.refuse(p.now, o.Node.Agent, o.Node.Host, text)
}

// restoreAgent returns the agent on which an instance of a global service is restored: its own, or the replacement of
// its lost node.
func (mv *mover) restoreAgent(sv *Service, index int, r MoveRequest) (string, error) {
	i := sv.residentAt(index)
	switch {
	case r.Kind == protection.Relocation:
		return "", errGlobal(sv, r.Kind)
	case i == nil:
		return "", invalid("/index", "%s has no instance %d: choose a node with --node", sv.id, index)
	case i.CutOff() && !i.Lost:
		return "", invalid("/node", "%s is unreachable: if it is lost, run `muster node replace %[1]s`, or "+
			"`muster node gone %s` if its replacement has already joined. To read the newest copy now, "+
			"run `muster volume backup %s FILE --index %d`", i.Host, i.Agent, sv.id, index)
	}
	agent, nodes := i.Agent, mv.agentTable.list()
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
		return "", invalid("/to", "%s has the mode global, so instance %d stays on %s: to read its data elsewhere, "+
			"run `muster volume backup %[1]s FILE --index %[2]d`", sv.id, index, i.Host)
	}
	return agent, nil
}

func errGlobal(sv *Service, kind string) error {
	return invalid("/service", "%s has the mode global, which does not support a %s", sv.id, kind)
}

// abandon removes an instance whose agent was declared gone. A new instance with the same index gets new volumes on
// another agent. The old volumes are not destroyed, so they can be attached again if the machine returns.
//
// If waitsIfLost applies, the instance waits instead, unless its volumes were never created.
func (bs *backupSchedule) abandon(sv *Service, i *Instance) {
	if phase := i.VolumePhase(); phase == instance.Lost || sv.waitsIfLost(i) && phase != instance.Unverified {
		bs.markLost(sv, i)
		return
	}
	if !i.Unverified {
		sv.expectEmptyStart(i)
	}
	sv.deleteInstance(i)
	sv.keepIndex(i)
}
