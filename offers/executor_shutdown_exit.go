package offers

import (
	"muster/offers/core/cluster"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// executorExited handles an executor's exit. It notifies the framework even if the leader has already removed the
// executor along with the executor's last task.
func (m *Master) executorExited(a *cluster.Agent, msg *protocol.ExecutorExited) {
	fid, id := msg.GetFrameworkId().GetValue(), msg.GetExecutorId().GetValue()
	if e := a.Executors[fid][id]; e != nil && !e.Started {
		// If the executor has a task but has not started, it is a new executor with the same ID, and the exit refers to
		// the previous executor. ReleaseExecutor keeps the new executor in that case.
		m.ReleaseExecutor(a, fid, id)
	} else {
		m.RemoveExecutor(a, fid, id)
	}
	if f := m.Frameworks[fid]; f != nil {
		f.Ends.Executors.Remove(cluster.AgentExecutor{Agent: a.ID, ID: id})
		m.SendEvent(f, &scheduler.Event{
			Type: scheduler.Event_FAILURE.Enum(),
			Failure: &scheduler.Event_Failure{
				AgentId: a.Info.GetId(), ExecutorId: cluster.ExecutorID(id), Status: new(msg.GetStatus()),
			},
		})
	}
}

// shutdownExecutor handles a SHUTDOWN call. The shutdown request is sent again whenever the agent re-registers and
// still reports the executor.
func (m *Master) shutdownExecutor(f *cluster.Framework, call *scheduler.Call_Shutdown) {
	on := cluster.AgentExecutor{Agent: call.GetAgentId().GetValue(), ID: call.GetExecutorId().GetValue()}
	f.Ends.Executors.Add(on, cluster.MinRetainedIDs)
	if a := m.Agents[on.Agent]; a != nil {
		m.SendShutdown(a, f, on.ID)
	}
}
