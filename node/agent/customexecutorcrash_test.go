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

// survivor is a custom executor that outlives daemons: it remembers what was not
// acknowledged, says it again, and counts how often it was given each task.
type survivor struct {
	r       *rig
	tasks   map[string]*mesos.TaskInfo
	updates map[string]*mesos.TaskStatus // by UUID
	given   map[string]int
}

// connect subscribes, if its agent knows it, and does what it is told until nothing
// more comes: each task runs, and finishes at once.
func (s *survivor) connect() {
	call := s.r.program("e").call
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

// persistKill are the updates in the order of their tasks and states.
func (s *survivor) ordered() []*mesos.TaskStatus {
	return slices.SortedFunc(maps.Values(s.updates), func(x, y *mesos.TaskStatus) int {
		return int(x.GetState()) - int(y.GetState()) // RUNNING is 1, FINISHED is 2
	})
}

func (s *survivor) handle(e *executorv1.Event) {
	switch e.GetType() {
	case executorv1.Event_LAUNCH:
		id := e.GetLaunch().GetTask().GetTaskId().GetValue()
		s.given[id]++
		s.tasks[id] = e.GetLaunch().GetTask()
		s.say(id, runs)
		s.say(id, finished)
	case executorv1.Event_ACKNOWLEDGED:
		delete(s.tasks, e.GetAcknowledged().GetTaskId().GetValue())
		delete(s.updates, string(e.GetAcknowledged().GetUuid()))
	}
}

func (s *survivor) say(task string, state mesos.TaskState) {
	status := statusOf(task, state)
	s.updates[string(status.GetUuid())] = status
	call := s.r.program("e").call
	call.Type, call.Update = executorv1.Call_UPDATE.Enum(), &executorv1.Call_Update{Status: status}
	_ = s.r.agent.Call(s.r.t.Context(), "", call) // what is not acknowledged is said again
}

// TestKilledAtAnyPointWithAnExecutor kills the agent before every single effect while
// an executor runs two tasks and ends, lets the next agent carry on, and checks that
// no task is given twice, none is lost, and nothing is left.
func TestKilledAtAnyPointWithAnExecutor(t *testing.T) {
	for at := 1; ; at++ {
		complete := false
		t.Run(fmt.Sprint("effect ", at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { complete = crashWithExecutor(t, at) })
		})
		if complete || t.Failed() {
			if at < 20 {
				t.Errorf("the scenario has only %d effects", at)
			}
			return
		}
	}
}

func crashWithExecutor(t *testing.T, at int) (complete bool) {
	r := newRig(t, nil)
	made := r.steps()
	s := &survivor{r: r, tasks: map[string]*mesos.TaskInfo{}, updates: map[string]*mesos.TaskStatus{}, given: map[string]int{}}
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
			_ = r.driver.Exit(id, isolate.Exit{}) // it runs: it was just listed
		}
	}
	r.settle()
	complete = !r.world.dead()
	r.kill()
	r.start(0)
	r.connect()
	s.connect()
	time.Sleep(time.Minute) // whoever is to come back is back, or given up
	r.settle()
	for _, id := range r.driver.Running() {
		_ = r.driver.Exit(id, isolate.Exit{}) // it runs: it was just listed
	}
	time.Sleep(time.Minute)
	r.settle()
	r.reconcileAll(launched)
	defer r.end()
	checkSurvivor(t, r, s, launched)
	made.empty(t)
	return complete
}

func checkSurvivor(t *testing.T, r *rig, s *survivor, launched map[string]bool) {
	unknown := map[string]bool{}
	all := r.leader.Reconciled()
	for _, task := range all[len(all)-1].GetUnknown() {
		unknown[task.GetTaskId().GetValue()] = true
	}
	for id := range launched {
		states := r.states(id)
		switch {
		case s.given[id] > 1:
			t.Errorf("task %s was given %d times", id, s.given[id])
		case !unknown[id]:
			t.Errorf("task %s is not over: %v", id, states)
		case s.given[id] == 1 && !slices.Equal(states, []mesos.TaskState{runs, finished}):
			t.Errorf("task %s, which has finished, went through %v", id, states)
		case len(states) > 0 && !states[len(states)-1].Terminal():
			t.Errorf("task %s went through %v", id, states)
		}
	}
	if ids, err := r.driver.List(); err != nil || len(ids) != 0 {
		t.Errorf("containers are left: %v, %v", ids, err)
	}
	if state := r.agent.State(); len(state.Executors)+len(state.Tasks) != 0 {
		t.Errorf("left: executors %v, tasks %v", state.Executors, state.Tasks)
	}
}

// A task that was killed before it was given to its executor is not given by the next agent, at
// whatever moment of that the agent is killed.
func TestKilledTaskIsNotGivenByTheNextAgent(t *testing.T) {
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
				return // nobody knows of the task, or that it was killed
			}
			seen = true
			r.connect()
			if _, err := r.agent.findCustomExecutor(r.program("e").call); err == nil {
				if heard := r.program("e").subscribe(nil).heard(); slices.Contains(heard, "LAUNCH t1") {
					t.Errorf("effect %d: the executor heard %q", at, heard)
				}
			}
			r.wantStates("t1", wasKilled)
		})
	}
	if !seen {
		t.Error("no agent died between the kill and the end")
	}
}

// Nor does an executor that heeds nothing outlive its framework, whenever the agent is killed.
func TestExecutorOfARemovedFrameworkIsEndedByTheNextAgent(t *testing.T) {
	for at, complete := 1, false; !complete && !t.Failed(); at++ {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, func(isolate.Spec) isolatetest.Behaviour { return isolatetest.Behaviour{IgnoreTerm: true} })
			r.ready()
			r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
			r.program("e").subscribe(nil)
			r.world.mu.Lock()
			r.world.crashAt = r.world.effects + at
			r.world.mu.Unlock()
			r.say(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_ShutdownFramework{ShutdownFramework: &protocol.ShutdownFramework{
				FrameworkId: frameworkInfo().GetId(),
			}}})
			r.settle()
			complete = !r.world.dead()
			r.kill()
			r.start(0)
			defer r.end()
			if f := r.agent.work.Frameworks["f"]; f == nil || !f.Shutdown {
				return // nothing is left, or nobody knows yet
			}
			r.connect()
			if _, err := r.agent.findCustomExecutor(r.program("e").call); err == nil {
				r.program("e").subscribe(nil).wantHeard("SHUTDOWN")
			}
			time.Sleep(time.Minute)
			r.settle()
			if left := r.driver.Running(); len(left) > 0 {
				t.Errorf("effect %d: %v run", at, left)
			}
		})
	}
}

// The launch of an executor's first task could not be written down, and that of the second was.
func TestExecutorIsWrittenDownWithWhicheverTaskIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		launch := func(id string) *protocol.RunTask {
			return &protocol.RunTask{Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{of(executorInfo("e"), command(id))}}
		}
		r.world.during = func() {
			handled := make(chan struct{})
			r.agent.loop.Post(func() {
				r.agent.runTasks(launch("t2"))
				close(handled)
			})
			<-handled
		}
		r.say(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: launch("t1")}})
		r.settle()
		r.wantStates("t1", lost)
		r.program("e").subscribe(nil).wantHeard("SUBSCRIBED", "LAUNCH t2")
		r.kill()
		r.ready()
		defer r.end()
		if s := r.agent.State(); len(s.Executors) != 1 || len(s.Tasks) != 1 {
			t.Fatalf("the next agent has executors %v, tasks %v", s.Executors, s.Tasks)
		}
		r.program("e").subscribe(&executorv1.Call_Subscribe{UnacknowledgedTasks: []*mesos.TaskInfo{command("t2")}}).says("t2", finished)
		r.wantStates("t2", finished)
	})
}

// The API listens as soon as there is an agent, and a client that is refused may not try again.
func TestExecutorIsKnownBeforeItsNextAgentRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer func() { r.end() }()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.program("e").subscribe(nil)
		p.says("t1", runs)
		in := string(p.container())
		r.end()
		r.make(0)
		if _, id, known := r.agent.ExecutorIn(in); id != "e" || !known {
			t.Errorf("in container %s there is executor %q", in, id)
		}
		r.run()
	})
}
