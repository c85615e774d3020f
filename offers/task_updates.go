package offers

import (
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/task"
	"muster/offers/validate"
)

// handleStatusUpdate applies an agent's status update to the task and forwards the update to the framework, which must
// acknowledge it. If the framework is not subscribed, the update is not forwarded, and the agent resends it later.
// Mesos: src/master/master.cpp, Master::statusUpdate.
func (m *Master) handleStatusUpdate(a *cluster.Agent, msg *protocol.Update) {
	s := msg.GetStatus()
	if s.GetTaskId().GetValue() == "" {
		return
	}
	fid := msg.GetFrameworkId().GetValue()
	t := a.Tasks.Get(task.Key{Framework: fid, Task: s.GetTaskId().GetValue()})
	f := m.Frameworks[fid]
	if f == nil {
		if m.WasRemoved(fid) {
			m.ShutdownFramework(a, fid)
		}
		return
	}
	s = m.completeStatus(s, a, t)
	latest := s.GetState()
	if msg.LatestState != nil {
		latest = msg.GetLatestState()
	}
	if t != nil && (t.Duplicate || t.SentLost) {
		m.applyWithheldUpdate(a, t, s, latest)
		return
	}
	if f.Subscribed() {
		if t != nil && len(s.GetUuid()) > 0 {
			t.RecordSent(s)
		}
		m.SendStatus(f, s)
	}
	if t != nil {
		m.SetTaskState(t, s, latest)
	}
}

// applyWithheldUpdate applies and acknowledges a status update without forwarding it to the framework.
//
// Updates are withheld in two cases: the task is the duplicate of a task with the same ID on another agent, or the task
// was already reported as lost. Frameworks such as Spark would count a second terminal update as another failure of the
// agent.
func (m *Master) applyWithheldUpdate(a *cluster.Agent, t *task.Task, s *mesos.TaskStatus, latest mesos.TaskState) {
	m.SetTaskState(t, s, latest)
	if len(s.GetUuid()) > 0 {
		m.SendAcknowledgement(a, t.Framework, t.ID, s.GetUuid())
	}
	if s.GetState().Terminal() {
		m.RemoveTask(t)
		if f := m.Frameworks[t.Framework]; t.SentLost && f != nil {
			f.Done.Add(t.ID, cluster.MinRetainedIDs)
		}
	}
}

// completeStatus repairs a status from an agent. It fills in missing required fields and removes an invalid UUID.
func (m *Master) completeStatus(s *mesos.TaskStatus, a *cluster.Agent, t *task.Task) *mesos.TaskStatus {
	needExecutor := s.ExecutorId == nil && t != nil && t.ExecutorID != ""
	badUUID := s.Uuid != nil && validate.UUID(s.Uuid) != nil
	if s.AgentId != nil && s.Timestamp != nil && s.State != nil && !needExecutor && !badUUID {
		return s
	}
	s = task.CopyStatus(s)
	if badUUID {
		// Drop an invalid UUID. Otherwise the framework would send an acknowledgement that the leader cannot forward to
		// the agent.
		s.Uuid = nil
	}
	if s.State == nil {
		s.State = mesos.TaskState_TASK_UNKNOWN.Enum()
	}
	if s.AgentId == nil {
		s.AgentId = a.Info.GetId()
	}
	if s.Timestamp == nil {
		s.Timestamp = new(cluster.UnixSeconds(m.Now))
	}
	if needExecutor {
		s.ExecutorId = cluster.ExecutorID(t.ExecutorID)
	}
	return s
}

// acknowledge forwards a framework's acknowledgement of a status update to the agent. If the update is terminal, it
// removes the task.
// Mesos: src/master/master.cpp, Master::acknowledge.
func (m *Master) acknowledge(f *cluster.Framework, call *scheduler.Call_Acknowledge) {
	a := m.Agents[call.GetAgentId().GetValue()]
	if a == nil || a.Link == nil {
		return
	}
	id := call.GetTaskId().GetValue()
	if t := a.Tasks.Get(task.Key{Framework: f.ID, Task: id}); t != nil {
		if t.Msg.StatusUpdateState == nil {
			return // this leader has not sent an update for the task
		}
		if t.Msg.GetStatusUpdateState().Terminal() && string(t.Msg.GetStatusUpdateUuid()) == string(call.GetUuid()) {
			m.RemoveTask(t)
			f.Done.Add(id, cluster.MinRetainedIDs)
		}
	}
	m.SendAcknowledgement(a, f.ID, id, call.GetUuid())
}
