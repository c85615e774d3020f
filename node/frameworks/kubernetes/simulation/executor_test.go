package simulation

import (
	"encoding/json"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/mesos"
	"muster/offers/resource"
)

const (
	nodeStartTime = 3 * time.Second
	podStopTime   = 2 * time.Second
	brokenImage   = "node:broken"
)

// An executor models a Kubernetes node as package protocol describes it.
type executor struct {
	m       *machine
	info    *mesos.ExecutorInfo
	config  protocol.NodeConfig
	started bool
}

type task struct {
	protocol.Task
	executor *executor
	info     *mesos.TaskInfo
	state    mesos.TaskState
	since    time.Time
	updates  []*mesos.TaskStatus // not acknowledged yet
}

func decode[T any](data []byte) (v T) {
	if err := json.Unmarshal(data, &v); err != nil {
		panic(err)
	}
	return v
}

func (m *machine) launch(info *mesos.TaskInfo) {
	id := info.Executor.GetExecutorId().GetValue()
	if m.executors[id] == nil {
		m.executors[id] = &executor{m: m, info: info.Executor, config: decode[protocol.NodeConfig](info.Executor.Data)}
	}
	t := &task{Task: decode[protocol.Task](info.Data), executor: m.executors[id], info: info}
	switch m.tasks = append(m.tasks, t); {
	case !m.total.Contains(resource.Of(info.Resources...).NonRevocable().Unallocate()):
		t.enter(mesos.TaskState_TASK_DROPPED)
	case t.Volume != "" && !m.mayMount(t):
		t.enter(mesos.TaskState_TASK_DROPPED)
	case t.isNode():
		m.w.kube.nodeStarts++
		t.enter(mesos.TaskState_TASK_STARTING)
	default:
		m.w.kube.admitted[t.PodUID] = t.executor
		t.enter(mesos.TaskState_TASK_RUNNING)
	}
}

func (m *machine) handleMessage(data []byte) {
	for _, id := range decode[protocol.Message](data).Finished {
		t := m.task(id)
		if t == nil || t.state.Terminal() {
			continue
		}
		wasRunning := t.state == mesos.TaskState_TASK_RUNNING
		t.enter(mesos.TaskState_TASK_FINISHED)
		p := m.w.kube.pods.items[t.PodUID]
		if wasRunning && p != nil && p.Spec.NodeName == m.name && m.podTask(p.UID) == nil && !m.w.kube.killed[p.UID] {
			m.w.Fatalf("the task of the running pod %s is released", p.UID)
		}
	}
}

// podTask returns the running task of a pod, or nil.
func (m *machine) podTask(uid string) *task {
	for _, t := range m.tasks {
		if t.PodUID == uid && t.state == mesos.TaskState_TASK_RUNNING {
			return t
		}
	}
	return nil
}

// kubelet returns the executor whose kubelet runs, or nil.
func (m *machine) kubelet() *executor {
	for _, e := range m.executors {
		if e.started {
			return e
		}
	}
	return nil
}

func (m *machine) crash() {
	for _, e := range sorted(m.executors) {
		e.exit(mesos.TaskState_TASK_FAILED)
	}
}

func (e *executor) image() string { return e.info.GetContainer().GetDocker().GetImage() }

func (e *executor) exit(state mesos.TaskState) {
	for _, t := range e.m.tasks {
		if t.executor == e && !t.state.Terminal() {
			t.enter(state)
		}
	}
	delete(e.m.executors, e.info.GetExecutorId().GetValue())
	e.m.reportExit(e)
}

func (t *task) isNode() bool { return t.Task == protocol.Task{} }

func (t *task) enter(state mesos.TaskState) {
	m := t.executor.m
	if state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_KILLED {
		m.w.kube.killed[t.PodUID] = true
	}
	t.state, t.since = state, m.w.now
	t.updates = append(t.updates, &mesos.TaskStatus{
		TaskId: t.info.TaskId, State: &state, AgentId: m.id, Uuid: m.uuid(), ExecutorId: t.executor.info.ExecutorId,
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), Reason: m.killReason,
	})
	if len(t.updates) == 1 {
		m.sendUpdate(t)
	}
}

func (t *task) kill() {
	switch {
	case t == nil || t.state.Terminal() || t.state == mesos.TaskState_TASK_KILLING:
	case t.isNode():
		t.executor.exit(mesos.TaskState_TASK_KILLED)
	case t.PodUID != "":
		t.enter(mesos.TaskState_TASK_KILLING)
	default:
		t.enter(mesos.TaskState_TASK_KILLED)
	}
}

func (t *task) step() {
	e := t.executor
	switch age := e.m.w.now.Sub(t.since); {
	case t.state == mesos.TaskState_TASK_KILLING && age >= podStopTime:
		t.enter(mesos.TaskState_TASK_KILLED)
	case t.state != mesos.TaskState_TASK_STARTING || age < nodeStartTime:
	case e.image() == brokenImage:
		e.exit(mesos.TaskState_TASK_FAILED)
	case e.m.kubelet() != nil:
		e.m.w.Fatalf("machine %s runs two nodes", e.m.name)
	default:
		e.started = true
		e.m.w.kube.registerNode(e.config)
		t.enter(mesos.TaskState_TASK_RUNNING)
	}
}
