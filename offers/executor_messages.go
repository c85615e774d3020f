package offers

import (
	"muster/offers/cluster"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// frameworkMessage passes a message to an executor, and says whether its agent is there.
func (m *Master) frameworkMessage(f *cluster.Framework, call *scheduler.Call_Message) bool {
	a := m.Agents[call.GetAgentId().GetValue()]
	there := a != nil && a.Link != nil
	if there {
		m.ToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_FrameworkMessage{
			FrameworkMessage: &protocol.FrameworkMessage{
				FrameworkId: f.Info.GetId(), ExecutorId: call.GetExecutorId(), Data: call.GetData(),
			},
		}})
	}
	return there
}

// executorMessage passes a message to a framework, if it is there.
func (m *Master) executorMessage(a *cluster.Agent, msg *protocol.ExecutorMessage) {
	f := m.Frameworks[msg.GetFrameworkId().GetValue()]
	if f == nil {
		return
	}
	data := msg.GetData()
	if data == nil {
		data = []byte{}
	}
	m.Event(f, &scheduler.Event{
		Type: scheduler.Event_MESSAGE.Enum(),
		Message: &scheduler.Event_Message{
			AgentId: a.Info.GetId(), ExecutorId: cluster.ExecutorID(msg.GetExecutorId().GetValue()), Data: data,
		},
	})
}
