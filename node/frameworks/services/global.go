package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// A global service has one slot for each matching agent. Its instances never move: they are replaced in place, and the
// old task terminates before the new one starts.

// fullNodeWait is how long a deployment of a global service waits for a node that has no room for it. The instance
// still starts when the node has room.
const fullNodeWait = 15 * time.Second

// globalState is the result of the last reconciliation of a global service.
type globalState struct {
	settledFor *app.App            // the active definition, if a deployment of it may finish
	waiting    map[string]*slot    // open slots by agent ID
	skipped    map[string][]string // host names of matching nodes that cannot start an instance, by reason
	blocked    bool                // an update waits for unavailable instances
	held       map[int]*app.App    // the earlier definitions that instances keep for now, by index
	unresolved map[string]string   // why a node lacks one of its NodeValues, by agent ID
	wave       waveProgress

	staleValues  map[string]bool // the agents whose NodeValues have changed
	outOfScope   int             // number of ready, current instances that were not visited
	basis        scopeBasis
	predecessors map[string]*Instance // the result of that method
}

// instance returns the instance in a slot of a global service, or nil.
func (sl *slot) instance() *Instance {
	if len(sl.all) == 0 {
		return nil
	}
	return sl.all[0]
}

// convergeGlobal is the part of converge for a global service.
func (s *Scheduler) convergeGlobal(now time.Time, sv *Service) {
	s.refreshAgents()
	g := &globalState{waiting: map[string]*slot{}, skipped: map[string][]string{}}
	sv.global, g.held, g.unresolved = g, map[int]*app.App{}, map[string]string{}
	nodes, instances := s.nodesInScope(sv), sv.instancesInScope()
	g.outOfScope = len(sv.Instances) - len(instances)
	byAgent := s.assignAgents(now, sv, instances)
	matches := placement.Matcher(sv.Active)
	var slots []*slot // the slots on active agents
	count := g.outOfScope + len(byAgent)
	for _, m := range nodes {
		i := byAgent[m.Agent]
		switch {
		case i == nil && !matches(m.Node):
		case m.state != agentActive:
			g.skipped[string(m.state)] = append(g.skipped[string(m.state)], m.Host)
		case i == nil:
			slots, count = append(slots, &slot{index: noIndex, agent: m.Agent}), count+1
		case i.cutOff() && !i.Dormant:
			g.skipped[string(agentUnreachable)] = append(g.skipped[string(agentUnreachable)], m.Host)
		case i.evacuation != driver.NoEvacuation && !i.Dormant && i.Killed.IsZero(): // a replacement could not start
			g.skipped["in maintenance"] = append(g.skipped["in maintenance"], m.Host)
		default:
			slots = append(slots, &slot{index: i.Index, agent: m.Agent, all: []*Instance{i}})
		}
	}
	s.setCount(sv, count)
	g.basis, g.predecessors = s.currentBasis(sv), s.predecessors(sv)
	s.holdUnresolved(sv, slots)
	if sv.rollout != nil {
		s.planRollout(now, sv, byAgent, slots)
	} else {
		s.chooseGlobalCanaries(sv, slots)
	}
	slots = s.compareNodeValues(now, sv, slots)
	if sv.problem == "" {
		s.replace(now, sv, sv.globalCensus(now, slots))
		sv.openGlobalSlots(now, slots)
	}
	delete(s.changed, sv.id) // everything that this function changed is already accounted for
	s.updateWaiting(now, sv)
	s.explainFullNodes(now, sv)
	if sv.globalSettled(now, slots) {
		g.settledFor = sv.Active
	}
}

// assignAgents keeps at most one instance on each matching agent, and retires all others. It returns the instances that
// stay, by agent ID.
func (s *Scheduler) assignAgents(now time.Time, sv *Service, instances []*Instance) map[string]*Instance {
	matches := placement.Matcher(sv.Active)
	byAgent, indexes := make(map[string]*Instance, len(instances)), make(map[int]bool, len(instances))
	slices.SortStableFunc(instances, func(a, b *Instance) int { // the instance to keep comes first
		return cmp.Or(compareBool(a.Spare, b.Spare), compareBool(b.resident(), a.resident()),
			cmp.Compare(sv.availability(b), sv.availability(a)))
	})
	for _, i := range instances {
		m, known := s.agentTable.byID[i.Agent]
		eligible := known && matches(m.Node) || !known && s.runsAdopted(i) // adoption precedes the agent's admission
		if known && s.holdUnmatched(sv, i, m, eligible) {
			eligible = true
		}
		stays := eligible && byAgent[i.Agent] == nil && !indexes[i.Index]
		switch {
		case !stays || m.state == agentActive || sv.exited(i):
		case i.Spare:
			stays = false
		case m.state == agentDeactivated:
			stays = !i.Dormant
		case m.state == agentDraining:
			stays = !i.Dormant && s.runsReplicas(i.Agent)
			sv.recheck = now.Add(agentPollInterval)
		}
		s.recordReplacedGroupVolumes(sv, i, !stays && (!known || m.state != agentActive))
		switch {
		case stays:
			byAgent[i.Agent], indexes[i.Index] = i, true
			s.reuse(i)
		case i.vacant():
			s.deleteInstance(sv, i)
		case !i.Spare:
			s.retire(now, sv, i)
		}
	}
	return byAgent
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// runsReplicas reports whether an agent runs an instance of a replicated service. Global instances leave a draining
// node last, because the other instances may need them, for example to ship logs or to unmount volumes.
func (s *Scheduler) runsReplicas(agent string) bool {
	hasTask := func(i *Instance) bool { return !i.Dormant }
	for _, other := range s.services {
		if a := other.Active; a != nil && !a.IsGlobal() && slices.ContainsFunc(other.placed.onAgent[agent], hasTask) {
			return true
		}
	}
	return false
}

// globalCensus is like takeCensus for the slots on active agents. It leaves out the tasks on nodes that do not respond.
func (sv *Service) globalCensus(now time.Time, slots []*slot) *census {
	c := &census{slots: slots}
	for _, sl := range slots {
		switch i := sl.instance(); {
		case i == nil || i.Dormant:
		case !i.Killed.IsZero():
			c.stopping = append(c.stopping, i)
		case sv.unresponsive[i.Agent]:
			sv.global.skipped["not responding"] = append(sv.global.skipped["not responding"], i.Host)
		default:
			c.classify(now, sv, sl, i)
		}
		if sl.current != nil {
			c.current = append(c.current, sl.current)
		}
	}
	return c
}

func (sv *Service) openGlobalSlots(now time.Time, slots []*slot) {
	for _, sl := range slots {
		if slices.ContainsFunc(sv.placed.onAgent[sl.agent], (*Instance).retiring) ||
			sv.heldForMove(sl.index) || slices.ContainsFunc(sl.all, sv.exited) {
			continue
		}
		sl.canary = sv.canaryIndexes[sl.index]
		if len(sl.all) > 0 {
			if sl.dormant = sl.all[0]; !sl.dormant.Dormant || sl.dormant.backingOff(now, sv.definitionFor(sl.index)) {
				continue
			}
		}
		sv.open, sv.global.waiting[sl.agent] = append(sv.open, sl), sl
	}
}

// explainFullNodes records a refusal for each node that the service waits for, and for no other node. A node without
// any free resources sends no offer that could be refused.
func (s *Scheduler) explainFullNodes(now time.Time, sv *Service) {
	if sv.refusals == nil {
		return
	}
	maps.DeleteFunc(sv.refusals, func(agent string, _ placement.Refusal) bool {
		return sv.global.waiting[agent] == nil
	})
	for agent := range sv.global.waiting {
		if _, known := sv.refusals[agent]; !known {
			sv.refusals[agent] = placement.Refusal{
				Agent: agent, Host: s.agentTable.byID[agent].Host, Time: now,
				Reason: placement.InsufficientCPUs, Text: "it has offered no free resources",
			}
		}
	}
}

// globalSettled reports whether a deployment may finish. Nodes that are unreachable, out of service or full are left
// behind, provided that the definition runs somewhere.
func (sv *Service) globalSettled(now time.Time, slots []*slot) bool {
	updated, deadline := sv.global.outOfScope, sv.since.Add(fullNodeWait)
	for _, sl := range slots {
		switch {
		case sv.global.held[sl.index] != nil:
		case len(sl.all) > 0 && sv.upToDate(sl.all[0]) && sv.ready(sl.all[0]), slices.ContainsFunc(sl.all, sv.exited):
			updated++
		case sv.rolloutSkips(sl.agent):
		case sv.global.waiting[sl.agent] == nil || sv.since.IsZero():
			return false
		case sl.dormant != nil && sv.upToDate(sl.dormant) && !sl.dormant.agentMissing: // the new version has failed
			return false
		case now.Before(deadline):
			sv.recheck = driver.Earliest(sv.recheck, deadline)
			return false
		}
	}
	retiring := slices.ContainsFunc(inScope(sv.scope, sv.placed), (*Instance).retiring)
	return !retiring && (updated > 0 || sv.Active.Instances == 0)
}

// placeGlobal starts an instance on each offered node that lacks one.
func (s *Scheduler) placeGlobal(now time.Time, sv *Service, b *placement.Batch) error {
	defer s.batchChanges(now, sv)()
	requests := map[*app.App]*placement.Request{}
	var unused []int
	s.resolveBackupHosts(now, sv)
	for _, o := range b.Offers() {
		sl := sv.global.waiting[o.Node.Agent]
		if sl == nil || sl.dormant == nil && s.adoptVolumes(sv, o) {
			continue
		}
		if i := sl.dormant; i != nil && i.resident() {
			if b.OfferWithReservation(i.ID(), i.Agent) == o || b.OfferWithReservation(i.ID(), i.Agent) == nil {
				if err := s.relaunch(now, sv, i, b); err != nil {
					return err
				}
			}
			if sv.Instances[i.Task] != i {
				delete(sv.global.waiting, o.Node.Agent)
			}
			continue
		}
		if i := sv.global.predecessors[o.Node.Host]; i != nil {
			s.holdReplacement(now, sv, i, b, o)
			continue
		}
		if s.refuseBesideConflict(now, sv, o.Node) {
			continue
		}
		a, err := s.forNode(sv.definitionFor(sl.index), sl.agent, sl.dormant)
		if err != nil {
			s.changed[sv.id] = true // converge reports the error
			continue
		}
		if requests[a] == nil {
			requests[a] = &placement.Request{App: a, Refusals: sv.refusals, CheckVolume: s.policy.CheckVolume}
		}
		if !b.Fits(requests[a], o) {
			continue
		}
		if sl.index == noIndex {
			if unused == nil {
				unused = sv.unusedIndexes(len(b.Offers()))
			}
			sl.index, unused = unused[0], unused[1:]
		}
		if err := s.launchOn(now, sv, b, requests[a], o, sl); err != nil {
			return err
		}
		delete(sv.global.waiting, o.Node.Agent)
	}
	return nil
}

// adoptVolumes handles a machine that has registered under a new agent ID, and still has the volumes of one of the
// service's instances. It reports whether the offer holds such volumes.
func (s *Scheduler) adoptVolumes(sv *Service, o *placement.Offer) bool {
	for _, id := range o.Reservations() {
		if placement.ServiceOf(id) != sv.id {
			continue
		}
		i := s.instance(id)
		if i != nil && i.Dormant && i.Agent != o.Node.Agent && !(i.Lost && sv.activeMove(i.Index) != nil) {
			i.Agent, i.agentMissing, i.Lost = o.Node.Agent, false, false
			s.storeInstance(i)
			delete(sv.global.waiting, o.Node.Agent)
			s.changed[sv.id] = true
			s.driver.Revive()
			return true
		}
	}
	return false
}
