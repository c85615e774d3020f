package registry

import (
	"fmt"

	"muster/offers/acl"
	"muster/offers/lib/recent"
)

// Apply applies one operation. If the operation is invalid in the current state, Apply changes nothing and returns an
// error that names the offending field or ID.
func (s *State) Apply(op *Op) error {
	if err := s.apply(op); err != nil {
		return err
	}
	s.newest = max(s.newest, op.Kind())
	return nil
}

func (s *State) apply(op *Op) error {
	switch o := op.GetOp().(type) {
	case *Op_InitCluster:
		return s.initCluster(o.InitCluster)
	case *Op_AdmitMember:
		return s.admitMember(o.AdmitMember)
	case *Op_RemoveMember:
		return s.removeMember(o.RemoveMember)
	case *Op_AddToken:
		return s.addToken(o.AddToken)
	case *Op_AddAssignedToken:
		return s.addToken(o.AddAssignedToken)
	case *Op_AssignMember:
		return s.assignMember(o.AssignMember)
	case *Op_RevokeToken:
		return s.revokeToken(o.RevokeToken)
	case *Op_Recovery:
		return s.recover(o.Recovery)
	case *Op_BeginRotation:
		return s.beginRotation(o.BeginRotation)
	case *Op_IssueAnew:
		return s.issueAnew(o.IssueAnew)
	case *Op_ShortenOverlap:
		return s.shortenOverlap(o.ShortenOverlap)
	case *Op_RetireAuthority:
		return s.retireAuthority(o.RetireAuthority)
	case *Op_AdmitAgent:
		return s.admitAgent(o.AdmitAgent)
	case *Op_MarkAgentUnreachable:
		return s.markAgentUnreachable(o.MarkAgentUnreachable)
	case *Op_MarkAgentReachable:
		return s.markAgentReachable(o.MarkAgentReachable)
	case *Op_MarkAgentGone:
		return s.markAgentGone(o.MarkAgentGone)
	case *Op_RemoveAgent:
		return s.removeAgent(o.RemoveAgent)
	case *Op_UpdateAgent:
		return s.updateAgent(o.UpdateAgent)
	case *Op_AdmitFramework:
		return s.admitFramework(o.AdmitFramework)
	case *Op_AdmitGroupFramework:
		return s.admitFramework(o.AdmitGroupFramework)
	case *Op_UpdateFramework:
		return s.updateFramework(o.UpdateFramework)
	case *Op_FrameworkDisconnected:
		return s.frameworkDisconnected(o.FrameworkDisconnected)
	case *Op_FrameworkConnected:
		return s.frameworkConnected(o.FrameworkConnected)
	case *Op_RemoveFramework:
		return s.removeFramework(o.RemoveFramework)
	case *Op_UpdateQuota:
		return s.updateQuota(o.UpdateQuota)
	case *Op_UpdateWeights:
		return s.updateWeights(o.UpdateWeights)
	case *Op_UpdateMaintenanceSchedule:
		return s.updateMaintenanceSchedule(o.UpdateMaintenanceSchedule)
	case *Op_StartMaintenance:
		return s.startMaintenance(o.StartMaintenance)
	case *Op_StopMaintenance:
		return s.stopMaintenance(o.StopMaintenance)
	case *Op_DrainAgent:
		return s.drainAgent(o.DrainAgent)
	case *Op_MarkAgentDrained:
		return s.markAgentDrained(o.MarkAgentDrained)
	case *Op_DeactivateAgent:
		return s.deactivateAgent(o.DeactivateAgent)
	case *Op_ReactivateAgent:
		return s.reactivateAgent(o.ReactivateAgent)
	case *Op_UpdateEntries:
		return s.updateEntries(o.UpdateEntries)
	case *Op_UpdateNewerEntries:
		return s.updateEntries(o.UpdateNewerEntries)
	case *Op_UpdateNetworkEntries:
		return s.updateEntries(o.UpdateNetworkEntries)
	case *Op_UpdateApplicationEntries:
		return s.updateEntries(o.UpdateApplicationEntries)
	case *Op_UpdateFormat4Entries:
		return s.updateEntries(o.UpdateFormat4Entries)
	case *Op_UpdateFormat5Entries:
		return s.updateEntries(o.UpdateFormat5Entries)
	case *Op_UpdateFormat6Entries:
		return s.updateEntries(o.UpdateFormat6Entries)
	case *Op_UpdateFormat7Entries:
		return s.updateEntries(o.UpdateFormat7Entries)
	case *Op_UpdateFormat8Entries:
		return s.updateEntries(o.UpdateFormat8Entries)
	case *Op_StageEntries:
		return s.stageEntries(o.StageEntries)
	case *Op_StoreVariable:
		return s.storeVariable(o.StoreVariable)
	case *Op_ExpungeVariable:
		return s.expungeVariable(o.ExpungeVariable)
	default:
		return fmt.Errorf("%w: the operation is empty or unknown to this version", ErrInvalid)
	}
}

func missing(op, field string) error {
	return fmt.Errorf("%s: %w: %s is missing", op, ErrInvalid, field)
}

func (s *State) initCluster(o *InitCluster) error {
	if o.GetClusterId() == "" {
		return missing("init cluster", "cluster_id")
	}
	if s.cluster != nil {
		return fmt.Errorf("init cluster %s: cluster %s %w", o.GetClusterId(), s.cluster.GetClusterId(), ErrExists)
	}
	s.cluster = o
	return nil
}

func (s *State) admitAgent(o *AdmitAgent) error {
	id := agentID(o.GetAgent())
	if id == "" {
		return missing("admit agent", "agent.id")
	}
	if s.agents.get(id) != nil {
		return fmt.Errorf("admit agent %s: it %w", id, ErrExists)
	}
	s.setAgent(id, &Agent{Info: o.Agent, Status: Agent_ADMITTED.Enum(), PeerId: o.PeerId, Incarnation: o.Incarnation})
	return nil
}

// changeableAgent returns the agent with the given ID, or an error if it is unknown or marked gone. A gone agent can
// never return.
func (s *State) changeableAgent(op, id string) (*Agent, error) {
	a := s.agents.get(id)
	if a == nil {
		return nil, fmt.Errorf("%s %q: %w", op, id, ErrUnknown)
	}
	if a.GetStatus() == Agent_GONE {
		return nil, fmt.Errorf("%s %s: it %w: marked gone", op, id, ErrRemoved)
	}
	return a, nil
}

func (s *State) markAgentUnreachable(o *MarkAgentUnreachable) error {
	id := o.GetAgentId().GetValue()
	a, err := s.changeableAgent("mark agent unreachable", id)
	if err != nil {
		return err
	}
	if a.GetStatus() == Agent_UNREACHABLE {
		return fmt.Errorf("mark agent unreachable %s: the unreachable status %w", id, ErrExists)
	}
	next := copyAgent(a)
	next.Status, next.Since = Agent_UNREACHABLE.Enum(), new(o.GetTime())
	s.setAgent(id, next)
	s.prune()
	return nil
}

func (s *State) markAgentGone(o *MarkAgentGone) error {
	id := o.GetAgentId().GetValue()
	a, err := s.changeableAgent("mark agent gone", id)
	if err != nil {
		return err
	}
	s.setAgent(id, &Agent{
		Info: a.Info, Status: Agent_GONE.Enum(), Since: new(o.GetTime()), PeerId: a.PeerId, Incarnation: a.Incarnation,
	})
	s.prune()
	return nil
}

func (s *State) markAgentReachable(o *MarkAgentReachable) error {
	id := agentID(o.GetAgent())
	if id == "" {
		return missing("mark agent reachable", "agent.id")
	}
	next := &Agent{Info: o.Agent, Status: Agent_ADMITTED.Enum(), PeerId: o.PeerId}
	if s.agents.get(id) != nil {
		a, err := s.changeableAgent("mark agent reachable", id)
		if err != nil {
			return err
		}
		next.Incarnation = a.Incarnation
		next.Deactivated, next.DrainInfo, next.DrainStart = a.Deactivated, a.DrainInfo, a.DrainStart
		next.DeactivatedByNode = a.DeactivatedByNode
	}
	s.setAgent(id, next)
	return nil
}

func (s *State) removeAgent(o *RemoveAgent) error {
	id := o.GetAgentId().GetValue()
	if s.agents.get(id) == nil {
		return fmt.Errorf("remove agent %q: %w", id, ErrUnknown)
	}
	s.dropAgent(id)
	return nil
}

func (s *State) updateAgent(o *UpdateAgent) error {
	return s.changeAgent("update agent", agentID(o.GetAgent()), func(a *Agent) error {
		a.Info = o.Agent
		return nil
	})
}

func (s *State) admitFramework(o *AdmitFramework) error {
	id := o.GetFramework().GetId().GetValue()
	if id == "" {
		return missing("admit framework", "framework.id")
	}
	if s.FrameworkRemoved(id) {
		return fmt.Errorf("admit framework %s: it %w", id, ErrRemoved)
	}
	if s.frameworks[id] != nil {
		return fmt.Errorf("admit framework %s: it %w", id, ErrExists)
	}
	s.frameworks[id] = &Framework{Info: o.Framework, Principal: o.Principal, SessionId: o.SessionId}
	return nil
}

func (s *State) updateFramework(o *UpdateFramework) error {
	return s.changeFramework("update framework", o.GetFramework().GetId().GetValue(), func(f *Framework) { f.Info = o.Framework })
}

func (s *State) frameworkDisconnected(o *FrameworkDisconnected) error {
	return s.changeFramework("framework disconnected", o.GetFrameworkId().GetValue(), func(f *Framework) {
		f.Deadline, f.Extended = new(o.GetDeadline()), o.Extended
		if o.MissedSessionId != nil {
			f.MissedSessionId = o.MissedSessionId
		}
	})
}

func (s *State) frameworkConnected(o *FrameworkConnected) error {
	return s.changeFramework("framework connected", o.GetFrameworkId().GetValue(), func(f *Framework) {
		f.Deadline, f.Extended, f.SessionId, f.SilentSessionId = nil, nil, o.SessionId, nil
		if o.GetSilent() {
			f.SilentSessionId = o.SessionId
		}
	})
}

// changeFramework updates a stored framework without modifying the original message. It applies the given function to a
// copy, and stores the copy.
func (s *State) changeFramework(op, id string, change func(*Framework)) error {
	f := s.frameworks[id]
	if f == nil {
		return fmt.Errorf("%s %q: %w", op, id, ErrUnknown)
	}
	next := &Framework{
		Info: f.Info, Principal: f.Principal, Deadline: f.Deadline, Extended: f.Extended,
		SessionId: f.SessionId, MissedSessionId: f.MissedSessionId, SilentSessionId: f.SilentSessionId,
	}
	change(next)
	s.frameworks[id] = next
	return nil
}

func (s *State) removeFramework(o *RemoveFramework) error {
	id := o.GetFrameworkId().GetValue()
	f := s.frameworks[id]
	if f == nil {
		return fmt.Errorf("remove framework %q: %w", id, ErrUnknown)
	}
	delete(s.frameworks, id)
	s.removedFrameworks.add(id)
	s.endedFrameworks = append(s.endedFrameworks, &EndedFramework{Info: f.Info, Time: o.Time})
	s.endedFrameworks = recent.Trim(s.endedFrameworks, MaxCompletedFrameworks, func(f *EndedFramework) string {
		return acl.ConsumerOfFramework(f.GetInfo())
	})
	return nil
}
