package agent

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		m := r.leader.Registrations()[0]
		if m.GetAgent().GetId() != nil || m.GetAgent().GetHostname() != "host" || m.GetHttpAddress() != "10.0.0.7:5051" ||
			m.GetVersion() != mesos.Version || m.GetIncarnation() == "" || len(m.GetCapabilities()) == 0 {
			t.Errorf("first registration = %v, want no agent ID, and the agent's hostname, address, version and "+
				"incarnation", m)
		}
		if len(m.GetAgent().GetResources()) != 4 || m.GetAgent().GetAttributes()[0].GetText().GetValue() != "a" {
			t.Errorf("registered agent = %v, want 4 resources and the attribute value \"a\"", m.GetAgent())
		}
		if s := r.agent.State(); !s.Registered || s.Agent.GetId().GetValue() != "S0" || s.Term != 1 {
			t.Errorf("agent state = %+v, want it registered as S0 in term 1", s)
		}
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		r.kill()
		r.ready()
		again := r.leader.Registrations()[1]
		if again.GetAgent().GetId().GetValue() != "S0" || again.GetIncarnation() == m.GetIncarnation() {
			t.Errorf("the agent re-registered with %v, want agent ID S0 and a new incarnation", again)
		}
		if len(again.GetTasks()) != 1 || len(again.GetFrameworks()) != 1 {
			t.Fatalf("re-registered with tasks %v and frameworks %v, want one of each",
				again.GetTasks(), again.GetFrameworks())
		}
		task := again.GetTasks()[0]
		if task.GetState() != runs || len(task.GetStatuses()) != 2 || task.GetStatusUpdateState() != starting ||
			string(task.GetStatusUpdateUuid()) != string(task.GetStatuses()[0].GetUuid()) {
			t.Errorf("re-registered task = %v, want TASK_RUNNING with two statuses and the TASK_STARTING update "+
				"pending", task)
		}
	})
}

func TestCompletedTasksAreSentOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"), command("b"), command("c"))
		for code, id := range []string{"a", "b", "c"} {
			r.exit(id, isolate.Exit{Code: code})
		}
		r.kill()
		if n := len(r.leader.Histories()); n != 0 {
			t.Errorf("the task history was sent %d times to a leader that did not request it, want 0", n)
		}
		r.leader.History = proto.Uint32(2)
		r.ready()
		reported := r.leader.Histories()
		if len(reported) != 1 || len(reported[0].GetTasks()) != 2 {
			t.Fatalf("the agent sent the task history %v, want one message with two tasks", reported)
		}
		for i, id := range []string{"b", "c"} {
			task := reported[0].GetTasks()[i]
			end := task.GetStatuses()[len(task.GetStatuses())-1]
			if task.GetTaskId().GetValue() != id || task.GetState() != mesos.TaskState_TASK_FAILED || end.GetMessage() == "" || end.Timestamp == nil {
				t.Errorf("the agent sent the task history %v, want one message with two tasks", task)
			}
		}
	})
}

func TestHeartbeatsAreSentWhileRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.start(0)
		defer r.end()
		beats := func() (n int) {
			r.leader.Lock()
			defer r.leader.Unlock()
			for _, m := range r.leader.Received {
				if m.GetHeartbeat() != nil {
					n++
				}
			}
			return n
		}
		r.agent.Connected(1)
		registered := &protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{Registered: &protocol.Registered{
			AgentId: &mesos.AgentID{Value: new("S0")}, HeartbeatIntervalSeconds: proto.Float64(15)}}}
		r.send(registered)
		synctest.Sleep(61 * time.Second)
		if n := beats(); n != 4 {
			t.Errorf("got %d heartbeats in a minute, want 4", n)
		}
		r.agent.Disconnected()
		synctest.Sleep(time.Hour)
		if n := beats(); n != 4 {
			t.Errorf("the heartbeat count is %d after the link closed, want it to stay at 4", n-4)
		}
	})
}

func TestDeposedLeadersAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		old := &protocol.MasterToAgent{Term: proto.Uint64(6), Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
			Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{command("t1")}}}}
		r.agent.Disconnected()
		r.leader.Term = 7
		r.connect()
		if err := r.agent.Receive(old); !errors.Is(err, ErrStaleTerm) {
			t.Errorf("message with a lower term: got %v, want ErrStaleTerm", err)
		}
		if err := r.agent.Receive(&protocol.MasterToAgent{Term: proto.Uint64(math.MaxUint64)}); err == nil || r.agent.term.Load() != 7 {
			t.Errorf("message with a term that matches no link: got %v, want it rejected", err)
		}
		r.kill()
		r.start(0)
		if err := r.agent.Receive(old); !errors.Is(err, ErrStaleTerm) {
			t.Errorf("lower term after a restart: got %v, want ErrStaleTerm", err)
		}
		n := len(r.leader.Registrations())
		r.agent.Connected(6)
		r.settle()
		if len(r.leader.Registrations()) != n {
			t.Error("the agent registered with a leader of a past term, want no registration")
		}
		if len(r.driver.Running()) != 0 {
			t.Error("the agent launched a task for a deposed leader, want the launch rejected")
		}
	})
}

func TestRejectedRegistrationIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.leader.RejectReason = "wrong"
		r.ready()
		defer r.end()
		if s := r.agent.State(); s.Registered || s.RejectReason != "go away" {
			t.Errorf("agent state = %+v, want it unregistered with the rejection \"go away\"", s)
		}
		r.agent.Disconnected()
		r.leader.RejectReason = ""
		r.connect()
		if s := r.agent.State(); !s.Registered || s.RejectReason != "" {
			t.Errorf("agent state = %+v, want it registered with no rejection", s)
		}
	})
}

func TestGoneAgentKillsTasksAndRegistersWithNewID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("t1"))
		r.agent.Disconnected()
		r.leader.Gone = true
		r.connect()
		if len(r.driver.Running()) != 1 {
			t.Fatal("the task was killed without a grace period")
		}
		if n := len(r.leader.Registrations()); n != 2 {
			t.Errorf("the agent registered %d times while tasks were running, want 2", n)
		}
		time.Sleep(4 * time.Second)
		r.settle()
		if ids, _ := r.driver.List(); len(ids) != 0 {
			t.Errorf("the driver still has containers %v, want none", ids)
		}
		all := r.leader.Registrations()
		if last := all[len(all)-1]; last.GetAgent().GetId() != nil || len(last.GetTasks()) != 0 {
			t.Errorf("the agent registered with %v, want no agent ID and no tasks", last)
		}
		if id := r.agent.State().Agent.GetId().GetValue(); id != "S1" {
			t.Errorf("agent ID = %s, want S1", id)
		}
		r.kill()
		r.leader.Gone = false
		r.ready()
		if id := r.agent.State().Agent.GetId().GetValue(); id != "S1" {
			t.Errorf("agent ID after a restart = %s, want S1", id)
		}
	})
}

// A registration must fit within the link's message size limit, however large the tasks are.
func TestRegistrationSizeIsLimited(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	m := &protocol.Register{}
	for i := range 40 {
		task := &mesos.Task{TaskId: &mesos.TaskID{Value: new(fmt.Sprint(i))}, State: runs.Enum(), Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: &long}}}}
		if i == 7 {
			task.Labels.Labels[0].Key = new("small")
		}
		m.Tasks = append(m.Tasks, task)
		m.Executors = append(m.Executors, &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new(fmt.Sprint(i))}, Data: []byte(long)})
	}
	trimRegistration(m)
	if size := proto.Size(m); size > maxRegister {
		t.Errorf("the registration has %d bytes, want at most %d", size, maxRegister)
	}
	for i, task := range m.Tasks {
		if task.GetTaskId().GetValue() != fmt.Sprint(i) || task.GetState() != runs || m.Executors[i].GetExecutorId().GetValue() != fmt.Sprint(i) {
			t.Errorf("task %d or its executor is missing from the registration", i)
		}
	}
	if m.Tasks[7].Labels == nil {
		t.Error("a task's labels were omitted from the registration, want small labels included")
	}
}

// An agent that was marked gone discards its pending operations. Those operations must not change its resources.
func TestGoneAgentDiscardsPendingOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		v := volumeResource(t, "v1")
		r.apply("r", reserveOp(reserved(t, "cpus:1;disk:10")...))
		r.apply("c", createOp(v))
		r.settle()
		task := command("t")
		task.Resources = append(task.Resources, proto.CloneOf(v))
		r.launch(frameworkInfo(), task)
		r.apply("d", destroyOp(v))
		r.apply("x", reserveOp(reserved(t, "cpus:2")...))
		r.settle()
		r.leader.Gone = true
		r.agent.Disconnected()
		r.connect()
		time.Sleep(time.Minute)
		r.settle()
		r.leader.Gone = false
		r.agent.Disconnected()
		r.connect()
		big := needs(command("big"), "cpus:3")
		big.AgentId.Value = new(r.agent.State().Agent.GetId().GetValue())
		r.launch(frameworkInfo(), big)
		r.wantStates("big", starting, runs)
	})
}

func TestRegistrationWithTooManyElementsIsTrimmed(t *testing.T) {
	labels, label := make([]*mesos.Label, maxRegisterElements/2), &mesos.Label{Key: new("")}
	for i := range labels {
		labels[i] = label
	}
	m := &protocol.Register{Tasks: []*mesos.Task{{Labels: &mesos.Labels{Labels: labels}}}}
	if trimRegistration(m); m.Tasks[0].Labels != nil {
		t.Error("the registration still has the labels")
	}
}
