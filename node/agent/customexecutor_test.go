package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/executorstream"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
	"muster/offers/protocol"
)

const taskGone = mesos.TaskState_TASK_GONE

// fakeExecutor simulates a custom executor that calls the agent's executor API.
type fakeExecutor struct {
	r      *rig
	id     string
	call   *executorv1.Call
	events *executorstream.Stream
}

// runOn launches a task on an executor. The argument starts sets the LaunchExecutor flag in the leader's message.
func (r *rig) runOn(f *mesos.FrameworkInfo, starts bool, t *mesos.TaskInfo) {
	r.t.Helper()
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
		Framework: f, Tasks: []*mesos.TaskInfo{t}, LaunchExecutor: &starts,
	}}})
	r.settle()
}

func (r *rig) executor(id string) *fakeExecutor {
	return &fakeExecutor{r: r, id: id, call: &executorv1.Call{
		FrameworkId: &mesos.FrameworkID{Value: new("f")}, ExecutorId: &mesos.ExecutorID{Value: &id},
	}}
}

// subscribe connects the executor. The holds argument lists the executor's unacknowledged tasks and updates.
func (p *fakeExecutor) subscribe(holds *executorv1.Call_Subscribe) *fakeExecutor {
	p.r.t.Helper()
	if holds == nil {
		holds = &executorv1.Call_Subscribe{}
	}
	call := proto.CloneOf(p.call)
	call.Type, call.Subscribe = executorv1.Call_SUBSCRIBE.Enum(), holds
	events, err := p.r.agent.Subscribe(p.r.t.Context(), "", call)
	if err != nil {
		p.r.t.Fatal(err)
	}
	p.events = events
	p.r.settle()
	return p
}

// waitingEvents returns the unread events of a stream without blocking.
func waitingEvents(s *executorstream.Stream) []*executorv1.Event {
	now := make(chan time.Time)
	close(now)
	events, _ := s.Next(context.Background(), now) // a closed stream returns no events
	return events
}

// received returns a short description of each event since the last call.
func (p *fakeExecutor) received() []string {
	p.r.settle()
	var out []string
	for _, e := range waitingEvents(p.events) {
		word := e.GetType().String()
		switch e.GetType() {
		case executorv1.Event_LAUNCH:
			word += " " + e.GetLaunch().GetTask().GetTaskId().GetValue()
		case executorv1.Event_LAUNCH_GROUP:
			for _, t := range e.GetLaunchGroup().GetTaskGroup().GetTasks() {
				word += " " + t.GetTaskId().GetValue()
			}
		case executorv1.Event_KILL:
			word += " " + e.GetKill().GetTaskId().GetValue()
		case executorv1.Event_ACKNOWLEDGED:
			word += " " + e.GetAcknowledged().GetTaskId().GetValue()
		case executorv1.Event_MESSAGE:
			word += " " + string(e.GetMessage().GetData())
		}
		out = append(out, word)
	}
	return out
}

func (p *fakeExecutor) wantReceived(want ...string) {
	p.r.t.Helper()
	if got := p.received(); !slices.Equal(got, want) {
		p.r.t.Errorf("executor %s received events %q, want %q", p.id, got, want)
	}
}

func statusOf(task string, s mesos.TaskState) *mesos.TaskStatus {
	id := uuid.New()
	return &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &task}, State: s.Enum(), Uuid: id[:], Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum()}
}

// sendStatus sends a status update and returns it.
func (p *fakeExecutor) sendStatus(task string, s mesos.TaskState) *mesos.TaskStatus {
	p.r.t.Helper()
	status := statusOf(task, s)
	p.update(status)
	return status
}

func (p *fakeExecutor) update(s *mesos.TaskStatus) {
	p.r.t.Helper()
	call := proto.CloneOf(p.call)
	call.Type, call.Update = executorv1.Call_UPDATE.Enum(), &executorv1.Call_Update{Status: s}
	if err := p.r.agent.Call(p.r.t.Context(), "", call); err != nil {
		p.r.t.Fatal(err)
	}
	p.r.settle()
}

// exit makes the executor's container exit.
func (p *fakeExecutor) exit(e isolate.Exit) {
	p.r.t.Helper()
	if err := p.r.driver.Exit(p.container(), e); err != nil {
		p.r.t.Fatal(err)
	}
	p.r.settle()
}

func (p *fakeExecutor) container() isolate.ID {
	p.r.t.Helper()
	for _, e := range p.r.agent.State().Executors {
		if e.Info.GetExecutorId().GetValue() == p.id {
			return isolate.ID(e.ContainerID)
		}
	}
	p.r.t.Fatalf("executor %s not found", p.id)
	return ""
}

// executorExits returns the executor exits that were reported to the leader.
func (r *rig) executorExits() []*protocol.ExecutorExited {
	r.leader.Lock()
	defer r.leader.Unlock()
	var out []*protocol.ExecutorExited
	for _, m := range r.leader.Received {
		if e := m.GetExecutorExited(); e != nil {
			out = append(out, e)
		}
	}
	return out
}

var partitionAware = mesos.FrameworkInfo_Capability_PARTITION_AWARE

func TestTasksOfAnExecutorRunInItsContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := executorInfo("e")
		r.runOn(frameworkInfo(), true, of(e, command("t1")))
		p := r.executor("e")
		spec, _ := r.driver.Spec(p.container())
		if spec.Command.GetValue() != "./executor" || spec.Resources.Scalar("cpus") != 600 || spec.Resources.Scalar("mem") != 96000 {
			t.Errorf("the executor runs %v with resources %v, want ./executor with 0.6 CPUs and 96 MB",
				spec.Command, spec.Resources)
		}
		r.wantStates("t1")
		p.subscribe(nil).wantReceived("SUBSCRIBED", "LAUNCH t1")
		p.sendStatus("t1", runs)
		p.wantReceived("ACKNOWLEDGED t1")
		r.runOn(frameworkInfo(), false, of(e, needs(command("t2"), "cpus:1;mem:100")))
		p.wantReceived("LAUNCH t2")
		if spec, _ := r.driver.Spec(p.container()); spec.Resources.Scalar("cpus") != 1600 || spec.Resources.Scalar("mem") != 196000 {
			t.Errorf("with two tasks, the executor has resources %v, want 1.6 CPUs and 196 MB", spec.Resources)
		}
		p.sendStatus("t2", finished)
		p.wantReceived("ACKNOWLEDGED t2")
		if spec, _ := r.driver.Spec(p.container()); spec.Resources.Scalar("cpus") != 600 {
			t.Errorf("after one task finished, the executor has resources %v, want 0.6 CPUs", spec.Resources)
		}
		r.wantStates("t1", runs)
		r.wantStates("t2", finished)
		s := r.last("t2")
		if s.GetExecutorId().GetValue() != "e" || s.GetContainerStatus().GetContainerId().GetValue() != string(p.container()) || s.GetAgentId().GetValue() != "S0" {
			t.Errorf("task status = %v, want it to include the executor, container and agent IDs", s)
		}
		if n := len(r.driver.Running()); n != 1 {
			t.Errorf("%d containers are running, want 1", n)
		}
	})
}

func TestTasksFailWithTheirExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := executorInfo("e")
		r.runOn(frameworkInfo(), true, of(e, command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		r.runOn(frameworkInfo(), false, of(e, command("t2")))
		id := p.container()
		p.exit(isolate.Exit{Code: 3})
		r.wantStates("t1", runs, failed)
		r.wantStates("t2", failed)
		s := r.last("t1")
		if s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED || !strings.Contains(s.GetMessage(), "status 3") {
			t.Errorf("task status = %v, want REASON_EXECUTOR_TERMINATED with exit status 3", s)
		}
		if ends := r.executorExits(); len(ends) != 1 || ends[0].GetStatus() != 3<<8 || ends[0].GetExecutorId().GetValue() != "e" {
			t.Errorf("the leader received executor exits %v, want one for executor \"e\" with exit code 3", ends)
		}
		if !r.driver.Destroyed(id) {
			t.Error("container was not destroyed")
		}
		state := r.agent.State()
		if len(state.Executors) != 0 || len(state.CompletedExecutors) != 1 || len(state.Tasks) != 0 {
			t.Errorf("got executors %v and completed tasks %v, want none and one", state.Executors, state.CompletedExecutors)
		}
	})
}

func TestExecutorIsKilledAfterRegistrationTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		time.Sleep(59 * time.Second)
		r.settle()
		r.wantStates("t1")
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("t1", failed)
		if s := r.last("t1"); s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_REGISTRATION_TIMEOUT || s.GetMessage() != "Executor did not register within 1mins" {
			t.Errorf("task status = %v, want an executor registration timeout after 1 minute", s)
		}
	})
}

func TestExecutorOutlivesItsDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		e := executorInfo("e")
		r.runOn(frameworkInfo(partitionAware), true, of(e, command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		r.runOn(frameworkInfo(partitionAware), false, of(e, command("t2")))
		r.runOn(frameworkInfo(partitionAware), false, of(e, command("t3")))
		container := p.container()
		r.kill()
		r.ready()
		if got := r.leader.Registrations(); len(got[len(got)-1].GetExecutors()) != 1 {
			t.Errorf("the agent registered with executors %v, want exactly one", got[len(got)-1].GetExecutors())
		}
		// While the daemon was down, task t2 finished. Task t3 never reached the executor.
		lost := statusOf("t2", finished)
		p.subscribe(&executorv1.Call_Subscribe{
			UnacknowledgedTasks: []*mesos.TaskInfo{command("t2")}, UnacknowledgedUpdates: []*executorv1.Call_Update{{Status: lost}},
		})
		p.wantReceived("SUBSCRIBED", "ACKNOWLEDGED t2")
		r.wantStates("t1", runs)
		r.wantStates("t2", finished)
		r.wantStates("t3", drop)
		if r.last("t3").GetReason() != mesos.TaskStatus_REASON_AGENT_RESTARTED {
			t.Errorf("task status = %v, want REASON_AGENT_RESTARTED", r.last("t3"))
		}
		if p.container() != container || r.driver.StartCount(container) != 1 {
			t.Error("the executor was started again after the daemon restarted, want it to keep running")
		}
		time.Sleep(time.Hour)
		p.sendStatus("t1", finished)
		r.wantStates("t1", runs, finished)
	})
}

// Executors must survive a daemon restart that turns on authentication.
func TestExecutorTokenWorksAfterEnablingAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		spec, _ := r.driver.Spec(p.container())
		token := ""
		for _, v := range spec.Env {
			if value, ok := strings.CutPrefix(v, "MESOS_EXECUTOR_AUTHENTICATION_TOKEN="); ok {
				token = value
			}
		}
		r.end()
		r.cfg.Authenticate = true
		r.ready()
		call := proto.CloneOf(p.call)
		call.Type, call.Subscribe = executorv1.Call_SUBSCRIBE.Enum(), &executorv1.Call_Subscribe{}
		if _, err := r.agent.Subscribe(t.Context(), "", call); !errors.Is(err, ErrOtherExecutor) {
			t.Errorf("subscribing without the token: got %v, want ErrOtherExecutor", err)
		}
		if _, err := r.agent.Subscribe(t.Context(), token, call); token == "" || err != nil {
			t.Errorf("subscribing with token %q failed: %v", token, err)
		}
	})
}

// plainTokens issues unsigned tokens that contain the executor's IDs as text.
type plainTokens struct{}

func (plainTokens) Issue(framework, executor, container string) (string, error) {
	return framework + " " + executor + " " + container, nil
}

func (plainTokens) ExecutorOf(token string) (framework, executor, container string, ok bool) {
	_, err := fmt.Sscan(token, &framework, &executor, &container)
	return framework, executor, container, err == nil
}

func TestExternallyIssuedExecutorTokensAreAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil) // the executor's token was issued before Tokens was set
		p.sendStatus("t1", runs)
		r.end()
		r.cfg.Authenticate, r.cfg.Tokens = true, plainTokens{}
		r.ready()
		framework, container := frameworkInfo().GetId().GetValue(), string(p.container())
		for token, want := range map[string]bool{
			framework + " e " + container: true, framework + " other " + container: false, "other e " + container: false, framework + " e elsewhere": false, "": false,
		} {
			if c, known := r.agent.TokenOwner(token); known != want || known && c != container {
				t.Errorf("TokenOwner(%q) = %q, %t; want known = %t for container %q", token, c, known, want, container)
			}
		}
		call := proto.CloneOf(p.call)
		call.Type, call.Subscribe = executorv1.Call_SUBSCRIBE.Enum(), &executorv1.Call_Subscribe{}
		if _, err := r.agent.Subscribe(t.Context(), framework+" e "+container, call); err != nil {
			t.Error(err)
		}
	})
}

func TestExecutorIsKilledAfterReregistrationTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(partitionAware), true, of(executorInfo("e"), command("t1")))
		r.executor("e").subscribe(nil).sendStatus("t1", runs)
		r.kill()
		r.ready()
		time.Sleep(10 * time.Second) // some executors take a while to notice the restart
		r.settle()
		r.wantStates("t1", runs)
		time.Sleep(10 * time.Second)
		r.settle()
		r.wantStates("t1", runs, taskGone)
		if s := r.last("t1"); s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT {
			t.Errorf("task status = %v, want REASON_EXECUTOR_REREGISTRATION_TIMEOUT", s)
		}
		if len(r.executorExits()) != 1 || len(r.driver.Running()) != 0 {
			t.Errorf("got executor exits %v and running containers %v, want one and none",
				r.executorExits(), r.driver.Running())
		}
	})
}

// If the framework has checkpointing disabled, its executor exits when the daemon stops, and the executor's last
// updates are lost. As in Mesos, the tasks become TASK_LOST, so that the framework does not keep waiting for them.
func TestTasksWithoutCheckpointingAreLostOnRestart(t *testing.T) {
	for checkpoint, want := range map[bool]mesos.TaskState{true: mesos.TaskState_TASK_FAILED, false: lost} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil).ready()
			defer func() { r.end() }()
			f := frameworkInfo()
			f.Checkpoint = &checkpoint
			r.runOn(f, true, of(executorInfo("e"), command("t1")))
			p := r.executor("e").subscribe(nil)
			p.sendStatus("t1", runs)
			spec, _ := r.driver.Spec(p.container())
			if env := strings.Join(spec.Env, " "); strings.Contains(env, "MESOS_CHECKPOINT=1") != checkpoint || strings.Contains(env, "MESOS_CHECKPOINT") != checkpoint {
				t.Errorf("with checkpointing = %v, the environment is %s; want MESOS_CHECKPOINT=1 only with "+
					"checkpointing", checkpoint, env)
			}
			r.kill()
			r.driver.Exit(p.container(), isolate.Exit{})
			r.ready()
			r.wantStates("t1", runs, want)
		})
	}
}

// The daemon dies before the executor has subscribed, so the task has not been delivered yet.
func TestWaitingTaskIsDeliveredAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		r.kill()
		r.ready()
		p := r.executor("e").subscribe(nil)
		p.wantReceived("SUBSCRIBED", "LAUNCH t1")
		if n := len(r.driver.Running()); n != 1 {
			t.Errorf("%d containers are running, want 1", n)
		}
	})
}

func TestKillReachesTheExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := executorInfo("e")
		r.runOn(frameworkInfo(), true, of(e, command("t1")))
		p := r.executor("e").subscribe(nil)
		p.received()
		r.killTask("t1", &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(7)}})
		events := waitingEvents(p.events)
		if len(events) != 1 || events[0].GetKill().GetKillPolicy().GetGracePeriod().GetNanoseconds() != 7 {
			t.Fatalf("the executor received %v, want one KILL event with a grace period of 7ns", events)
		}
		p.subscribe(&executorv1.Call_Subscribe{UnacknowledgedTasks: []*mesos.TaskInfo{command("t1")}}).wantReceived("SUBSCRIBED", "KILL t1")
		p.sendStatus("t1", wasKilled)
		r.wantStates("t1", wasKilled)
	})
}

// Every kill request must be forwarded to the executor, even if it has a longer grace period than an earlier request.
// Frameworks repeat a kill if nothing happens, and the executor decides what a repeated kill means.
func TestEachKillReachesTheExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		p.received()
		for _, grace := range []time.Duration{5 * time.Second, 5 * time.Second, time.Minute} {
			r.killTask("t1", policy(grace))
			events := waitingEvents(p.events)
			if len(events) != 1 || events[0].GetKill().GetKillPolicy().GetGracePeriod().GetNanoseconds() != int64(grace) {
				t.Fatalf("the executor received %v, want one KILL event with a grace period of %v", events, grace)
			}
		}
		r.kill()
		r.ready()
		p.subscribe(nil)
		events := waitingEvents(p.events)
		if last := events[len(events)-1]; last.GetKill().GetKillPolicy().GetGracePeriod().GetNanoseconds() != int64(time.Minute) {
			t.Errorf("the last event after the restart is %v, want a KILL with a grace period of 1m", last)
		}
	})
}

// The agent's API listens on the loopback address, so an executor in a container network needs the socket.
func TestExecutorInContainerNetworkGetsSocketAndHint(t *testing.T) {
	docker := func(n mesos.ContainerInfo_DockerInfo_Network) *mesos.ContainerInfo {
		return &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(),
			Docker: &mesos.ContainerInfo_DockerInfo{Image: new("i"), Network: n.Enum()}}
	}
	for name, c := range map[string]struct {
		container *mesos.ContainerInfo
		socket    bool
	}{
		"network without a name": {&mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{}}}, false},
		"named network":          {&mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new("muster")}}}, true},
		"docker, host":           {docker(mesos.ContainerInfo_DockerInfo_HOST), false},
		"docker, bridge":         {docker(mesos.ContainerInfo_DockerInfo_BRIDGE), true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				r.cfg.IP, r.cfg.Socket = "127.0.0.1", "/sockets/api.sock"
				r.ready()
				defer r.end()
				e := executorInfo("e")
				e.Container = c.container
				r.runOn(frameworkInfo(), true, of(e, command("t1")))
				s, _ := r.driver.Spec(r.driver.Running()[0])
				mounted := slices.Contains(s.Volumes, isolate.Volume{Source: "/sockets", Target: "/mnt/mesos/agent", ReadOnly: true})
				named := slices.Contains(s.Env, "MUSTER_AGENT_SOCKET=/mnt/mesos/agent/api.sock")
				if mounted != c.socket || named != c.socket {
					t.Errorf("socket is mounted: %v, and in the environment: %v; want %v", mounted, named, c.socket)
				}
				time.Sleep(2 * time.Minute)
				r.settle()
				if message := r.last("t1").GetMessage(); strings.Contains(message, "set agent_api") != c.socket {
					t.Errorf("message = %q, want a hint: %v", message, c.socket)
				}
			})
		})
	}
}

func TestTaskKilledBeforeItsExecutorSubscribes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		r.killTask("t1", nil)
		r.wantStates("t1", wasKilled)
		if r.last("t1").GetReason() != mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH {
			t.Errorf("task status = %v, want REASON_TASK_KILLED_DURING_LAUNCH", r.last("t1"))
		}
		if n := len(r.driver.Running()); n != 0 {
			t.Error("an executor without tasks is still running, want it stopped")
		}
		if state := r.agent.State(); len(state.Executors) != 0 {
			t.Errorf("the agent still has executors %v, want none", state.Executors)
		}
	})
}

func TestShutdownOfAnExecutor(t *testing.T) {
	for name, ignores := range map[string]bool{"heeds it": false, "ignores it": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer r.end()
				r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
				p := r.executor("e").subscribe(nil)
				p.sendStatus("t1", runs)
				p.received()
				r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownExecutor{ShutdownExecutor: &protocol.ShutdownExecutor{
					FrameworkId: p.call.FrameworkId, ExecutorId: p.call.ExecutorId,
				}}})
				p.wantReceived("SHUTDOWN")
				r.runOn(frameworkInfo(), false, of(executorInfo("e"), command("t2")))
				r.wantStates("t2", lost)
				if !ignores {
					p.sendStatus("t1", wasKilled)
					p.exit(isolate.Exit{})
					r.wantStates("t1", runs, wasKilled)
					return
				}
				time.Sleep(4 * time.Second)
				if n := len(r.driver.Running()); n != 1 {
					t.Error("the executor was killed during its grace period, want it still running")
				}
				time.Sleep(2 * time.Second)
				r.settle()
				r.wantStates("t1", runs, failed)
				if ends := r.executorExits(); len(ends) != 1 || ends[0].GetStatus() != 9 {
					t.Errorf("executor exits = %v, want one with status 9", ends)
				}
			})
		})
	}
}

func TestFrameworkAndExecutorMessagesAreForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.received()
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_FrameworkMessage{FrameworkMessage: &protocol.FrameworkMessage{
			FrameworkId: p.call.FrameworkId, ExecutorId: p.call.ExecutorId, Data: []byte("ping"),
		}}})
		p.wantReceived("MESSAGE ping")
		call := proto.CloneOf(p.call)
		call.Type, call.Message = executorv1.Call_MESSAGE.Enum(), &executorv1.Call_Message{Data: []byte("pong")}
		if err := r.agent.Call(t.Context(), "", call); err != nil {
			t.Fatal(err)
		}
		received := false
		for _, m := range r.leader.Received {
			received = received || string(m.GetExecutorMessage().GetData()) == "pong"
		}
		if !received {
			t.Error("the leader did not receive the executor's message")
		}
	})
}

func TestGroupOfACustomExecutorIsLaunchedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		e := executorInfo("e")
		e.Type = mesos.ExecutorInfo_CUSTOM.Enum()
		run := func(starts bool, tasks ...*mesos.TaskInfo) {
			r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
				Framework: frameworkInfo(), Executor: e, Tasks: tasks, LaunchExecutor: &starts,
			}}})
			r.settle()
		}
		run(true, of(e, command("t1")), of(e, command("t2")))
		p := r.executor("e").subscribe(nil)
		p.wantReceived("SUBSCRIBED", "LAUNCH_GROUP t1 t2")
		run(false, of(e, command("t3")), of(e, needs(command("t4"), "cpus:9")))
		r.wantStates("t3", lost)
		r.wantStates("t4", lost)
		p.wantReceived()
	})
}

func TestFrameworkRemovalShutsDownExecutors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		p.received()
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{ShutdownFramework: &protocol.ShutdownFramework{
			FrameworkId: p.call.FrameworkId,
		}}})
		p.wantReceived("SHUTDOWN")
		time.Sleep(6 * time.Second)
		r.settle()
		if state := r.agent.State(); len(state.Tasks)+len(state.Executors) != 0 || len(r.driver.Running()) != 0 {
			t.Errorf("tasks %v and executors %v were left behind", state.Tasks, state.Executors)
		}
		// The framework's resources are free again.
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), needs(command("big"), "cpus:3.5")))
		if n := len(r.driver.Running()); n != 1 {
			t.Error("the executor's resources were not released")
		}
	})
}

func TestDrainShutsDownIdleExecutors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		p.received()
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Drain{Drain: &protocol.Drain{Config: &mesos.DrainConfig{}}}})
		p.wantReceived("KILL t1")
		p.sendStatus("t1", wasKilled)
		p.wantReceived("ACKNOWLEDGED t1", "SHUTDOWN")
		p.exit(isolate.Exit{})
		if r.last("t1").GetReason() != mesos.TaskStatus_REASON_AGENT_DRAINING || r.agent.State().Drain != nil {
			t.Errorf("task status = %v and drain = %v, want REASON_AGENT_DRAINING and the drain finished",
				r.last("t1"), r.agent.State().Drain)
		}
	})
}

func TestExecutorThatCannotBeStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{StartErr: isolate.ErrStart} }).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		r.wantStates("t1", failed)
		if s := r.last("t1"); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED {
			t.Errorf("task status = %v, want REASON_CONTAINER_LAUNCH_FAILED", s)
		}
		if ends := r.executorExits(); len(ends) != 1 || ends[0].GetStatus() != -1 {
			t.Errorf("executor exits = %v, want one with status -1", ends)
		}
	})
}

func TestLaunchExecutorMismatchDropsTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), false, of(executorInfo("e"), command("t1")))
		r.wantStates("t1", lost)
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t2")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t2", runs)
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t3")))
		r.wantStates("t3", lost)
		p.wantReceived("SUBSCRIBED", "LAUNCH t2", "ACKNOWLEDGED t2", "SHUTDOWN")
	})
}

// A later task has a volume that was not mounted when the executor's container started.
func TestVolumesOfLaterTasksReachTheExecutor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		at := func(id, target string) *mesos.Resource {
			v := volumeResource(t, id)
			v.Disk.Volume.ContainerPath = &target
			return v
		}
		r.apply("r", reserveOp(reserved(t, "disk:50")...))
		r.apply("c", createOp(at("v1", "one"), at("v2", "two"), at("v3", "two/in"), at("v4", "/srv/four")))
		e := executorInfo("e")
		with := func(id string, v *mesos.Resource) *mesos.TaskInfo {
			task := of(e, command(id))
			task.Resources = append(task.Resources, v)
			return task
		}
		shown := func(want ...string) {
			t.Helper()
			spec, _ := r.driver.Spec(r.executor("e").container())
			var got []string
			for _, v := range spec.Volumes {
				got = append(got, v.Target)
			}
			if !slices.Equal(got, want) {
				t.Errorf("volumes are mounted at %q, want %q", got, want)
			}
		}
		r.runOn(frameworkInfo(partitionAware), true, with("t1", at("v1", "one")))
		p := r.executor("e").subscribe(nil)
		r.runOn(frameworkInfo(partitionAware), false, with("t2", at("v2", "two")))
		shown("one", "two")
		p.wantReceived("SUBSCRIBED", "LAUNCH t1", "LAUNCH t2")
		for id, v := range map[string]*mesos.Resource{"in another": at("v3", "two/in"), "outside": at("v4", "/srv/four")} {
			r.runOn(frameworkInfo(partitionAware), false, with(id, v))
			r.wantStates(id, mesos.TaskState_TASK_DROPPED)
			if s := r.last(id); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED || !strings.Contains(s.GetMessage(), v.GetDisk().GetVolume().GetContainerPath()) {
				t.Errorf("task status = %v, want REASON_CONTAINER_UPDATE_FAILED and a message that names the volume", s)
			}
		}
		p.sendStatus("t1", finished)
		shown("two")
		r.kill()
		r.ready()
		p.subscribe(&executorv1.Call_Subscribe{UnacknowledgedTasks: []*mesos.TaskInfo{command("t2")}})
		shown("two")
		p.sendStatus("t2", finished)
		shown()
	})
}

// The whole group is dropped if one task's volume cannot be mounted, and its resources are released.
func TestDroppedGroupReleasesResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		v1, v2 := volumeResource(t, "v1"), volumeResource(t, "v2") // both volumes have the same mount path
		r.apply("r", reserveOp(reserved(t, "disk:20")...))
		r.apply("c", createOp(v1, v2))
		e := executorInfo("e")
		e.Type, e.Resources = mesos.ExecutorInfo_CUSTOM.Enum(), append(e.Resources, v1)
		with, without := of(e, command("with")), of(e, command("without"))
		with.Resources = append(with.Resources, v2)
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{
			Framework: frameworkInfo(), Executor: e, Tasks: []*mesos.TaskInfo{with, without}, LaunchExecutor: new(true),
		}}})
		r.settle()
		r.wantStates("with", lost)
		r.wantStates("without", lost)
		r.launch(frameworkInfo(), needs(command("all"), "cpus:4;mem:4096"))
		r.wantStates("all", starting, runs)
	})
}

func TestHugeAndInvalidStatusFieldsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		s, nan := statusOf("t1", runs), math.NaN()
		s.Message, s.Timestamp = new(strings.Repeat("x", 2<<20)), &nan
		s.Limitation = &mesos.TaskResourceLimitation{Resources: []*mesos.Resource{
			{Name: new("mem"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &nan}},
		}}
		r.executor("e").subscribe(nil).update(s)
		got := r.last("t1")
		if got.GetState() != runs || proto.Size(got) > 1<<16 || math.IsNaN(got.GetTimestamp()) || got.Limitation != nil {
			t.Errorf("got %v in %d bytes at %v with %v", got.GetState(), proto.Size(got), got.GetTimestamp(), got.Limitation)
		}
	})
}

// The data field of a status update is sent only to the framework. The field is dropped if the update would not fit in
// a journal record.
func TestStatusDataIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		say := func(state mesos.TaskState, bytes int) *mesos.TaskStatus {
			s := statusOf("t1", state)
			s.Data = make([]byte, bytes)
			p.update(s)
			return r.last("t1")
		}
		if got := say(runs, 1<<20); len(got.GetData()) != 1<<20 {
			t.Errorf("the framework received %d bytes, want 1 MiB", len(got.GetData()))
		}
		r.agent.Disconnected()
		r.connect()
		all := r.leader.Registrations()
		if last := all[len(all)-1]; len(last.GetTasks()) != 1 || proto.Size(last) > 1<<16 {
			t.Errorf("registration used %d bytes for %d tasks, want at most 64 KiB",
				proto.Size(last), len(last.GetTasks()))
		}
		if got := say(finished, 5<<20); got.GetState() != finished || len(got.GetData()) != 0 || !strings.Contains(got.GetMessage(), "5242") {
			t.Errorf("the last update has state %v, message %q and %d bytes of data; want TASK_FINISHED, a message "+
				"with the size and no data",
				got.GetState(), got.GetMessage(), len(got.GetData()))
		}
		p.wantReceived("SUBSCRIBED", "LAUNCH t1", "ACKNOWLEDGED t1", "ACKNOWLEDGED t1")
	})
}

// A SUBSCRIBE whose connection closes before the agent handles it must have no effect.
func TestCanceledSubscribeHasNoEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e")
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		call := proto.CloneOf(p.call)
		call.Type, call.Subscribe = executorv1.Call_SUBSCRIBE.Enum(), &executorv1.Call_Subscribe{}
		for range 10 { // repeat, because the response races with the canceled context
			if _, err := r.agent.Subscribe(gone, "", call); err == nil {
				t.Error("Subscribe() with a canceled context succeeded, want an error")
			}
		}
		r.settle()
		p.subscribe(nil).wantReceived("SUBSCRIBED", "LAUNCH t1")
	})
}
