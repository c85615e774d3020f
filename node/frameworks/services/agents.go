package services

import (
	"maps"

	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// evictGoneAgents deletes the cached descriptions of agents that have left the cluster. It reads all agents, so it does
// so only when the cache has doubled.
func (s *state) evictGoneAgents() {
	const smallCache = 8 // agents
	if len(s.agents) <= max(s.evictAbove, smallCache) {
		return
	}
	present := map[string]bool{}
	for _, a := range s.policy.Agents() {
		present[a.GetInfo().GetId().GetValue()] = a.GetStatus() != registry.Agent_GONE
	}
	maps.DeleteFunc(s.agents, func(id string, _ *placement.Node) bool { return !present[id] })
	s.evictAbove = 2 * len(s.agents)
}

// pollAgents marks the global services for reconciliation if their nodes have changed.
func (s *Scheduler) pollAgents() {
	s.agentTable.Refresh()
	for id := range s.globals {
		if !maps.Equal(s.services[id].skippedAgents, s.agentTable.Unresponsive()) {
			s.changed[id] = true
		}
	}
}

// markAgentChanged adds an agent to the next reconciliation of the global services.
func (s *state) markAgentChanged(agent string) {
	s.agentChanges++
	for id := range s.globals {
		if sv := s.services[id]; sv.inRollout() { // the wave may have other members now
			sv.scope = scope{}
		} else {
			sv.scope.add(agent)
		}
		s.changed[id] = true
	}
}

// VisitNodes calls visit for each agent that a global service could select, with its trusted labels.
func (s *state) VisitNodes(visit func(n *placement.Node, labels map[string]string)) {
	s.agentTable.Refresh()
	for _, m := range s.agentTable.List() {
		visit(m.Node, s.policy.TrustedLabels(m.Agent))
	}
}

// downMatcher returns a function that reports whether an instance's node is gone or does not respond.
func (s *state) downMatcher() func(*Instance) bool {
	s.agentTable.ResetLiveness()
	return func(i *Instance) bool {
		return s.services[i.Service].isLost(i) || i.CutOff() || !s.agentTable.Responds(i.Agent)
	}
}
