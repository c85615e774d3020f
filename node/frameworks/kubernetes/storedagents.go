package kubernetes

import (
	"slices"

	"muster/node/frameworks/kubernetes/object"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// SetStoredAgents sets the function that lists the agents in the replicated state. It must do no I/O.
func (s *Scheduler) SetStoredAgents(list func() []*registry.Agent) { s.storedAgents = list }

// storedAgent returns nil if the replicated state has no agent with an ID.
func (s *Scheduler) storedAgent(id string) *registry.Agent {
	for _, a := range s.storedAgents() {
		if a.GetInfo().GetId().GetValue() == id {
			return a
		}
	}
	return nil
}

// isMember reports whether an agent ID can still register.
func (s *Scheduler) isMember(agent string) bool {
	a := s.storedAgent(agent)
	return a != nil && a.GetStatus() != registry.Agent_GONE
}

// isSameMachine reports whether two agent IDs have the same authenticated peer ID.
func (s *Scheduler) isSameMachine(a, b string) bool {
	peer := s.storedAgent(a).GetPeerId()
	return peer != "" && peer == s.storedAgent(b).GetPeerId()
}

func (s *Scheduler) isAvailable(agent string) bool {
	return s.machines[agent] != "" || s.agents[agent] != nil && len(s.agents[agent].offers) > 0
}

// followMachines moves a node to its machine's current agent ID. A restored snapshot can hold an earlier one, which
// never registers again. The two have the same authenticated peer ID.
func (s *Scheduler) followMachines() {
	absent, occupied := map[string]*node{}, map[string]bool{}
	for _, n := range s.nodes {
		if occupied[n.Agent] = true; !n.running() && !s.isAvailable(n.Agent) {
			absent[n.Agent] = n
		}
	}
	if len(absent) == 0 {
		return
	}
	agents, vacant := s.storedAgents(), map[string]string{}
	for _, a := range agents {
		if id := a.GetInfo().GetId().GetValue(); a.GetStatus() == registry.Agent_ADMITTED && s.isAvailable(id) && !occupied[id] {
			vacant[a.GetPeerId()] = id
		}
	}
	for _, a := range agents {
		n, successor := absent[a.GetInfo().GetId().GetValue()], vacant[a.GetPeerId()]
		if n != nil && successor != "" && a.GetStatus() != registry.Agent_GONE {
			delete(vacant, a.GetPeerId())
			n.Agent, n.state = successor, mesos.TaskState_TASK_GONE
			s.markStopped(n)
		}
	}
}

// machineIsGone reports whether the machine of a Node without a record has been declared gone. A name without a suffix
// does not suffice, because an earlier machine may have had the same host name.
func (s *Scheduler) machineIsGone(o *object.Node) bool {
	return slices.ContainsFunc(s.storedAgents(), func(a *registry.Agent) bool {
		if a.GetStatus() != registry.Agent_GONE {
			return false
		}
		info := a.GetInfo()
		id, offer := info.GetId().GetValue(), &mesos.Offer{AgentId: info.Id, Hostname: info.Hostname, Attributes: info.Attributes}
		return o.Name == nodeName(info.GetHostname(), id) || o.Labels[agentLabel] == id && o.Name == preferredNodeName(offer)
	})
}
