package agents

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/task"
	"muster/offers/view"
)

// adoptFrameworks adds the frameworks that a registering agent reports and that this leader does not know yet. If the
// agent has an outdated FrameworkInfo of a known framework, the leader sends it the current FrameworkInfo.
func (m *Lifecycle) adoptFrameworks(a *cluster.Agent, reg *protocol.Register) {
	for _, info := range reg.GetFrameworks() {
		m.adoptOrUpdateFramework(a, info)
	}
	for _, t := range reg.GetTasks() {
		// An agent should list the framework of every task. If a framework is missing, use a placeholder so that the
		// task is not lost.
		if id := t.GetFrameworkId().GetValue(); id != "" && m.Frameworks[id] == nil {
			m.adoptOrUpdateFramework(a, &mesos.FrameworkInfo{User: new(t.GetUser()), Name: new(id), Id: t.GetFrameworkId()})
		}
	}
}

func (m *Lifecycle) adoptOrUpdateFramework(a *cluster.Agent, info *mesos.FrameworkInfo) {
	id := info.GetId().GetValue()
	switch f := m.Frameworks[id]; {
	case id == "" || m.WasRemoved(id):
	case f == nil:
		m.AdoptFramework(info)
	case f.Admitted() && !proto.Equal(f.Info, info):
		m.SendFrameworkToAgent(a, f)
	}
}

// shutdownRemoved tells a registering agent to shut down any framework that has been removed from the cluster.
func (m *Lifecycle) shutdownRemoved(a *cluster.Agent, reg *protocol.Register) {
	gone := map[string]bool{}
	note := func(id *mesos.FrameworkID) {
		if m.WasRemoved(id.GetValue()) {
			gone[id.GetValue()] = true
		}
	}
	for _, info := range reg.GetFrameworks() {
		note(info.GetId())
	}
	for _, t := range reg.GetTasks() {
		note(t.GetFrameworkId())
	}
	for _, t := range reg.GetEnded() {
		if t.GetTaskId().GetValue() == "" { // see package nodestate
			note(t.GetFrameworkId())
		}
	}
	for _, id := range cluster.SortedKeys(gone) {
		m.ShutdownFramework(a, id)
	}
}

// mergeExecutors updates an agent's executors to match its registration.
func (m *Lifecycle) mergeExecutors(a *cluster.Agent, reg *protocol.Register) {
	if len(reg.GetExecutors())+len(a.Executors) == 0 {
		return
	}
	have := map[[2]string]bool{}
	for _, info := range reg.GetExecutors() {
		f := m.Frameworks[info.GetFrameworkId().GetValue()]
		id := info.GetExecutorId().GetValue()
		if f == nil || id == "" {
			continue
		}
		have[[2]string{f.ID, id}] = true
		if a.Executors[f.ID][id] == nil {
			res, _ := task.ParseResources(info.GetResources(), f.FirstRole())
			m.AddExecutor(a, f, info, res)
		}
		a.Executors[f.ID][id].Started = true // the agent will report when the executor exits
	}
	for _, t := range reg.GetTasks() { // an executor with a non-terminal task exists even if the agent did not list it
		if !t.GetState().Terminal() {
			have[[2]string{t.GetFrameworkId().GetValue(), t.GetExecutorId().GetValue()}] = true
		}
	}
	for _, f := range cluster.SortedKeys(a.Executors) {
		for _, id := range cluster.SortedKeys(a.Executors[f]) {
			if !have[[2]string{f, id}] {
				m.RemoveExecutor(a, f, id)
			}
		}
	}
}

// mergeTasks updates the leader's records of an agent's tasks from the agent's registration, and returns the tasks that
// the registration lists. It asks the agent for the state of any known task that is not listed. It also resends pending
// kills and executor shutdowns.
func (m *Lifecycle) mergeTasks(a *cluster.Agent, reg *protocol.Register) []*task.Task {
	found := make([]*task.Task, 0, len(reg.GetTasks()))
	for _, msg := range reg.GetTasks() {
		key := task.Key{Framework: msg.GetFrameworkId().GetValue(), Task: msg.GetTaskId().GetValue()}
		f := m.Frameworks[key.Framework]
		if f == nil || key.Task == "" {
			continue
		}
		t := a.Tasks.Get(key)
		switch {
		case t == nil:
			t = m.adoptTask(a, f, msg)
		case t.Named:
			continue
		default:
			m.refreshTask(a, t, msg)
		}
		t.Named = true
		found = append(found, t)
		if (t.Kill != nil || t.Duplicate) && !t.Freed {
			m.SendKill(a, t)
		}
	}
	m.reconcileUnlistedTasks(a)
	m.ResendShutdowns(a)
	return found
}

// reconcileUnlistedTasks asks an agent about the tasks that the leader knows but the registration did not list.
func (m *Lifecycle) reconcileUnlistedTasks(a *cluster.Agent) {
	var ask *protocol.Reconcile
	for _, t := range a.Tasks {
		if !t.Named {
			if ask == nil {
				ask = &protocol.Reconcile{}
			}
			ask.Tasks = append(ask.Tasks, &protocol.Reconcile_Task{FrameworkId: cluster.FrameworkID(t.Framework), TaskId: cluster.TaskID(t.ID)})
		}
		t.Named = false
	}
	if ask != nil {
		m.SendToAgent(a, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Reconcile{Reconcile: ask}})
	}
}

// adoptTask adds a task that an agent reports but that this leader does not know yet.
func (m *Lifecycle) adoptTask(a *cluster.Agent, f *cluster.Framework, msg *mesos.Task) *task.Task {
	t := task.FromAgentReport(msg, f.Info.GetId(), a.Info.GetId(), f.FirstRole(), &f.TaskUse)
	if other := f.Tasks.Get(t.ID); other != nil && other.Agent != a.ID {
		if other.Msg.GetState().Terminal() && !msg.GetState().Terminal() {
			other.Duplicate = true // the framework reused the ID, so it knows that the other task has terminated
		} else {
			t.Duplicate = true
		}
		f.DuplicateTasks = append(f.DuplicateTasks, other, t)
	}
	if lost := f.Unreachable[t.ID]; lost != nil && lost.Agent == a.ID {
		t.Kill, t.SentLost = lost.Kill, lost.SentLost && msg.GetState().Terminal()
		m.UnreachableTasks.Remove(f, t.ID)
	}
	if kill := f.Ends.Adopted(t); kill != nil {
		t.Kill = kill
	}
	m.AddTask(a, t)
	return t
}

// refreshTask applies any state change that a task went through while its agent was disconnected.
func (m *Lifecycle) refreshTask(a *cluster.Agent, t *task.Task, msg *mesos.Task) {
	if !t.Refresh(msg) {
		return
	}
	if t.Msg.GetState().Terminal() {
		m.ReleaseTask(a, t)
	}
	if !t.Duplicate {
		m.Publish(view.TaskEvent(t.Msg, nil, false))
	}
}
