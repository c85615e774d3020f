package sim

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// fleet is a set of simulated agents whose tasks become running and healthy immediately. All agents run on one separate
// goroutine, so that they never block the leader.
type fleet struct {
	each       []*simAgent
	kept       atomic.Int64 // bytes used by the agents' task records
	registered atomic.Int64 // number of agents registered with the current leader
}

// simAgent is one simulated agent.
type simAgent struct {
	host  string
	total []*mesos.Resource
	id    *mesos.AgentID // set once it is registered
	tasks [][]byte       // encoded tasks, in launch order
	up    link.Receiver[*protocol.AgentToMaster]
	inbox *inbox
	fleet *fleet
}

type taskUpdate struct {
	by *simAgent
	m  *protocol.MasterToAgent
}

// inbox queues the leader's messages to the agents.
type inbox struct {
	mu    sync.Mutex
	queue []taskUpdate
	wake  chan struct{}
}

func (b *inbox) take() []taskUpdate {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.queue
	b.queue = nil
	return list
}

// agentReceiver is the agent's end of a link.
type agentReceiver struct{ *simAgent }

func (h agentReceiver) Close(error) {}

func (h agentReceiver) Send(m *protocol.MasterToAgent) error {
	h.inbox.mu.Lock()
	h.inbox.queue = append(h.inbox.queue, taskUpdate{h.simAgent, m})
	h.inbox.mu.Unlock()
	select {
	case h.inbox.wake <- struct{}{}:
	default:
	}
	return nil
}

// registerAll registers all agents and their running tasks with the leader.
func (f *fleet) registerAll(ctx context.Context, running *sync.WaitGroup, w Services, leader link.Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent]) error {
	if f.each == nil {
		tasks := (w.Services*w.Instances+w.Agents-1)/w.Agents + w.SpareTasks
		total, err := resource.Parse(fmt.Sprintf("cpus:%d;mem:%d;disk:100000;ports:[31000-32000]", tasks/10+2, 32*tasks+64))
		if err != nil {
			return err
		}
		shared := total.Proto()
		for i := range w.Agents {
			f.each = append(f.each, &simAgent{fleet: f, host: fmt.Sprintf("host-%d", i), total: shared})
		}
	}
	f.registered.Store(0)
	b := &inbox{wake: make(chan struct{}, 1)}
	for i, a := range f.each {
		_, up, err := leader.Open(fmt.Sprint("peer-", i), agentReceiver{a})
		if err != nil {
			return err
		}
		a.up, a.inbox = up, b
		runs := make([]*mesos.Task, len(a.tasks))
		for n, encoded := range a.tasks {
			runs[n] = &mesos.Task{}
			if err := proto.Unmarshal(encoded, runs[n]); err != nil {
				return err
			}
		}
		if err := up.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
			Agent: &mesos.AgentInfo{Id: a.id, Hostname: &a.host, Resources: a.total}, Incarnation: new("i"), HttpAddress: new("10.0.0.1:5051"), Tasks: runs,
			Capabilities: []*mesos.AgentInfo_Capability{{Type: mesos.AgentInfo_Capability_MULTI_ROLE.Enum()}},
		}}}); err != nil {
			return err
		}
	}
	running.Go(func() {
		for ctx.Err() == nil {
			for _, t := range b.take() {
				t.by.handle(t.m)
			}
			select {
			case <-ctx.Done():
			case <-b.wake:
			}
		}
	})
	return nil
}

// steps lists the status updates that each simulated task sends, in order. The next update is sent when the previous
// update is acknowledged. An empty entry ends the list.
var steps = []mesos.TaskStatus{
	serviceSteps: {State: mesos.TaskState_TASK_STARTING.Enum()},
	{State: mesos.TaskState_TASK_RUNNING.Enum()},
	{State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: new(true)},
	{},
	jobSteps: {State: mesos.TaskState_TASK_RUNNING.Enum()},
	{State: mesos.TaskState_TASK_FINISHED.Enum()},
	{},
	killSteps: {State: mesos.TaskState_TASK_KILLED.Enum()},
	{},
}

const serviceSteps, jobSteps, killSteps = 0, 4, 7

func (a *simAgent) handle(m *protocol.MasterToAgent) {
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		a.id = m.Registered.GetAgentId()
		a.fleet.registered.Add(1)
	case *protocol.MasterToAgent_RunTask:
		for _, t := range m.RunTask.GetTasks() {
			if m.RunTask.GetFramework().GetName() == "metronome" {
				a.sendUpdate(m.RunTask.GetFramework().GetId(), t.TaskId, jobSteps)
				continue
			}
			encoded, _ := proto.Marshal(&mesos.Task{ // cannot fail, because the fields were just decoded
				Name: t.Name, TaskId: t.TaskId, FrameworkId: m.RunTask.GetFramework().GetId(), AgentId: a.id, Resources: t.Resources, Discovery: t.Discovery, Labels: t.Labels,
				State: mesos.TaskState_TASK_RUNNING.Enum(), HealthCheck: t.HealthCheck,
			})
			a.tasks = append(a.tasks, encoded)
			a.fleet.kept.Add(int64(len(encoded)))
			a.sendUpdate(m.RunTask.GetFramework().GetId(), t.TaskId, serviceSteps)
		}
	case *protocol.MasterToAgent_KillTask:
		id := []byte(m.KillTask.GetTaskId().GetValue())
		if at := slices.IndexFunc(a.tasks, func(t []byte) bool { return bytes.Contains(t, id) }); at >= 0 {
			a.fleet.kept.Add(-int64(len(a.tasks[at])))
			a.tasks = slices.Delete(a.tasks, at, at+1)
			a.sendUpdate(m.KillTask.GetFrameworkId(), m.KillTask.GetTaskId(), killSteps)
		}
	case *protocol.MasterToAgent_Acknowledge:
		if next := int(m.Acknowledge.GetUuid()[0]) + 1; steps[next].State != nil {
			a.sendUpdate(m.Acknowledge.GetFrameworkId(), m.Acknowledge.GetTaskId(), next)
		}
	}
}

func (a *simAgent) sendUpdate(framework *mesos.FrameworkID, task *mesos.TaskID, step int) {
	s := proto.CloneOf(&steps[step])
	s.TaskId, s.AgentId, s.Source = task, a.id, mesos.TaskStatus_SOURCE_EXECUTOR.Enum()
	s.Uuid, s.Timestamp = make([]byte, 16), new(float64(time.Now().UnixMilli())/1e3)
	s.Uuid[0] = byte(step)
	_ = a.up.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{FrameworkId: framework, Status: s, LatestState: s.State}}}) // fails only after the leader has stopped
}
