package agents

import (
	"slices"
	"time"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/task"
	"muster/offers/view"
)

// markUnreachable has the registry note that an agent fell silent; then it is.
func (m *Lifecycle) markUnreachable(a *cluster.Agent, why string) {
	since := m.Now
	m.letGo(a.ID, markUnreachable(a.ID, since), func() { m.agentUnreachable(a, since, why) })
}

// AgentUnreachable tells the frameworks of an agent's tasks, takes its offers back
// and forgets it until it returns. Its tasks are remembered.
// Mesos: src/master/master.cpp, Master::__removeSlave.
func (m *Lifecycle) agentUnreachable(a *cluster.Agent, since time.Time, why string) {
	if m.Agents[a.ID] != a {
		return
	}
	m.detach(a, "agent was marked unreachable: "+why)
	for _, t := range a.Tasks {
		f := m.Frameworks[t.Framework]
		m.Release(a, t)
		if f == nil || t.Duplicate {
			continue
		}
		f.Tasks.Remove(t)
		s := m.Status(t.ID, a.ID, t.ExecutorID, f.Caps.State(mesos.TaskState_TASK_UNREACHABLE),
			mesos.TaskStatus_REASON_AGENT_REMOVED, "Agent "+a.Info.GetHostname()+" is unreachable: "+why)
		s.UnreachableTime = cluster.TimeInfo(since)
		told := t.Msg.StatusUpdateState != nil && t.Msg.GetStatusUpdateState().Terminal()
		t.Lose(s)
		m.Publish(view.TaskEvent(t.Msg, s, true))
		m.Lost.Add(f, t)
		if !told {
			t.ToldLost = !f.Caps.PartitionAware && f.Subscribed()
			m.Tell(f, s)
		}
	}
	a.Tasks = nil
	m.Operations.Lose(a, mesos.OperationState_OPERATION_UNREACHABLE, "Agent was marked unreachable")
	m.dropAgent(a, true)
	m.agentLost(a.ID)
	m.AgentSettled(a.ID)
}

// detach takes an agent's link away for good.
func (m *Lifecycle) detach(a *cluster.Agent, reason string) {
	if l := a.Link; l != nil {
		a.Link, l.Agent = nil, nil
		m.Disconnect(l.ID, reason)
	}
}

// agentLost tells every framework that an agent is lost.
func (m *Lifecycle) agentLost(id string) {
	failure := agentFailure(id)
	for _, f := range cluster.Sorted(m.Frameworks) {
		m.Event(f, failure)
	}
}

func agentFailure(id string) *scheduler.Event {
	return &scheduler.Event{
		Type: scheduler.Event_FAILURE.Enum(), Failure: &scheduler.Event_Failure{AgentId: cluster.AgentID(id)},
	}
}

// welcomeBack tells the frameworks of the tasks that a returning agent still runs,
// and of those that it has not any more. How the others ended the agent tells itself.
func (m *Lifecycle) welcomeBack(a *cluster.Agent, found []*task.Task) {
	for _, t := range found {
		f := m.Frameworks[t.Framework]
		if f == nil || t.Duplicate || t.Msg.GetState().Terminal() {
			continue
		}
		s := m.Status(t.ID, a.ID, t.ExecutorID, t.Msg.GetState(), mesos.TaskStatus_REASON_AGENT_REREGISTERED,
			"Unreachable agent reregistered")
		t.AddHealth(s)
		m.Tell(f, s)
	}
	m.endLost(a.ID, func(f *cluster.Framework) bool { return f.Caps.PartitionAware }, // to the others they were lost before
		func(t *task.Task) *mesos.TaskStatus {
			return m.Status(t.ID, a.ID, t.ExecutorID, mesos.TaskState_TASK_GONE, mesos.TaskStatus_REASON_RECONCILIATION,
				"Unreachable agent reregistered without the task")
		})
}

// endLost ends the tasks of an agent that was unreachable: it is back without them, or
// never comes. Of the frameworks those are told that care.
func (m *Lifecycle) endLost(agent string, cares func(*cluster.Framework) bool, end func(*task.Task) *mesos.TaskStatus) {
	affected := map[string]*cluster.Framework{}
	for t := range m.Lost.On[agent] {
		affected[t.Framework] = m.Frameworks[t.Framework]
	}
	for _, f := range cluster.Sorted(affected) {
		for _, id := range slices.Clone(f.Lost) {
			t := f.Unreachable[id]
			if t.Agent != agent {
				continue
			}
			m.Lost.Remove(f, id)
			s := end(t)
			ended := t.Msg
			if !ended.GetState().Terminal() {
				ended = t.As(s.GetState())
			}
			m.Publish(view.TaskEvent(ended, s, true))
			m.Publish(view.TaskRemovedEvent(f.ID, id, true))
			if cares(f) {
				m.Tell(f, s)
			}
		}
	}
}

// recoveredLost gives up an agent that an earlier leader admitted and that did not
// come to this one.
func (m *Lifecycle) recoveredLost(id string, r *cluster.Recovered) {
	if m.Busy(id) || m.Recovered[id] != r {
		return
	}
	m.letGo(id, markUnreachable(id, m.Now), func() {
		m.forgetRecovered(id, r, true)
		m.agentLost(id)
		m.AgentSettled(id)
	})
}

func (m *Lifecycle) forgetRecovered(id string, r *cluster.Recovered, unreachable bool) {
	m.Timers.Stop(r.Absence)
	delete(m.Recovered, id)
	m.Allocator.AwaitOneLess()
	delete(m.Changing, id)
	m.RecoveredAgentsLost = true
	if m.peers[r.Peer] == id {
		delete(m.peers, r.Peer)
	}
	m.publishRemoved(id, unreachable)
}

// agentRemoved ends an agent that the registry has forgotten.
// Mesos: src/master/master.cpp, Master::_removeSlave.
func (m *Lifecycle) agentRemoved(a *cluster.Agent, why string) {
	m.agentEnded(a, mesos.TaskState_TASK_LOST, mesos.TaskStatus_REASON_AGENT_REMOVED,
		"Agent "+a.Info.GetHostname()+" removed: "+why)
}

// agentEnded forgets an agent for good and tells of the end of its tasks.
func (m *Lifecycle) agentEnded(a *cluster.Agent, state mesos.TaskState, r mesos.TaskStatus_Reason, text string) {
	if m.Agents[a.ID] != a {
		return
	}
	m.detach(a, text)
	for _, t := range slices.Clone(a.Tasks) {
		m.End(t, m.Status(t.ID, a.ID, t.ExecutorID, state, r, text))
	}
	m.dropAgent(a, false)
	m.agentLost(a.ID)
	m.AgentSettled(a.ID)
}

func (m *Lifecycle) recoveredReplaced(id string, r *cluster.Recovered) {
	if m.Recovered[id] != r {
		return
	}
	m.forgetRecovered(id, r, false)
	m.agentLost(id)
	m.AgentSettled(id)
}
