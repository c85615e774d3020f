package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/registry/gate"
)

// obstacleOnTarget returns why an instance, which may be nil, could not start on the target of its move, or "". The
// target and the constraints may have changed while the data was being copied.
func (mv *mover) obstacleOnTarget(sv *Service, m *protection.Move, i *Instance) string {
	if i == nil || i.Agent == m.Secondary.Agent || mv.policy.Agents == nil {
		return ""
	}
	mv.refreshAgents()
	target, known := mv.agentTable.byID[m.Secondary.Agent]
	switch {
	case !known:
		return m.Secondary.Host + " is no longer in the cluster"
	case target.state != agentActive:
		return fmt.Sprintf("%s is %s", target.Host, target.state)
	}
	if why := sv.moveRequest(m.Index, target.Agent).ExclusionReason(target.Node); why != "" {
		return fmt.Sprintf("the constraints now exclude %s (%s)", target.Host, why)
	}
	return ""
}

// recheckSoon reconciles a waiting move again, because no event announces that its target is back.
func (mv *mover) recheckSoon(now time.Time, m *protection.Move) {
	if !m.Rechecking {
		m.Rechecking = true
		mv.timers.Schedule(now.Add(agentPollInterval), func() { m.Rechecking, mv.changed[m.Service] = false, true })
	}
}

// obstacleToStop returns why an instance, which may be nil, cannot stop for a move yet, or "".
func (mv *mover) obstacleToStop(now time.Time, sv *Service, m *protection.Move, i *Instance) string {
	if why := mv.obstacleOnTarget(sv, m, i); why != "" {
		mv.recheckSoon(now, m)
		return why
	}
	if sv.volume != nil {
		return mv.obstacleForUsers(sv, m, i)
	}
	if i == nil || !sv.ready(i) && !sv.isBehind(i) || m.SourceDown {
		return ""
	}
	// In a rollout, the instance restarts with the image that it already has.
	if !sv.inRollout() && !mv.images.hasImages(sv, m.Secondary.Agent, m.Secondary.Host) {
		return cmp.Or(sv.describePulls(), "pulling the image on "+m.Secondary.Host)
	}
	return sv.newBudget(sv.takeCensus(now)).obstacle(i, switching)
}

func (mv *mover) stop(now time.Time, sv *Service, m *protection.Move, i *Instance) {
	switch {
	case i == nil, i.Lost, m.SourceDown && i.ID() == m.Source:
		mv.seal(now, m)
	case sv.volume != nil && !mv.stopUsers(now, sv, i):
	case i.Phase() == instance.Dormant:
		mv.fenceVolumes(i)
		m.Phase, m.Source = protection.Finalizing, i.ID()
		mv.store(m)
	case i.Phase() != instance.Stopping:
		mv.kill(now, i)
	}
}

// heldForMove reports whether a move forbids starting a task with the given index.
func (sv *Service) heldForMove(index int) bool {
	return slices.ContainsFunc(sv.moves, func(m *protection.Move) bool {
		return m.Index == index && m.HasReached(protection.Stopping)
	})
}

// holdMovingSlots keeps instances that are switching their volumes from starting.
func (sv *Service) holdMovingSlots() {
	if slices.ContainsFunc(sv.moves, (*protection.Move).Active) {
		sv.steady = false // each instance that becomes ready can unblock a move
		sv.open = slices.DeleteFunc(sv.open, func(sl *slot) bool { return sv.heldForMove(sl.index) })
	}
}

// switchVolumes gives the index to the secondary volumes. The old instance has no task, and may be nil.
func (mv *mover) switchVolumes(now time.Time, sv *Service, m *protection.Move, old *Instance) {
	mv.backups.followSwitch(now, sv, m)
	next, previous := m.Secondary, sv.residentAt(m.Index)
	mv.standbys.handOver(sv, m, next)
	if _, holder := mv.withSecondary(next.ID()); holder != m { // the volumes were retained by an earlier move
		holder.Secondary = nil
		mv.remove(sv, holder)
	}
	m.From, m.SourceDown = nil, false
	if old != nil {
		next.Cost = old.Cost
	}
	if i := sv.residentAt(m.Index); i != nil && sv.rollout != nil { // only its wave changes a node's version
		next.Version, next.Config, next.NodeValues = i.Version, i.Config, i.NodeValues
	}
	sv.promoteVolumes(next, m.Index)
	next.Index, next.Spare, next.KillPending, next.Failing, next.AgentMissing = m.Index, true, false, false, false
	for _, other := range sv.instancesAt(m.Index) {
		next.Spare, next.Exit = next.Spare && other.Spare, other.Exit
		if other == old || other.Vacant() || other.Lost {
			sv.deleteInstance(other)
		}
	}
	if sv.volume != nil {
		if previous != nil && previous.Agent == instance.UnknownAgent {
			mv.restartEarlyReaders(now, sv, next)
		}
		sv.finishVolumeSwitch(previous, next)
	}
	sv.forgetLeftBehind(next.TaskIDs()...)
	sv.index(next)
	mv.storeInstance(next)
	if m.Reverting {
		m.Kind, m.Reverting, m.Transfer, m.Stopped = protection.Revert, false, protection.Transfer{}, now
	}
	m.FromHost = ""
	if old != nil {
		m.FromHost = old.Host
	}
	m.Agent, m.Host, m.Secondary, m.Trimming = next.Agent, next.Host, old, protection.TrimUnstarted
	if mv.policy.SupportsFormat(gate.V3) { // an earlier leader may have started the move without that check
		m.Successor = next.ID()
	}
	m.Phase, m.Finished, m.Error = protection.Switched, now, ""
	mv.store(m)
	sv.Delay, sv.BackoffUntil = 0, time.Time{} // the old data may have caused the failures
	if f := sv.LastFailure; f != nil && old != nil && placement.InstanceOfTask(f.Task) == old.ID() {
		sv.LastFailure = nil
	}
	delete(sv.nodeFailures, next.Agent)
	sv.store()
	mv.driver.Revive()
}
