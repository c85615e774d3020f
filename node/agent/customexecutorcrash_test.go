package agent

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/checkpoint"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
	"muster/offers/protocol"
)

// survivingExecutor is a custom executor that survives daemon restarts. It resends unacknowledged updates and counts
// how often each task is delivered.
type survivingExecutor struct {
	r          *rig
	tasks      map[string]*mesos.TaskInfo
	updates    map[string]*mesos.TaskStatus // status updates by UUID
	deliveries map[string]int
}

// connect subscribes if the agent knows the executor, and handles events until there are no more. Each task runs and
// finishes immediately.
func (s *survivingExecutor) connect() {
	call := s.r.executor("e").call
	call.Type, call.Subscribe = executorv1.Call_SUBSCRIBE.Enum(), &executorv1.Call_Subscribe{}
	for _, id := range slices.Sorted(maps.Keys(s.tasks)) {
		call.Subscribe.UnacknowledgedTasks = append(call.Subscribe.UnacknowledgedTasks, s.tasks[id])
	}
	for _, u := range s.ordered() {
		call.Subscribe.UnacknowledgedUpdates = append(call.Subscribe.UnacknowledgedUpdates, &executorv1.Call_Update{Status: u})
	}
	events, err := s.r.agent.Subscribe(s.r.t.Context(), "", call)
	if err != nil {
		return
	}
	for {
		s.r.settle()
		next := waitingEvents(events)
		if len(next) == 0 {
			return
		}
		for _, e := range next {
			s.handle(e)
		}
	}
}

// ordered returns the unacknowledged updates, sorted by state.
func (s *survivingExecutor) ordered() []*mesos.TaskStatus {
	return slices.SortedFunc(maps.Values(s.updates), func(x, y *mesos.TaskStatus) int {
		return int(x.GetState()) - int(y.GetState()) // RUNNING is 1, FINISHED is 2
	})
}

func (s *survivingExecutor) handle(e *executorv1.Event) {
	switch e.GetType() {
	case executorv1.Event_LAUNCH:
		id := e.GetLaunch().GetTask().GetTaskId().GetValue()
		s.deliveries[id]++
		s.tasks[id] = e.GetLaunch().GetTask()
		s.sendStatus(id, runs)
		s.sendStatus(id, finished)
	case executorv1.Event_ACKNOWLEDGED:
		delete(s.tasks, e.GetAcknowledged().GetTaskId().GetValue())
		delete(s.updates, string(e.GetAcknowledged().GetUuid()))
	}
}

func (s *survivingExecutor) sendStatus(task string, state mesos.TaskState) {
	status := statusOf(task, state)
	s.updates[string(status.GetUuid())] = status
	call := s.r.executor("e").call
	call.Type, call.Update = executorv1.Call_UPDATE.Enum(), &executorv1.Call_Update{Status: status}
	_ = s.r.agent.Call(s.r.t.Context(), "", call) // unacknowledged updates are resent
}

// The test kills the agent before each side effect while an executor runs two tasks and exits. After recovery, no task
// may have been delivered twice or lost, and nothing may be left behind.
func TestKilledAtAnyPointWithAnExecutor(t *testing.T) {
	for at := 1; ; at++ {
		complete := false
		t.Run(fmt.Sprint("effect ", at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { complete = crashWithExecutor(t, at) })
		})
		if complete || t.Failed() {
			if at < 20 {
				t.Errorf("the scenario has only %d crash points, want at least 20", at)
			}
			return
		}
	}
}

func crashWithExecutor(t *testing.T, at int) (complete bool) {
	r := newRig(t, nil)
	made := r.steps()
	s := &survivingExecutor{r: r, tasks: map[string]*mesos.TaskInfo{}, updates: map[string]*mesos.TaskStatus{}, deliveries: map[string]int{}}
	f, e := frameworkInfo(partitionAware), executorInfo("e")
	launched := map[string]bool{}
	launch := func(id string, starts bool) {
		if r.world.dead() || launched[id] || !r.agent.State().Registered {
			return
		}
		launched[id] = true
		info := of(e, command(id))
		info.AgentId = r.agent.State().Agent.GetId()
		r.runOn(f, starts, info)
	}
	r.start(at)
	r.connect()
	launch("t1", true)
	s.connect()
	launch("t2", false)
	s.connect()
	for _, id := range r.driver.Running() {
		if !r.world.dead() {
			_ = r.driver.Exit(id, isolate.Exit{}) // cannot fail: the container was just listed as running
		}
	}
	r.settle()
	complete = !r.world.dead()
	r.kill()
	r.start(0)
	r.connect()
	s.connect()
	time.Sleep(time.Minute) // long enough for the executor to resubscribe or time out
	r.settle()
	for _, id := range r.driver.Running() {
		_ = r.driver.Exit(id, isolate.Exit{}) // cannot fail: the container was just listed as running
	}
	time.Sleep(time.Minute)
	r.settle()
	r.reconcileAll(launched)
	defer r.end()
	checkSurvivor(t, r, s, launched)
	made.empty(t)
	return complete
}

func checkSurvivor(t *testing.T, r *rig, s *survivingExecutor, launched map[string]bool) {
	unknown := map[string]bool{}
	all := r.leader.Reconciliations()
	for _, task := range all[len(all)-1].GetUnknown() {
		unknown[task.GetTaskId().GetValue()] = true
	}
	for id := range launched {
		states := r.states(id)
		switch {
		case s.deliveries[id] > 1:
			t.Errorf("task %s was delivered to its executor %d times, want at most once", id, s.deliveries[id])
		case !unknown[id]:
			t.Errorf("task %s went through states %v, want it to become terminal or be reported as unknown",
				id, states)
		case s.deliveries[id] == 1 && !slices.Equal(states, []mesos.TaskState{runs, finished}):
			t.Errorf("task %s went through states %v, want TASK_RUNNING and then TASK_FINISHED", id, states)
		case len(states) > 0 && !states[len(states)-1].Terminal():
			t.Errorf("task %s did not reach a terminal state: %v", id, states)
		}
	}
	if ids, err := r.driver.List(); err != nil || len(ids) != 0 {
		t.Errorf("the driver still has containers %v (error %v), want none", ids, err)
	}
	if state := r.agent.State(); len(state.Executors)+len(state.Tasks) != 0 {
		t.Errorf("executors %v and tasks %v were left behind", state.Executors, state.Tasks)
	}
}

// A task that was killed before it reached its executor must not be delivered after a restart, no matter at which point
// the agent crashes.
func TestKilledTaskIsNotDeliveredAfterRestart(t *testing.T) {
	seen := false
	for at, complete := 1, false; !complete && !t.Failed(); at++ {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.start(at)
			r.connect()
			if r.agent.State().Registered {
				r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
				r.killTask("t1", nil)
			}
			complete = !r.world.dead()
			r.kill()
			r.start(0)
			defer r.end()
			task := r.agent.work.Tasks[checkpoint.Key{Framework: "f", Task: "t1"}]
			if task == nil || task.Kill == nil {
				return // the task or its kill was not checkpointed
			}
			seen = true
			r.connect()
			if _, err := r.agent.findCustomExecutor(r.executor("e").call); err == nil {
				if received := r.executor("e").subscribe(nil).received(); slices.Contains(received, "LAUNCH t1") {
					t.Errorf("after a crash at step %d, the executor received %q, want no LAUNCH for the killed task",
						at, received)
				}
			}
			r.wantStates("t1", wasKilled)
		})
	}
	if !seen {
		t.Error("expected at least one simulated crash between the kill and the terminal update, but there was none")
	}
}

// An executor that ignores SHUTDOWN must not outlive its framework, no matter at which point the agent crashes.
func TestExecutorOfRemovedFrameworkIsKilledAfterRestart(t *testing.T) {
	for at, complete := 1, false; !complete && !t.Failed(); at++ {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{IgnoreTerm: true} })
			r.ready()
			r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
			r.executor("e").subscribe(nil)
			r.world.mu.Lock()
			r.world.crashAt = r.world.effects + at
			r.world.mu.Unlock()
			r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{ShutdownFramework: &protocol.ShutdownFramework{
				FrameworkId: frameworkInfo().GetId(),
			}}})
			r.settle()
			complete = !r.world.dead()
			r.kill()
			r.start(0)
			defer r.end()
			if f := r.agent.work.Frameworks["f"]; f == nil || !f.Shutdown {
				return // the framework is already gone, or its removal was not checkpointed
			}
			r.connect()
			if _, err := r.agent.findCustomExecutor(r.executor("e").call); err == nil {
				r.executor("e").subscribe(nil).wantReceived("SHUTDOWN")
			}
			time.Sleep(time.Minute)
			r.settle()
			if left := r.driver.Running(); len(left) > 0 {
				t.Errorf("after a crash at step %d, containers %v are still running, want none", at, left)
			}
		})
	}
}

// Checkpointing fails for the executor's first task, but succeeds for its second task.
func TestExecutorIsCheckpointedWithSecondTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		launch := func(id string) *protocol.RunTask {
			return &protocol.RunTask{Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{of(executorInfo("e"), command(id))}}
		}
		r.world.during = func() {
			handled := make(chan struct{})
			r.agent.loop.Post(func() {
				r.agent.runTasks(launch("t2"), nil)
				close(handled)
			})
			<-handled
		}
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: launch("t1")}})
		r.settle()
		r.wantStates("t1", lost)
		r.executor("e").subscribe(nil).wantReceived("SUBSCRIBED", "LAUNCH t2")
		r.kill()
		r.ready()
		defer r.end()
		if s := r.agent.State(); len(s.Executors) != 1 || len(s.Tasks) != 1 {
			t.Fatalf("the restarted agent has executors %v and tasks %v, want one of each", s.Executors, s.Tasks)
		}
		r.executor("e").subscribe(&executorv1.Call_Subscribe{UnacknowledgedTasks: []*mesos.TaskInfo{command("t2")}}).sendStatus("t2", finished)
		r.wantStates("t2", finished)
	})
}

// The agent must accept an executor's calls even before Run has started, because a rejected executor might not retry.
func TestRecoveredExecutorIsKnownBeforeRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		p.sendStatus("t1", runs)
		in := string(p.container())
		r.end()
		r.make(0)
		if _, id, known := r.agent.ExecutorIn(in); id != "e" || !known {
			t.Errorf("container %s belongs to executor %q, want \"e\"", in, id)
		}
		r.run()
	})
}
