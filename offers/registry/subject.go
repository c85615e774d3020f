package registry

// Subject returns a short description of the operation and its target. It returns "" for operations that the master
// never proposes.
func (x *Op) Subject() string {
	switch o := x.GetOp().(type) {
	case *Op_AdmitAgent:
		return "admit agent " + o.AdmitAgent.GetAgent().GetId().GetValue()
	case *Op_MarkAgentUnreachable:
		return "agent unreachable " + o.MarkAgentUnreachable.GetAgentId().GetValue()
	case *Op_MarkAgentReachable:
		return "agent reachable " + o.MarkAgentReachable.GetAgent().GetId().GetValue()
	case *Op_MarkAgentGone:
		return "agent gone " + o.MarkAgentGone.GetAgentId().GetValue()
	case *Op_RemoveAgent:
		return "remove agent " + o.RemoveAgent.GetAgentId().GetValue()
	case *Op_UpdateAgent:
		return "update agent " + o.UpdateAgent.GetAgent().GetId().GetValue()
	case *Op_AdmitFramework:
		return "admit framework " + o.AdmitFramework.GetFramework().GetId().GetValue()
	case *Op_UpdateFramework:
		return "update framework " + o.UpdateFramework.GetFramework().GetId().GetValue()
	case *Op_FrameworkDisconnected:
		return "framework disconnected " + o.FrameworkDisconnected.GetFrameworkId().GetValue()
	case *Op_FrameworkConnected:
		return "framework connected " + o.FrameworkConnected.GetFrameworkId().GetValue()
	case *Op_RemoveFramework:
		return "remove framework " + o.RemoveFramework.GetFrameworkId().GetValue()
	case *Op_RemoveMember:
		return "remove member " + o.RemoveMember.GetPeerId()
	case *Op_DrainAgent:
		return "drain agent " + o.DrainAgent.GetAgentId().GetValue()
	case *Op_MarkAgentDrained:
		return "agent drained " + o.MarkAgentDrained.GetAgentId().GetValue()
	case *Op_DeactivateAgent:
		return "deactivate agent " + o.DeactivateAgent.GetAgentId().GetValue()
	case *Op_ReactivateAgent:
		return "reactivate agent " + o.ReactivateAgent.GetAgentId().GetValue()
	case *Op_UpdateMaintenanceSchedule:
		return "maintenance schedule"
	case *Op_StartMaintenance:
		return "start maintenance"
	case *Op_StopMaintenance:
		return "stop maintenance"
	case *Op_UpdateQuota:
		return "update quota"
	case *Op_UpdateWeights:
		return "update weights"
	default:
		return ""
	}
}
