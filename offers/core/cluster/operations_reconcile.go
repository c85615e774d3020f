package cluster

import (
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
)

// Reconcile sends a framework the status of each operation in ops. If ops is empty, it sends the status of every
// operation of the framework that has an ID. Mesos: src/master/master.cpp, Master::reconcileOperations.
func (p *operations) Reconcile(f *Framework, ops []*scheduler.Call_ReconcileOperations_Operation) {
	if len(ops) == 0 {
		for _, same := range SortedValues(f.Operations) {
			p.sendLatestStatuses(f, same)
		}
	}
	for _, op := range ops {
		if same := f.Operations[op.GetOperationId().GetValue()]; len(same) > 0 {
			p.sendLatestStatuses(f, same)
			continue
		}
		state, text := p.unknownOperationState(f, op)
		p.sendStatus(f, &mesos.OperationStatus{
			OperationId: op.GetOperationId(), AgentId: op.GetAgentId(), ResourceProviderId: op.GetResourceProviderId(),
			State: state.Enum(), Message: new("Reconciliation: " + text),
		})
	}
}

// sendLatestStatuses sends the latest status of each operation that has the given ID. If several operations share the
// ID, the framework can tell them apart by their agent IDs.
func (p *operations) sendLatestStatuses(f *Framework, same []*operation.Operation) {
	for _, o := range same {
		p.sendStatus(f, o.LastSent())
	}
}

// unknownOperationState returns the state and message to report for an unknown operation. The result depends on the
// agent that the framework specified.
//
// A registered agent has listed all its operations. An unknown operation therefore either never reached the agent, or
// has completed and been acknowledged. In the first case the state is OPERATION_DROPPED (Mesos reports
// OPERATION_UNKNOWN).
//
// If an earlier leader served the framework, the two cases cannot be told apart, because acknowledgements are not
// stored. The state is then OPERATION_UNKNOWN. Reporting a completed operation as dropped would cause it to be applied
// twice.
func (p *operations) unknownOperationState(f *Framework, op *scheduler.Call_ReconcileOperations_Operation) (mesos.OperationState, string) {
	agent := op.GetAgentId().GetValue()
	if agent == "" {
		return mesos.OperationState_OPERATION_UNKNOWN, "Operation is unknown and no 'agent_id' was provided"
	}
	switch p.AgentState(agent) {
	case AgentAwaited:
		return mesos.OperationState_OPERATION_RECOVERING, "Agent is recovered but has not re-registered"
	case AgentRegistered:
		if f.acknowledgedOperations.Has(op.GetOperationId().GetValue()) {
			return mesos.OperationState_OPERATION_UNKNOWN, "Operation has finished and was acknowledged"
		}
		if f.FromEarlierLeader {
			return mesos.OperationState_OPERATION_UNKNOWN, "Operation is unknown to the agent: it was lost with an earlier leader, or it finished and was acknowledged"
		}
		return mesos.OperationState_OPERATION_DROPPED, "Operation is unknown to the agent"
	case AgentUnreachable:
		return mesos.OperationState_OPERATION_UNREACHABLE, "Agent is unreachable"
	case AgentGone:
		return mesos.OperationState_OPERATION_GONE_BY_OPERATOR, "Agent marked gone by operator"
	}
	return mesos.OperationState_OPERATION_UNKNOWN, "Both operation and agent are unknown"
}
