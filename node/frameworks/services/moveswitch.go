package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// obstacleOnTarget returns why an instance, which may be nil, could not start on the target of its move, or "". The
// target and the constraints may have changed while the data was being copied.
func (mv *mover) obstacleOnTarget(sv *Service, m *protection.Move, i *Instance) string {
	if i == nil || i.Agent == m.Secondary.Agent {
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
		mv.timers.Schedule(now.Add(agentPollInterval), func() {
			m.Rechecking = false
			mv.changed[m.Service] = true
		})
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
	if i == nil || m.SourceDown || (!sv.ready(i) && !sv.isBehind(i)) {
		return "" // stopping it makes the service no less available
	}
	// In a rollout, the instance restarts with the image that it already has.
	if !sv.inRollout() && !mv.images.hasImages(sv, m.Secondary.Agent, m.Secondary.Host) {
		return cmp.Or(sv.describePulls(), "pulling the image on "+m.Secondary.Host)
	}
	return sv.newBudget(sv.takeCensus(now)).obstacle(i, switching)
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

// switchVolumes gives the index to the secondary volumes. The old instance has no task, and may be nil. All records that
// change here reach the store in one write.
func (mv *mover) switchVolumes(now time.Time, sv *Service, m *protection.Move, old *Instance) {
	next := m.Secondary

	// 1. Backups and standby copies follow the switch while the move still describes both sets of volumes.
	mv.backups.followSwitch(now, sv, m)
	previous := sv.residentAt(m.Index)
	mv.standbys.handOver(sv, m, next)

	// 2. If an earlier move retains the new volumes, take them from it first, because removing it would destroy them.
	if _, holder := mv.withSecondary(next.ID()); holder != m {
		holder.Secondary = nil
		mv.remove(sv, holder)
	}
	m.From = nil
	m.SourceDown = false

	// 3. Exchange the instances.
	sv.succeed(m.Index, old, next)
	if sv.volume != nil {
		if previous != nil && previous.Agent == instance.UnknownAgent {
			mv.restartEarlyReaders(now, sv, next)
		}
		sv.finishVolumeSwitch(previous, next)
		mv.standbys.recoverer.acceptCopy(next)
	}
	sv.forgetLeftBehind(next.TaskIDs()...)
	sv.index(next)
	mv.storeInstance(next)

	// 4. The move now retains the old volumes.
	m.Complete(now, old, next)
	m.Successor = next.ID()
	mv.store(m)

	// 5. Start the instance without a delay. The old data may have caused its failures.
	sv.Delay = 0
	sv.BackoffUntil = time.Time{}
	if f := sv.LastFailure; f != nil && old != nil && placement.InstanceOfTask(f.Task) == old.ID() {
		sv.LastFailure = nil
	}
	delete(sv.nodeFailures, next.Agent)
	sv.store()
	mv.driver.Revive()
}

// succeed lets next inherit an index, and deletes the records that it replaces. old may be nil.
func (sv *Service) succeed(index int, old, next *Instance) {
	if old != nil {
		next.Cost = old.Cost
	}
	if i := sv.residentAt(index); i != nil && sv.rollout != nil { // only its wave changes a node's version
		next.Version = i.Version
		next.Config = i.Config
		next.NodeValues = i.NodeValues
	}
	sv.promoteVolumes(next, index)
	next.Index = index
	next.KillPending = false
	next.Failing = false
	next.AgentMissing = false

	// An index that was scaled away stays so, and one that has exited does not start again.
	next.Spare = true
	for _, other := range sv.instancesAt(index) {
		next.Spare = next.Spare && other.Spare
		next.Exit = other.Exit
		if other == old || other.Vacant() || other.Lost {
			sv.deleteInstance(other)
		}
	}
}
