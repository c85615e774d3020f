package storage

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// A protected copy keeps its index when its node is declared gone. It is then lost, and its index waits until it is
// restored, wiped or given another copy, or until the copy is offered again. A service can have further reasons to wait.

func (vol *Volume) hasBackups() bool {
	return vol.latest() != nil && vol.latest().Backup != nil && vol.latest().IsResident()
}

// replacementOf looks up the replacement of a copy's node. See placement.Members.
func (cat *core) replacementOf(c *Copy) (successor string, declared bool) {
	if c.Agent == instance.UnknownAgent {
		return "", false
	}
	return cat.policy.Replacement(c.Agent, c.Host)
}

// successorOf returns the agent that has replaced a copy's node, or "".
func (cat *core) successorOf(c *Copy) string {
	successor, _ := cat.replacementOf(c)
	return successor
}

// isNodeGone reports whether an operator has declared a copy's node gone, or has replaced the machine.
func (cat *core) isNodeGone(c *Copy) bool {
	cat.agents.Refresh()
	if cat.agents.IsGone(c.Agent) {
		return true
	}
	_, known := cat.agents.ByID[c.Agent]
	return !known && cat.successorOf(c) != ""
}

// IsProtected reports whether the volume has or wants backups or standby copies.
func (vol *Volume) IsProtected() bool {
	return vol.isCaptured() || len(vol.passive) > 0
}

// hasAwaitedCopies reports whether an index of a global service may be waiting for the replacement of its machine.
func (vol *Volume) hasAwaitedCopies() bool {
	return slices.ContainsFunc(vol.liveCopies(), func(live *Copy) bool {
		m, known := vol.agents.ByID[live.Agent]
		return live.IsLost() || !known || m.State == agents.Unreachable
	})
}

// downMatcher returns a function that reports whether a live copy's node is gone or does not respond.
func (cat *core) downMatcher() func(*Copy) bool {
	cat.agents.ResetLiveness()
	return func(c *Copy) bool { return c.IsLost() || c.isCutOff() || !cat.agents.Responds(c.Agent) }
}

// markLost records that the node with a live copy is gone.
func (vol *Volume) markLost(c *Copy) {
	if !c.IsLost() || !c.isIdle() {
		vol.observe(c, nodeGone)
		if c.user != nil {
			vol.owner.Suspend(c.user)
		}
		vol.backups.cancelDue(vol, c.Index)
	}
	if c.user != nil {
		c.user.AgentMissing = true
	}
	vol.markChanged(vol.id)
}

// displaced reports whether a global service runs on other volumes on a spare's host. Nothing waits for such a spare.
func (vol *Volume) displaced(live *Copy) bool {
	if !live.isSpare() || vol.latest() == nil || !vol.latest().IsGlobal() {
		return false
	}
	for _, other := range vol.liveCopies() {
		if other.Host == live.Host && other.generation > live.generation {
			return true
		}
	}
	return false
}

// describeLoss explains why an instance with lost volumes does not start, and what a user can do.
func (vol *Volume) describeLoss(live *Copy) string {
	text, flag := vol.lossCause(live), fmt.Sprint("--index ", live.Index)
	if vol.activeMove(live.Index) != nil {
		return text + ", and is being restored"
	}
	if vol.latest() != nil && vol.latest().IsGlobal() {
		text, flag = text+", and needs a node of that name", "--node "+live.Host
	}
	if live.Agent != instance.UnknownAgent {
		text += fmt.Sprintf(" (if that worker has joined again with its disk, `muster node accept %s` is enough)",
			live.Host)
	}
	if v, found := vol.newestCopy(live); found {
		return fmt.Sprintf("%s; %s has a copy: run `muster volume recover %s %s`", text, v.Host, vol.id, flag)
	}
	if !vol.hasBackups() {
		text, flag = text+", and has no scheduled backups", "FILE "+flag
	}
	// Launches call this too, so it does not search the nodes for orphans as explainLoss does.
	return fmt.Sprintf("%s: run `muster volume restore %s %s`, or %s; first check `muster volume show %[2]s` for copies",
		text, vol.id, flag, vol.howToStartEmpty(live.Index))
}

// restoresAutomatically reports whether the scheduler should start the restore of a lost instance. A restore that has
// failed is not repeated until a user has canceled it, or its target is gone.
func (vol *Volume) restoresAutomatically(live *Copy, replaced bool) bool {
	return live.IsLost() && (replaced || vol.restoresOnLoss()) &&
		(vol.owner == nil || !vol.owner.BlocksMove(live.Index)) && !live.manual &&
		!slices.ContainsFunc(vol.moves, func(m *Move) bool {
			failed := m.Kind != Relocation && m.Phase == Failed && m.Source == live.ID()
			return m.Index == live.Index && (m.Active() || (failed && !vol.isNodeGone(m.target())))
		})
}

func (vol *Volume) restoresOnLoss() bool {
	return vol.hasBackups() && vol.latest().Backup.OnLoss == definition.RestoreOnLoss
}

// RestoresByItself reports whether a lost instance's data should be restored without a user, on a node that has replaced
// its machine or on any other.
func (vol *Volume) RestoresByItself(i *instance.Instance, onReplacement bool) bool {
	return vol.restoresAutomatically(vol.copyOf(i), onReplacement) && !vol.isSetInDoubt(i.Index)
}

// RestoreRequest returns the request for the node on which a lost instance of a replicated service is restored.
func (vol *Volume) RestoreRequest(i *instance.Instance) *placement.Request {
	r := vol.moveRequest(i.Index, "-")
	beside, successor := vol.agentOfCompanions(i.Index), vol.successorOf(vol.copyOf(i))
	r.Exclude = func(agent string) string {
		if beside != "" && agent != beside {
			return "the volumes that it must run with are on another node"
		}
		if agent == successor || vol.restoresOnLoss() {
			return ""
		}
		return "it is not the replacement of " + i.Host
	}
	return r
}

// RestoreLost gives a lost instance its newest data on an offered node, if there is any.
func (vol *Volume) RestoreLost(now time.Time, i *instance.Instance, o *placement.Offer, b *placement.Batch) {
	r, possible := vol.backups.recoveryRequest(vol, vol.copyOf(i))
	if !possible || vol.mover.checkUnread(r.from.Instance) != nil {
		return
	}
	if m := vol.mover.createAutomatic(now, vol, i.Index, r, *o.Node); !m.InPlace() {
		vol.mover.reserveSecondary(now, vol, m, b)
	}
}

// DescribeLoss explains why an instance with lost volumes does not start, and what a user can do.
func (vol *Volume) DescribeLoss(i *instance.Instance) string { return vol.describeLoss(vol.copyOf(i)) }

// settingsWait is how long a replacement may take to receive its stored settings.
const settingsWait = 15 * time.Minute

// awaitsSettings reports whether a failed restore should be retried, because it reads a directory on a replacement.
// The stored settings that allow access to the directory arrive only after the machine has joined.
func (mv *mover) awaitsSettings(now time.Time, vol *Volume, m *Move) bool {
	live := vol.liveAt(m.Index)
	return m.Kind == Restore && live != nil && live.IsLost() && mv.successorOf(live) == m.Agent && vol.hasBackups() &&
		m.Archive == vol.latest().Backup.To && path.IsAbs(m.Archive) && now.Sub(m.Started).Abs() < settingsWait
}

// restoreAgent returns the agent on which an instance of a global service is restored: its own, or the replacement of
// its lost node.
func (mv *mover) restoreAgent(vol *Volume, index int, r MoveRequest) (string, error) {
	live := vol.liveAt(index)
	switch {
	case r.Kind == Relocation:
		return "", errGlobal(vol, r.Kind)
	case live == nil:
		return "", invalid("/index", "%s has no instance %d: choose a node with --node", vol.id, index)
	case mv.downMatcher()(live) && !live.IsLost() && !vol.isMissingOnHeir(live):
		return "", invalid("/node", "%s is unreachable: if it is lost, run `muster node replace %[1]s`, or "+
			"`muster node gone %s` if its replacement has already joined. To read the newest copy now, "+
			"run `muster volume backup %s FILE --index %d`", live.Host, live.Agent, vol.id, index)
	}
	agent, nodes := live.Agent, mv.agents.List()
	if live.IsLost() || live.isCutOff() {
		at := slices.IndexFunc(nodes, func(m agents.Member) bool {
			return m.Host == live.Host && m.State == agents.Active && len(vol.live.OnAgent[m.Agent]) == 0
		})
		if at < 0 {
			return "", invalid("/node", "no node named %s is waiting for instance %d of %s: join a replacement with "+
				"that name, or restore the backup by its full name on another node", live.Host, index, vol.id)
		}
		agent = nodes[at].Agent
	}
	if r.Agent != "" && r.Agent != agent {
		return "", invalid("/to", "%s has the mode global, so instance %d stays on %s: to read its data elsewhere, "+
			"run `muster volume backup %[1]s FILE --index %[2]d`", vol.id, index, live.Host)
	}
	return agent, nil
}

func errGlobal(vol *Volume, kind string) error {
	return invalid("/service", "%s has the mode global, which does not support a %s", vol.id, kind)
}

// currentAgent returns the agent that has the volumes of a record without a task. A machine gets a new agent ID after
// maintenance, and keeps its host name. Its report alone is not trusted, because it could name any volume.
func (cat *core) currentAgent(c *Copy) string {
	cat.agents.Refresh()
	if _, known := cat.agents.ByID[c.Agent]; known {
		return c.Agent
	}
	if IsGroupVolume(c.Service) && cat.successorOf(c) == "" { // the worker asks the node for the copy
		return cmp.Or(cat.heirOf(c), c.Agent)
	}
	if _, r, found := placement.FindReservation(cat.agents.RecentMachines(cat.now), c.ID()); found {
		if m, known := cat.agents.ByID[r.Agent]; known && m.Host == c.Host {
			return r.Agent
		}
	}
	return c.Agent
}
