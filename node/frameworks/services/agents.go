package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// agentPollInterval is how often the agents are read from the replicated state while a global service exists. Offers
// cannot replace that list, because a full, drained or removed node sends none.
const agentPollInterval = 2 * time.Second

// agentState tells what an agent can do for a global service.
type agentState string

const (
	agentActive      agentState = "active"
	agentDeactivated agentState = "deactivated"
	agentUnreachable agentState = "unreachable"
	agentDraining    agentState = "draining"
)

// member is an agent of the cluster.
type member struct {
	*placement.Node
	state agentState
}

// agentTable caches the agents in the replicated state.
type agentTable struct {
	source []*registry.Agent // immutable, so that equal pointers mean equal agents
	list   []member          // sorted by agent ID
	byID   map[string]member

	evictAbove int // size of Scheduler.agents that triggers evictGoneAgents
}

func stateOf(a *registry.Agent) agentState {
	switch {
	case a.GetStatus() == registry.Agent_UNREACHABLE:
		return agentUnreachable
	case a.GetDrainInfo() != nil:
		return agentDraining
	case a.GetDeactivated():
		return agentDeactivated
	}
	return agentActive
}

// refreshAgents reads the agents. If they have changed, it marks the global services for reconciliation.
func (s *Scheduler) refreshAgents() {
	t := &s.agentTable
	if s.policy.Agents == nil {
		return
	}
	source := s.policy.Agents()
	if slices.Equal(source, t.source) {
		return
	}
	t.source, t.list, t.byID = source, nil, make(map[string]member, len(source))
	for _, a := range source {
		m := member{placement.NodeOf(a.GetInfo()), stateOf(a)}
		if a.GetStatus() != registry.Agent_GONE && (m.state != agentUnreachable || !m.Temporary()) {
			t.list, t.byID[m.Agent] = append(t.list, m), m
		}
	}
	for id := range s.globals {
		s.changed[id] = true
	}
}

// evictGoneAgents deletes the cached descriptions of agents that have left the cluster. It reads all agents, so it does
// so only when the cache has doubled.
func (s *Scheduler) evictGoneAgents() {
	const smallCache = 8 // agents
	if s.policy.Agents == nil || len(s.agents) <= max(s.agentTable.evictAbove, smallCache) {
		return
	}
	present := map[string]bool{}
	for _, a := range s.policy.Agents() {
		present[a.GetInfo().GetId().GetValue()] = a.GetStatus() != registry.Agent_GONE
	}
	maps.DeleteFunc(s.agents, func(id string, _ *placement.Node) bool { return !present[id] })
	s.agentTable.evictAbove = 2 * len(s.agents)
}

// unresponsiveFor returns the agents that a service's update avoids although they are not yet marked unreachable.
func (s *Scheduler) unresponsiveFor(sv *Service) map[string]bool {
	if s.policy.Unresponsive == nil || sv.deployment == nil || !s.globals[sv.id] && !sv.inCanary() {
		return nil
	}
	return s.policy.Unresponsive()
}

// pollAgents marks the global services for reconciliation if their nodes have changed.
func (s *Scheduler) pollAgents() {
	s.refreshAgents()
	for id := range s.globals {
		if sv := s.services[id]; !maps.Equal(sv.unresponsive, s.unresponsiveFor(sv)) {
			s.changed[id] = true
		}
	}
}
