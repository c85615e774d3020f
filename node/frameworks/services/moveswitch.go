package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/offers/registry/gate"
)

// obstacleOnTarget returns why an instance, which may be nil, could not start on the target of its move, or "". The
// target and the constraints may have changed while the data was being copied.
func (s *Scheduler) obstacleOnTarget(sv *Service, m *Move, i *Instance) string {
	if i == nil || i.Agent == m.Standby.Agent || s.policy.Agents == nil {
		return ""
	}
	s.refreshAgents()
	target, known := s.agentTable.byID[m.Standby.Agent]
	switch {
	case !known:
		return m.Standby.Host + " is no longer in the cluster"
	case target.state != agentActive:
		return fmt.Sprintf("%s is %s", target.Host, target.state)
	}
	if why := s.moveRequest(sv, m.Index, target.Agent).ExclusionReason(target.Node); why != "" {
		return fmt.Sprintf("the constraints now exclude %s (%s)", target.Host, why)
	}
	return ""
}

// recheckSoon reconciles a waiting move again, because no event announces that its target is back.
func (s *Scheduler) recheckSoon(now time.Time, m *Move) {
	if !m.rechecking {
		m.rechecking = true
		s.timers.Schedule(now.Add(agentPollInterval), func() { m.rechecking, s.changed[m.Service] = false, true })
	}
}

// obstacleToStop returns why an instance, which may be nil, cannot stop for a move yet, or "".
func (s *Scheduler) obstacleToStop(now time.Time, sv *Service, m *Move, i *Instance) string {
	if why := s.obstacleOnTarget(sv, m, i); why != "" {
		s.recheckSoon(now, m)
		return why
	}
	if i == nil || !sv.ready(i) {
		return ""
	}
	// In a rollout, the instance restarts with the image that it already has.
	if !sv.inRollout() && !s.hasImages(sv, m.Standby.Agent, m.Standby.Host) {
		return cmp.Or(sv.describePulls(), "pulling the image on "+m.Standby.Host)
	}
	return sv.newBudget(sv.takeCensus(now)).obstacle(i, switching)
}

func (s *Scheduler) stopForMove(now time.Time, sv *Service, m *Move, i *Instance) {
	switch {
	case i == nil, i.Lost:
		s.switchVolumes(now, sv, m, nil)
	case i.Dormant:
		s.fenceVolumes(i)
		m.Phase, m.Source = Finalizing, i.ID()
		s.storeMove(m)
	case i.Killed.IsZero():
		s.kill(now, i)
	}
}

// heldForMove reports whether a move forbids starting a task with the given index.
func (sv *Service) heldForMove(index int) bool {
	return slices.ContainsFunc(sv.moves, func(m *Move) bool {
		return m.Index == index && (m.Phase == Stopping || m.Phase == Finalizing)
	})
}

// holdMovingSlots keeps instances that are switching their volumes from starting.
func (sv *Service) holdMovingSlots() {
	if slices.ContainsFunc(sv.moves, (*Move).Active) {
		sv.steady = false // each instance that becomes ready can unblock a move
		sv.open = slices.DeleteFunc(sv.open, func(sl *slot) bool { return sv.heldForMove(sl.index) })
	}
}

// switchVolumes gives the index to the standby volumes. The old instance has no task, and may be nil.
func (s *Scheduler) switchVolumes(now time.Time, sv *Service, m *Move, old *Instance) {
	next := m.Standby
	if old != nil {
		next.cost = old.cost
	}
	if i := sv.residentAt(m.Index); i != nil && sv.rollout != nil { // only its wave changes a node's version
		next.Version, next.Config, next.NodeValues = i.Version, i.Config, i.NodeValues
	}
	s.promoteVolumes(sv, next, m.Index)
	next.Index, next.Spare, next.KillPending, next.Failing, next.agentMissing = m.Index, true, false, false, false
	for _, other := range sv.instancesAt(m.Index) {
		next.Spare, next.Exit = next.Spare && other.Spare, other.Exit
		if other == old || other.vacant() || other.Lost {
			s.deleteInstance(sv, other)
		}
	}
	s.index(sv, next)
	s.storeInstance(next)
	if m.Reverting {
		m.Kind, m.Reverting, m.Transfer = Revert, false, Transfer{}
	}
	if m.FromHost = ""; old != nil {
		m.FromHost = old.Host
	}
	m.Agent, m.Host, m.Standby, m.trimming = next.Agent, next.Host, old, trimUnstarted
	if s.policy.SupportsFormat(gate.V3) { // an earlier leader may have started the move without that check
		m.Successor = next.ID()
	}
	m.Phase, m.Finished, m.Error = Switched, now, ""
	s.storeMove(m)
	sv.Delay, sv.BackoffUntil = 0, time.Time{} // the old data may have caused the failures
	s.storeService(sv)
	s.driver.Revive()
}
