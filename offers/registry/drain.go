package registry

import (
	"fmt"

	"muster/offers/mesos"
)

// copyAgent returns a shallow copy of an agent, whose fields the caller may replace.
func copyAgent(a *Agent) *Agent {
	return &Agent{
		Info: a.Info, Status: a.Status, Since: a.Since, PeerId: a.PeerId, Incarnation: a.Incarnation,
		Deactivated: a.Deactivated, DrainInfo: a.DrainInfo, DrainStart: a.DrainStart,
		DeactivatedByNode: a.DeactivatedByNode,
	}
}

// changeAgent updates a stored agent without modifying the original message. It applies the given function to a copy,
// and stores the copy. It fails if the agent is unknown or gone.
func (s *State) changeAgent(op, id string, change func(*Agent) error) error {
	a, err := s.changeableAgent(op, id)
	if err != nil {
		return err
	}
	next := copyAgent(a)
	if err := change(next); err != nil {
		return fmt.Errorf("%s %s: %w", op, id, err)
	}
	s.setAgent(id, next)
	return nil
}

func (a *Agent) deactivatedByAdmin() bool { return a.GetDeactivated() && !a.GetDeactivatedByNode() }

func (a *Agent) deactivate(byNode bool) {
	if !byNode {
		a.DeactivatedByNode = nil
	} else if !a.GetDeactivated() {
		a.DeactivatedByNode = new(true)
	}
	a.Deactivated = new(true)
}

// drainAgent starts draining an agent. If the agent is already draining or drained, the drain restarts.
// Mesos: src/master/registry_operations.cpp, DrainAgent::perform.
func (s *State) drainAgent(o *DrainAgent) error {
	config := o.GetConfig()
	if config == nil {
		config = &mesos.DrainConfig{}
	}
	return s.changeAgent("drain agent", o.GetAgentId().GetValue(), func(a *Agent) error {
		if o.GetByNode() && a.deactivatedByAdmin() && a.DrainInfo != nil {
			return nil // the drain continues with the admin's deadline
		}
		a.deactivate(o.GetByNode())
		a.DrainInfo = &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum(), Config: config}
		a.DrainStart = new(o.GetTime())
		return nil
	})
}

func (s *State) markAgentDrained(o *MarkAgentDrained) error {
	return s.changeAgent("mark agent drained", o.GetAgentId().GetValue(), func(a *Agent) error {
		if a.GetDrainInfo().GetState() != mesos.DrainState_DRAINING {
			return fmt.Errorf("%w: the agent is not DRAINING", ErrInvalid)
		}
		a.DrainInfo = &mesos.DrainInfo{State: mesos.DrainState_DRAINED.Enum(), Config: a.DrainInfo.Config}
		return nil
	})
}

func (s *State) deactivateAgent(o *DeactivateAgent) error {
	return s.changeAgent("deactivate agent", o.GetAgentId().GetValue(), func(a *Agent) error {
		a.deactivate(o.GetByNode())
		return nil
	})
}

// reactivateAgent reactivates an agent and clears its drained state.
func (s *State) reactivateAgent(o *ReactivateAgent) error {
	return s.changeAgent("reactivate agent", o.GetAgentId().GetValue(), func(a *Agent) error {
		switch {
		case !a.GetDeactivated():
			return fmt.Errorf("%w: the agent is not deactivated", ErrInvalid)
		case o.GetByNode() && a.deactivatedByAdmin():
			return fmt.Errorf("%w: an admin has deactivated the agent; use an admin's token", ErrInvalid)
		case a.GetDrainInfo().GetState() == mesos.DrainState_DRAINING:
			return fmt.Errorf("%w: the agent is still DRAINING", ErrInvalid)
		}
		a.Deactivated, a.DrainInfo, a.DrainStart, a.DeactivatedByNode = nil, nil, nil, nil
		return nil
	})
}

// DrainingPeers returns the peer IDs of the nodes whose agents are draining, or are drained and not yet reactivated.
func (s *State) DrainingPeers() map[string]bool {
	out := map[string]bool{}
	for a := range s.agents.all {
		if a.DrainInfo != nil && a.GetStatus() != Agent_GONE {
			out[a.GetPeerId()] = true
		}
	}
	return out
}
