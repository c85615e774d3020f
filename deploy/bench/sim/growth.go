package sim

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/mesos"
	operator "muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// Growth is a workload that measures the cost of single events in a cluster in which all free resources are offered.
// The cost should depend on how many objects an event affects, not on the size of the cluster.
type Growth struct {
	Agents, Frameworks int
	Tasks              int // tasks per agent [2]
	Events             int // events per kind, at most the number of agents or frameworks [50]
}

// GrowthReport holds the costs at one cluster size.
type GrowthReport struct {
	Events []EventCost
	Memory uint64 // heap bytes in use after setup
}

// EventCost is the cost of one kind of event, including the Tick that generates the resulting offers.
type EventCost struct {
	Name        string
	Took        []time.Duration
	Allocations float64 // mean per event
	Bytes       float64
}

// growthRun holds the scheduling core with all agents and frameworks, which are connected through one gateway.
type growthRun struct {
	*failoverRun
	calls  uint64
	offers map[string]*offered // outstanding offers, by agent
	failed error
}

const growthGateway offers.Link = 1 << 40

// Run runs the workload from beginning to end.
func (w Growth) Run() (GrowthReport, error) {
	w.Tasks, w.Events = cmp.Or(w.Tasks, 2), cmp.Or(w.Events, 50)
	r, err := w.start()
	if err != nil {
		return GrowthReport{}, err
	}
	var report GrowthReport
	runtime.GC()
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	report.Memory = heap.HeapAlloc
	for _, kind := range []struct {
		name string
		make func(i int) []offers.Input
	}{
		{"task status", r.taskStatus}, {"decline", r.declineOffer}, {"accept and launch", r.acceptOffer},
		{"agent added", r.agentAdded}, {"agent lost", r.agentLost}, {"framework removed", r.frameworkRemoved},
	} {
		report.Events = append(report.Events, r.measure(kind.name, w.Events, kind.make))
	}
	return report, r.failed
}

func (w Growth) start() (*growthRun, error) {
	f, err := Failover{Agents: w.Agents, Tasks: w.Tasks, Frameworks: w.Frameworks}.start(nil)
	if err != nil {
		return nil, err
	}
	r := &growthRun{failoverRun: f, offers: map[string]*offered{}}
	r.do(offers.GatewayConnected{Link: growthGateway})
	for i := range w.Frameworks {
		r.do(r.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
			SessionId: new(sessionName(i)), Call: &scheduler.Call{
				FrameworkId: &mesos.FrameworkID{Value: new(frameworkName(i))}, Type: scheduler.Call_SUBSCRIBE.Enum(),
				Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: r.framework(i)},
			},
		}}}))
	}
	for i := range w.Agents {
		r.do(offers.AgentConnected{Link: agentLink(i)}, offers.FromAgent{Link: agentLink(i), Message: r.registration(i)})
	}
	r.do(offers.Tick{})
	r.now = r.now.Add(time.Second)
	r.do(offers.Tick{}) // run the batch allocation now, so that none occurs during measurement
	if len(r.offers) != w.Agents && r.failed == nil {
		r.failed = fmt.Errorf("only %d of %d agents were offered to frameworks", len(r.offers), w.Agents)
	}
	return r, r.failed
}

func agentLink(i int) offers.Link { return offers.Link(i + 1) }

func sessionName(i int) string { return fmt.Sprint("session", i) }

// do feeds inputs to the scheduling core. Any state change that the core proposes is committed immediately.
func (r *growthRun) do(inputs ...offers.Input) {
	for ; len(inputs) > 0; inputs = inputs[1:] {
		for _, e := range r.core.Step(r.now, inputs[0]) {
			switch e := e.(type) {
			case offers.Propose:
				inputs = append(inputs, offers.Committed{Op: e.Op})
			case offers.ToGateway:
				r.recordEffects(e.Message)
			}
		}
	}
}

// recordEffects records outstanding offers and failed calls.
func (r *growthRun) recordEffects(m *protocol.MasterToGateway) {
	for _, o := range m.GetEvent().GetEvent().GetOffers().GetOffers() {
		r.offers[o.GetAgentId().GetValue()] = &offered{o.GetId().GetValue(), o.GetFrameworkId().GetValue(), m.GetEvent().GetSessionId()}
	}
	if reply := m.GetReply(); reply.GetCode() >= 300 && r.failed == nil {
		r.failed = fmt.Errorf("a call failed with %d %s", reply.GetCode(), reply.GetMessage())
	}
}

// measure applies n events, one millisecond apart, that affect different agents and frameworks. Building the events is
// not counted.
func (r *growthRun) measure(name string, n int, event func(i int) []offers.Input) EventCost {
	cost := EventCost{Name: name, Took: make([]time.Duration, 0, n)}
	n = min(n, r.workload.Agents, r.workload.Frameworks-1)
	events := make([][]offers.Input, n)
	for i := range events {
		events[i] = append(slices.Grow(event(i), 4), offers.Tick{})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, inputs := range events {
		r.now = r.now.Add(time.Millisecond)
		cost.Took = append(cost.Took, elapsed(func() { r.do(inputs...) }))
	}
	runtime.ReadMemStats(&after)
	cost.Allocations = float64(after.Mallocs-before.Mallocs) / float64(n)
	cost.Bytes = float64(after.TotalAlloc-before.TotalAlloc) / float64(n)
	return cost
}

// spread returns the index of the agent to use for event i of n, so that the events are spread evenly over the cluster.
func (r *growthRun) spread(i, n int) int { return i * (r.workload.Agents / n) % r.workload.Agents }

func (r *growthRun) taskStatus(i int) []offers.Input {
	agent := r.spread(i, 64)
	return []offers.Input{offers.FromAgent{Link: agentLink(agent), Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: &mesos.FrameworkID{Value: new(frameworkName(agent % r.workload.Frameworks))},
		Status: &mesos.TaskStatus{
			TaskId: &mesos.TaskID{Value: new(fmt.Sprintf("t-%d-0", agent))}, State: mesos.TaskState_TASK_RUNNING.Enum(),
			AgentId: &mesos.AgentID{Value: new(agentName(agent))}, Timestamp: proto.Float64(1), Uuid: fmt.Appendf(nil, "uuid-%011d", i),
		},
	}}}}}
}

func (r *growthRun) declineOffer(i int) []offers.Input {
	o := r.offers[agentName(r.spread(i, 64))]
	return []offers.Input{r.call(o, &scheduler.Call{
		Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: []*mesos.OfferID{{Value: &o.id}}},
	})}
}

func (r *growthRun) acceptOffer(i int) []offers.Input {
	agent := r.spread(i, 64)
	o := r.offers[agentName(agent)]
	return []offers.Input{r.call(o, &scheduler.Call{
		Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
			OfferIds: []*mesos.OfferID{{Value: &o.id}},
			Operations: []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{
				TaskInfos: []*mesos.TaskInfo{{
					Name: new("t"), TaskId: &mesos.TaskID{Value: new(fmt.Sprint("new", i))},
					AgentId: &mesos.AgentID{Value: new(agentName(agent))}, Resources: r.each,
					Command: &mesos.CommandInfo{Value: new("true")},
				}},
			}}},
		},
	})}
}

func (r *growthRun) agentAdded(i int) []offers.Input {
	l := agentLink(r.workload.Agents + i)
	return []offers.Input{offers.AgentConnected{Link: l}, offers.FromAgent{Link: l, Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{
		Register: &protocol.Register{Agent: &mesos.AgentInfo{Hostname: new(fmt.Sprint("new", i)), Resources: r.total}},
	}}}}
}

// agentLost marks an agent gone through the operator API, which avoids waiting for a timeout. Its tasks terminate and
// every framework is notified.
func (r *growthRun) agentLost(i int) []offers.Input {
	r.calls++
	return []offers.Input{r.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{Operate: &protocol.Operate{
		CallId: new(r.calls), Call: &operator.Call{Type: operator.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &operator.Call_MarkAgentGone{
			AgentId: &mesos.AgentID{Value: new(agentName(r.spread(i, 64)))},
		}},
	}}})}
}

// frameworkRemoved tears down a framework. The cost depends on the framework's tasks and offers, which grow with the
// number of agents per framework.
func (r *growthRun) frameworkRemoved(i int) []offers.Input {
	i = r.workload.Frameworks - 1 - i
	return []offers.Input{r.call(&offered{framework: frameworkName(i), session: sessionName(i)}, &scheduler.Call{Type: scheduler.Call_TEARDOWN.Enum()})}
}

func (r *growthRun) call(o *offered, call *scheduler.Call) offers.Input {
	r.calls++
	call.FrameworkId = &mesos.FrameworkID{Value: &o.framework}
	return r.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
		CallId: new(r.calls), SessionId: &o.session, Call: call,
	}}})
}

func (r *growthRun) fromGateway(m *protocol.GatewayToMaster) offers.Input {
	return offers.FromGateway{Link: growthGateway, Message: m}
}
