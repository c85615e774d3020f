package cluster

import (
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/protocol"
	"muster/offers/task"
)

// SendToAgent sends msg to an agent if the agent is connected. It writes the current term into msg, so msg must not be
// shared.
func (c *Cluster) SendToAgent(a *Agent, msg *protocol.MasterToAgent) {
	if a.Link != nil {
		c.SendToLink(a.Link.ID, msg)
	}
}

func (c *Cluster) SendToLink(id Link, msg *protocol.MasterToAgent) {
	msg.Term = new(c.Config.Term)
	c.Emit(ToAgent{Link: id, Message: msg})
}

func (c *Cluster) SendFrameworkToAgent(a *Agent, f *Framework) {
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_UpdateFramework{
		UpdateFramework: &protocol.UpdateFramework{Framework: f.Info},
	}})
}

// ShutdownFramework tells an agent to kill all tasks and executors of a framework.
func (c *Cluster) ShutdownFramework(a *Agent, framework string) {
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{
		ShutdownFramework: &protocol.ShutdownFramework{FrameworkId: FrameworkID(framework)},
	}})
}

func (c *Cluster) SendKill(a *Agent, t *task.Task) {
	k := &protocol.KillTask{FrameworkId: FrameworkID(t.Framework), TaskId: TaskID(t.ID)}
	if t.Kill != nil {
		k.KillPolicy, k.Operator, k.Preempted = t.Kill.Policy, t.Kill.Operator, t.Kill.Preempted
	}
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{KillTask: k}})
}

func (c *Cluster) SendAcknowledgement(a *Agent, framework, task string, uuid []byte) {
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Acknowledge{Acknowledge: &protocol.Acknowledge{
		FrameworkId: FrameworkID(framework), TaskId: TaskID(task), Uuid: uuid,
	}}})
}

// acknowledgeOperation acknowledges an operation status, so that the agent stops resending it.
func (c *Cluster) acknowledgeOperation(a *Agent, operation []byte, s *mesos.OperationStatus) {
	if s.Uuid == nil {
		return
	}
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_AcknowledgeOperation{
		AcknowledgeOperation: &protocol.AcknowledgeOperation{OperationUuid: operation, StatusUuid: s.GetUuid().GetValue()},
	}})
}

// ReconcileAgentOperations asks an agent to reconcile the operations that were missing from its registration.
func (c *Cluster) ReconcileAgentOperations(a *Agent, missing []*operation.Operation) {
	if len(missing) == 0 {
		return
	}
	ask := &protocol.ReconcileOperations{}
	for _, op := range missing {
		ask.OperationUuids = append(ask.OperationUuids, []byte(op.UUID))
	}
	c.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_ReconcileOperations{ReconcileOperations: ask}})
}
