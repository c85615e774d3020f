package oversubscribe

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent"
	"muster/node/agent/agenttest"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

var frameworkInfo, command, needs, defaultExecutor = agenttest.FrameworkInfo, agenttest.Command, agenttest.WithResources, agenttest.DefaultExecutor

const partitionAware = mesos.FrameworkInfo_Capability_PARTITION_AWARE

// rig is a test fixture: an agent with a fake leader and a fake driver, both of which survive agent restarts.
type rig struct {
	t      *testing.T
	cfg    agent.Config
	driver *isolatetest.Driver
	leader *agenttest.Leader
	agent  *agent.Agent
	end    func()
}

func newRig(t *testing.T) *rig {
	no := false
	return &rig{
		t: t, driver: isolatetest.NewDriver(nil), leader: &agenttest.Leader{Term: 1, AutoAck: true},
		cfg: agent.Config{Dir: t.TempDir(), Hostname: "host", Resources: "cpus:4;mem:4096;disk:1000;ports:[31000-31010]", SwitchUser: &no},
	}
}

// file returns the path of the Oversubscriber's history file.
func (r *rig) file() string { return filepath.Join(r.cfg.Dir, "usage") }

// make creates an agent without running it.
func (r *rig) make() *rig {
	r.t.Helper()
	var err error
	if r.agent, err = agent.New(r.cfg, r.driver, nil, r.leader, nil); err != nil {
		r.t.Fatal(err)
	}
	return r
}

func (r *rig) run() *rig {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.agent.Run(ctx) }()
	r.end = func() {
		stop()
		if err := <-ended; err != nil {
			r.t.Error(err)
		}
	}
	synctest.Wait()
	return r
}

// ready starts an agent and registers it.
func (r *rig) ready() *rig {
	r.t.Helper()
	r.make().run()
	r.agent.Connected(r.leader.Term)
	r.settle()
	return r
}

// settle exchanges messages between the agent and the leader until both are idle.
func (r *rig) settle() {
	r.t.Helper()
	for synctest.Wait(); ; synctest.Wait() {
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
	if err := r.agent.Receive(m); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) launch(f *mesos.FrameworkInfo, tasks ...*mesos.TaskInfo) {
	r.t.Helper()
	r.group(f, nil, tasks...)
}

// group launches tasks as a task group under the given default executor, or as separate tasks if it is nil.
func (r *rig) group(f *mesos.FrameworkInfo, e *mesos.ExecutorInfo, tasks ...*mesos.TaskInfo) {
	r.t.Helper()
	run := &protocol.RunTask{Framework: f, Tasks: tasks, Executor: e}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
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

// root returns the container ID of the task's pod.
func (r *rig) root(task string) isolate.ID {
	root, _, _ := strings.Cut(string(r.container(task)), ".")
	return isolate.ID(root)
}

// exit makes the task's container exit.
func (r *rig) exit(task string) {
	r.t.Helper()
	if err := r.driver.Exit(r.container(task), isolate.Exit{}); err != nil {
		r.t.Fatal(err)
	}
	r.settle()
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

func (r *rig) wantRuns(task string) {
	r.t.Helper()
	r.settle()
	if s := r.last(task); s.GetState() != mesos.TaskState_TASK_RUNNING {
		r.t.Errorf("task %s has status %v, want TASK_RUNNING", task, s)
	}
}

func revocableTask(id, cpus string) *mesos.TaskInfo {
	return needs(command(id), "cpus{REV}:"+cpus+";mem:32")
}
