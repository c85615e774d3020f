package cluster

import (
	"muster/offers/mesos"
	"muster/offers/registry"
)

// agentState is the lifecycle state of an agent on this leader.
type agentState uint8

const (
	agentUnknown     agentState = iota
	AgentAwaited                // in the replicated state, but not yet re-registered
	AgentRegistered             // connected, or disconnected and not yet timed out
	AgentUnreachable            // timed out
	AgentGone                   // permanently removed
)

func (c *Cluster) AgentState(id string) agentState {
	if c.Agents[id] != nil {
		return AgentRegistered
	}
	if c.Recovered[id] != nil {
		return AgentAwaited
	}
	switch c.Registry.Agent(id).GetStatus() {
	case registry.Agent_UNREACHABLE:
		return AgentUnreachable
	case registry.Agent_GONE:
		return AgentGone
	}
	return agentUnknown
}

func (c *Cluster) UnreachableSince(agent string) *mesos.TimeInfo {
	return &mesos.TimeInfo{Nanoseconds: new(c.Registry.Agent(agent).GetSince())}
}

// agentChange is a change to an agent that has been proposed but not yet committed.
type agentChange uint8

const (
	NoChange       agentChange = iota
	AgentAdmitting             // the agent is being admitted
	AgentDrained               // the agent is being marked drained
	AgentLeaving               // the agent is being marked unreachable or gone, or deleted
)

// HasPendingChange reports whether an agent's admission or removal is being committed. Registrations and other changes
// to the agent must wait until the commit has finished.
func (c *Cluster) HasPendingChange(id string) bool {
	return c.PendingChanges[id] == AgentAdmitting || c.PendingChanges[id] == AgentLeaving
}
