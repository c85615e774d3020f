package client

import (
	"sync"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// tasks tracks the launched tasks for which no terminal status has arrived yet.
type tasks struct {
	mu           sync.Mutex        // Handle may call the session from other goroutines
	open         map[string]string // task ID to agent ID
	unconfirmed  map[string]bool   // tasks that need reconciliation: no status in this session, or a failed launch call
	launchFailed chan struct{}     // signaled when a launch call has failed
}

func newTasks() *tasks {
	return &tasks{open: map[string]string{}, unconfirmed: map[string]bool{}, launchFailed: make(chan struct{}, 1)}
}

// launched returns the tasks that a call launches.
func launched(call *scheduler.Call) (list []*mesos.TaskInfo) {
	for _, op := range call.GetAccept().GetOperations() {
		list = append(append(list, op.GetLaunch().GetTaskInfos()...), op.GetLaunchGroup().GetTaskGroup().GetTasks()...)
	}
	return list
}

// launching records the tasks of a call before it is sent, because even a failed call may have taken effect.
func (t *tasks) launching(call *scheduler.Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, task := range launched(call) {
		t.open[task.GetTaskId().GetValue()] = task.GetAgentId().GetValue()
	}
}

// failed marks the tasks of a failed launch call for reconciliation. If the call certainly had no effect, it stops
// tracking the tasks instead.
func (t *tasks) failed(call *scheduler.Call, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, task := range launched(call) {
		if Untaken(err) {
			delete(t.open, task.GetTaskId().GetValue())
			continue
		}
		t.unconfirmed[task.GetTaskId().GetValue()] = true
		select {
		case t.launchFailed <- struct{}{}:
		default: // a signal is already pending
		}
	}
}

func (t *tasks) seen(status *mesos.TaskStatus) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unconfirmed, status.GetTaskId().GetValue())
	if status.GetState().Terminal() {
		delete(t.open, status.GetTaskId().GetValue())
	}
}

func (t *tasks) markAllUnconfirmed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unconfirmed = map[string]bool{}
	for id := range t.open {
		t.unconfirmed[id] = true
	}
}

func (t *tasks) toReconcile() (list []*scheduler.Call_Reconcile_Task) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id := range t.unconfirmed {
		if agent, ok := t.open[id]; ok {
			list = append(list, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent}})
		}
	}
	return list
}
