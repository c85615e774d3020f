package offers

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// executorExited handles an executor's exit. It notifies the framework even if the executor was already removed
// together with its last task.
func (m *Master) executorExited(a *cluster.Agent, msg *protocol.ExecutorExited) {
	fid, id := msg.GetFrameworkId().GetValue(), msg.GetExecutorId().GetValue()
	if e := a.Executors[fid][id]; e != nil && !e.Started {
		// An executor that has not started but has a task is a new executor, and the exit refers to its predecessor.
		// ReleaseExecutor keeps such an executor.
		m.ReleaseExecutor(a, fid, id)
	} else {
		m.RemoveExecutor(a, fid, id)
	}
	if f := m.Frameworks[fid]; f != nil {
		f.Ends.Executors.Remove(cluster.ExecutorOn{Agent: a.ID, ID: id})
		m.Event(f, &scheduler.Event{
			Type: scheduler.Event_FAILURE.Enum(),
			Failure: &scheduler.Event_Failure{
				AgentId: a.Info.GetId(), ExecutorId: cluster.ExecutorID(id), Status: proto.Int32(msg.GetStatus()),
			},
		})
	}
}

// shutdownExecutor handles a SHUTDOWN call. The request is resent whenever the agent registers with the executor still
// running.
func (m *Master) shutdownExecutor(f *cluster.Framework, call *scheduler.Call_Shutdown) {
	on := cluster.ExecutorOn{Agent: call.GetAgentId().GetValue(), ID: call.GetExecutorId().GetValue()}
	f.Ends.Executors.Add(on, cluster.EndsKept)
	if a := m.Agents[on.Agent]; a != nil {
		m.SendShutdown(a, f, on.ID)
	}
}
