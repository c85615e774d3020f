package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/agenttest"
	"muster/node/agent/supervise"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Short names for the builders in agenttest.
var (
	frameworkInfo, command, needs     = agenttest.FrameworkInfo, agenttest.Command, agenttest.WithResources
	defaultExecutor, executorInfo, of = agenttest.DefaultExecutor, agenttest.ExecutorInfo, agenttest.WithExecutor
)

// rig is a test fixture: an agent with a fake driver and a fake leader. The driver, the leader and the work directory
// survive agent restarts.
type rig struct {
	t      *testing.T
	cfg    Config
	driver *isolatetest.Driver
	leader *agenttest.Leader
	agent  *Agent
	log    *slog.Logger
	meter  supervise.Meter             // optional
	wrap   func(*world) isolate.Driver // optional; wraps the driver of each new agent

	world *world // intercepts the current agent's side effects to simulate crashes
	stop  context.CancelFunc
	ended chan error
}

func newRig(t *testing.T, script func(isolate.Spec) isolatetest.Behavior) *rig {
	no := false
	r := &rig{
		t:      t,
		driver: isolatetest.NewDriver(script),
		leader: &agenttest.Leader{Term: 1, AutoAck: true},
		log:    slog.New(slog.DiscardHandler),
		cfg: Config{
			Dir: isolatetest.MemoryDir(t), Hostname: "host", IP: "10.0.0.7", Port: 5051,
			Resources: "cpus:4;mem:4096;disk:1000;ports:[31000-31010]", Attributes: "rack:a",
			SwitchUser: &no, bootID: func() (string, error) { return "boot-1", nil },
		},
	}
	return r
}

// start runs a new agent on the same work directory. The argument selects the side effect at which the agent crashes;
// see world.crashAt.
func (r *rig) start(crashAt int) {
	r.t.Helper()
	r.make(crashAt)
	r.run()
}

func (r *rig) make(crashAt int) {
	r.t.Helper()
	r.world = &world{Driver: r.driver, leader: r.leader, crashAt: crashAt}
	cfg := r.cfg
	cfg.WrapJournal = r.world.wrap
	var driver isolate.Driver = r.world
	if r.wrap != nil {
		driver = r.wrap(r.world)
	}
	agent, err := New(cfg, driver, r.meter, r.world, r.log)
	if err != nil {
		r.t.Fatal(err)
	}
	r.agent = agent
}

func (r *rig) run() {
	ctx, stop := context.WithCancel(context.Background())
	r.stop, r.ended = stop, make(chan error, 1)
	go func() { r.ended <- r.agent.Run(ctx) }()
	synctest.Wait()
}

// end stops the agent gracefully, as in a daemon restart.
func (r *rig) end() {
	r.t.Helper()
	r.stop()
	if err := <-r.ended; err != nil && !r.world.dead() {
		r.t.Errorf("Run: %v", err)
	}
}

// kill stops the agent as SIGKILL would. Nothing that the agent does afterwards has any effect.
func (r *rig) kill() {
	r.world.crash()
	r.end()
}

// connect links the agent to the leader and completes the registration.
func (r *rig) connect() {
	r.agent.Connected(r.leader.Term)
	r.settle()
}

// settle exchanges messages between the agent and the leader until both are idle.
func (r *rig) settle() {
	r.t.Helper()
	for {
		synctest.Wait()
		answers := r.leader.TakeResponses()
		if len(answers) == 0 {
			return
		}
		for _, m := range answers {
			r.send(m)
		}
	}
}

func (r *rig) send(m *protocol.MasterToAgent) {
	r.t.Helper()
	m.Term = new(r.leader.Term)
	if err := r.agent.Receive(m); err != nil && !errors.Is(err, ErrStopped) {
		r.t.Fatal(err)
	}
}

// ready starts an agent and registers it.
func (r *rig) ready() *rig {
	r.t.Helper()
	r.start(0)
	r.connect()
	return r
}

func (r *rig) launch(f *mesos.FrameworkInfo, tasks ...*mesos.TaskInfo) {
	r.t.Helper()
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{Framework: f, Tasks: tasks}}})
	r.settle()
}

func (r *rig) killTask(id string, policy *mesos.KillPolicy) {
	r.t.Helper()
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{KillTask: &protocol.KillTask{
		FrameworkId: &mesos.FrameworkID{Value: new("f")}, TaskId: &mesos.TaskID{Value: &id}, KillPolicy: policy,
	}}})
	r.settle()
}

// preemptTask sends the kill request with which the leader reclaims a task's resources.
func (r *rig) preemptTask(id string, grace time.Duration) {
	r.t.Helper()
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_KillTask{KillTask: &protocol.KillTask{
		FrameworkId: &mesos.FrameworkID{Value: new("f")}, TaskId: &mesos.TaskID{Value: &id},
		KillPolicy: policy(grace), Preempted: new("reclaimed"),
	}}})
	r.settle()
}

// container returns the ID of the task's container.
func (r *rig) container(task string) isolate.ID {
	r.t.Helper()
	for _, t := range r.agent.State().Tasks {
		if t.Info.GetTaskId().GetValue() == task {
			return isolate.ID(t.ContainerID)
		}
	}
	r.t.Fatalf("task %s not found", task)
	return ""
}

// exit makes the task's container exit.
func (r *rig) exit(task string, e isolate.Exit) {
	r.t.Helper()
	if err := r.driver.Exit(r.container(task), e); err != nil {
		r.t.Fatal(err)
	}
	r.settle()
}

// states returns the states of the status updates that the leader received for a task, without counting resent updates.
func (r *rig) states(task string) []mesos.TaskState {
	var states []mesos.TaskState
	for _, s := range r.leader.Statuses(task) {
		states = append(states, s.GetState())
	}
	return states
}

func (r *rig) wantStates(task string, want ...mesos.TaskState) {
	r.t.Helper()
	if got := r.states(task); !slices.Equal(got, want) {
		r.t.Errorf("task %s went through %v, want %v", task, got, want)
	}
}

// last returns the task's latest status that the leader received.
func (r *rig) last(task string) *mesos.TaskStatus {
	r.t.Helper()
	all := r.leader.Statuses(task)
	if len(all) == 0 {
		r.t.Fatalf("the leader received no update for task %s", task)
	}
	return all[len(all)-1]
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// idOf builds a nested container ID from its components, outermost first.
func idOf(chain []string) *mesos.ContainerID {
	var id *mesos.ContainerID
	for _, value := range chain {
		id = id.Nested(value)
	}
	return id
}
