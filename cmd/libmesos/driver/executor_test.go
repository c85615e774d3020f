package driver

import (
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/executor"
)

func registered() *executor.Event {
	return &executor.Event{Type: executor.Event_SUBSCRIBED.Enum(), Subscribed: &executor.Event_Subscribed{
		ExecutorInfo: &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("e")}}, FrameworkInfo: &mesos.FrameworkInfo{User: new("u"), Name: new("n")},
		AgentInfo: &mesos.AgentInfo{Hostname: new("h"), Id: agent},
	}}
}

// Status updates survive an agent restart, and stop waits until the agent has received them.
func TestExecutorResendsStatusUpdates(t *testing.T) {
	n := serve(t)
	env := map[string]string{
		"MESOS_SLAVE_PID": "slave(1)@" + strings.TrimPrefix(n.url, "http://"), "MESOS_FRAMEWORK_ID": "f-0", "MESOS_EXECUTOR_ID": "e", "MESOS_SLAVE_ID": "a",
	}
	d := newExecutor(func(name string) string { return env[name] })
	t.Cleanup(d.Close)
	j := watch(t, d, func(method string) bool {
		if method == "launchTask" {
			d.Call("sendStatusUpdate", parameters(t, &mesos.TaskStatus{TaskId: id("t"), State: mesos.TaskState_TASK_RUNNING.Enum()}))
		}
		return false
	})
	d.Call("start", nil)
	next[*executor.Call](t, n.opened)
	n.send(registered(), &executor.Event{Type: executor.Event_LAUNCH.Enum(), Launch: &executor.Event_Launch{Task: task()}})
	j.expectCallbacks("registered ExecutorInfo FrameworkInfo SlaveInfo", "launchTask TaskInfo")
	status := next[*executor.Call](t, n.calls).GetUpdate().GetStatus()
	if status.GetSource() != mesos.TaskStatus_SOURCE_EXECUTOR || len(status.GetUuid()) != 16 || status.GetAgentId().GetValue() != "a" || status.GetTimestamp() == 0 {
		t.Errorf("told %v", status)
	}

	n.hangUp()
	j.expectCallbacks("disconnected")
	again := next[*executor.Call](t, n.opened).GetSubscribe()
	if len(again.GetUnacknowledgedTasks()) != 1 || len(again.GetUnacknowledgedUpdates()) != 1 {
		t.Errorf("unexpected second SUBSCRIBE call: %v", again)
	}
	n.send(registered())
	j.expectCallbacks("reregistered SlaveInfo")
	stopped := make(chan Status)
	go func() { stopped <- d.Call("stop", nil) }()
	n.send(&executor.Event{Type: executor.Event_ACKNOWLEDGED.Enum(), Acknowledged: &executor.Event_Acknowledged{TaskId: id("t"), Uuid: status.GetUuid()}})
	if s := <-stopped; s != Stopped || len(d.out.calls)+len(d.out.tasks) != 0 {
		t.Errorf("got status %d with %d calls and %d tasks queued, want Stopped with none",
			s, len(d.out.calls), len(d.out.tasks))
	}
}

func TestExecutorShutsDown(t *testing.T) {
	n := serve(t)
	d := newExecutor(func(name string) string { return strings.TrimPrefix(n.url, "http://") })
	t.Cleanup(d.Close)
	j := watch(t, d, nil)
	d.Call("start", nil)
	next[*executor.Call](t, n.opened)
	n.send(registered(), &executor.Event{Type: executor.Event_SHUTDOWN.Enum()})
	j.expectCallbacks("registered", "shutdown", "")
	if s := d.Call("join", nil); s != Aborted {
		t.Errorf("joined: %d", s)
	}
}

func TestExecutorFailsWithoutAgent(t *testing.T) {
	d := newExecutor(func(string) string { return "" })
	t.Cleanup(d.Close)
	j := watch(t, d, nil)
	if s := d.Call("start", nil); s != Aborted {
		t.Errorf("started: %d", s)
	}
	j.expectCallbacks("error an executor must be started by its agent", "")
}
