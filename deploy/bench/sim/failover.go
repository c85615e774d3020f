package sim

import (
	"fmt"
	"time"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// Failover is a workload in which every agent re-registers with a new leader and reports its tasks. The frameworks are
// already in the replicated state.
type Failover struct {
	Agents, Tasks, Frameworks int
	CompletedTasks            int // recently finished tasks per agent; the leader may request their details
}

// failoverBatch is the number of agents that register between two clock readings. It equals the batch size of the
// master's event loop.
const failoverBatch = 64

// Run returns the time that the core needs to register all agents. Building their messages is not counted, as if they
// came from the network.
func (w Failover) Run() (time.Duration, error) {
	r, err := w.start(nil)
	if err != nil {
		return 0, err
	}
	took := time.Duration(0)
	for i := 0; i < w.Agents; i += failoverBatch {
		batch := make([]*protocol.AgentToMaster, min(failoverBatch, w.Agents-i))
		for j := range batch {
			batch[j] = r.registration(i + j)
		}
		took += elapsed(func() {
			for j, m := range batch {
				r.reregister(offers.Link(i+j+1), m)
			}
			r.step(offers.Tick{})
		})
		for j := range batch {
			batch[j] = r.history(i + j)
		}
		took += elapsed(func() {
			for j, m := range batch {
				r.step(offers.FromAgent{Link: offers.Link(i + j + 1), Message: m})
			}
		})
	}
	if r.registered != w.Agents || r.tasks != w.Agents*w.Tasks {
		return 0, fmt.Errorf("%d agents and %d tasks have re-registered, want %d and %d", r.registered, r.tasks, w.Agents, w.Agents*w.Tasks)
	}
	return took, nil
}

// failoverRun is the new leader's core with a simulated clock.
type failoverRun struct {
	workload          Failover
	core              *offers.Master
	facts             *registry.State // initial replicated state
	now               time.Time
	total, each       []*mesos.Resource
	events            func(*protocol.ViewEvent) // receives view events; may be nil
	registered, tasks int
	wanted            int // number of finished tasks requested from each agent
}

func (w Failover) start(events func(*protocol.ViewEvent)) (*failoverRun, error) {
	r := &failoverRun{workload: w, events: events, now: time.Unix(1_700_000_000, 0)}
	total, err := resource.Parse("cpus:24;mem:65536;disk:100000;ports:[31000-32000]")
	if err != nil {
		return nil, err
	}
	each, err := resource.Parse("cpus:1;mem:1024;disk:100")
	if err != nil {
		return nil, err
	}
	r.total, r.each = total.Proto(), each.Allocate("*").Proto()
	facts := registry.NewState()
	for i := range w.Frameworks {
		op := &registry.Op{Op: &registry.Op_AdmitFramework{AdmitFramework: &registry.AdmitFramework{Framework: r.framework(i), SessionId: new("s")}}}
		if err := facts.Apply(op); err != nil {
			return nil, err
		}
	}
	for i := range w.Agents {
		if err := facts.Apply(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{Agent: r.agent(i)}}}); err != nil {
			return nil, err
		}
	}
	r.facts = facts.Clone()
	r.core = offers.New(offers.Config{MasterID: "m", Term: 2, Elected: r.now}, facts)
	r.step(offers.Start{})
	return r, nil
}

func frameworkName(i int) string { return fmt.Sprintf("f-%04d", i) }

func agentName(i int) string { return fmt.Sprintf("a-S%d", i) }

func (r *failoverRun) agent(i int) *mesos.AgentInfo {
	return &mesos.AgentInfo{Id: &mesos.AgentID{Value: new(agentName(i))}, Hostname: new(agentName(i)), Resources: r.total}
}

func (r *failoverRun) framework(i int) *mesos.FrameworkInfo {
	name := new(frameworkName(i))
	return &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: name}, User: new("u"), Name: name, FailoverTimeout: new(1e6)}
}

// registration returns the Register message of agent i.
func (r *failoverRun) registration(i int) *protocol.AgentToMaster {
	reg := &protocol.Register{Agent: r.agent(i), HttpAddress: new("10.0.0.1:5051")}
	framework := func(j int) *mesos.FrameworkID {
		return &mesos.FrameworkID{Value: new(frameworkName((i + j) % r.workload.Frameworks))}
	}
	for j := range r.workload.Tasks {
		reg.Tasks = append(reg.Tasks, &mesos.Task{
			Name: new("t"), TaskId: &mesos.TaskID{Value: new(fmt.Sprintf("t-%d-%d", i, j))}, FrameworkId: framework(j),
			AgentId: reg.Agent.Id, State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: r.each,
		})
	}
	for j := range r.workload.CompletedTasks {
		reg.Ended = append(reg.Ended, &protocol.Reconcile_Task{
			FrameworkId: framework(j), TaskId: &mesos.TaskID{Value: new(fmt.Sprintf("e-%d-%d", i, j))},
		})
	}
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: reg}}
}

// history returns agent i's report of its finished tasks.
func (r *failoverRun) history(i int) *protocol.AgentToMaster {
	h := &protocol.History{}
	for j := range min(r.workload.CompletedTasks, r.wanted) {
		state := mesos.TaskState_TASK_FINISHED.Enum()
		h.Tasks = append(h.Tasks, &mesos.Task{
			Name: new("t"), TaskId: &mesos.TaskID{Value: new(fmt.Sprintf("e-%d-%d", i, j))},
			FrameworkId: &mesos.FrameworkID{Value: new(frameworkName((i + j) % r.workload.Frameworks))},
			AgentId:     &mesos.AgentID{Value: new(agentName(i))}, State: state, Resources: r.each,
			Statuses: []*mesos.TaskStatus{{State: state, Timestamp: new(float64(1_600_000_000 + i*100 + j))}},
		})
	}
	return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_History{History: h}}
}

// reregister connects and registers an agent.
func (r *failoverRun) reregister(l offers.Link, m *protocol.AgentToMaster) {
	r.step(offers.AgentConnected{Link: l})
	r.step(offers.FromAgent{Link: l, Message: m})
}

func (r *failoverRun) step(in offers.Input) {
	for _, e := range r.core.Step(r.now, in) {
		switch e := e.(type) {
		case offers.ToAgent:
			if m := e.Message.GetRegistered(); m != nil {
				r.registered++
				r.wanted = int(m.GetHistory())
			}
		case offers.Publish:
			if e.Event.GetTask() != nil {
				r.tasks++
			}
			if r.events != nil {
				r.events(e.Event)
			}
		}
	}
}
