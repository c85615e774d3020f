package offers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// durableCalls lists the calls whose effect must survive a failure of the leader after it has replied. Each function
// returns any setup calls, followed by the call under test.
var durableCalls = map[string]func(s *steppedCluster) []Input{
	"RESERVE":       func(s *steppedCluster) []Input { return s.convert("reserve#op|a|cpus:1") },
	"several":       func(s *steppedCluster) []Input { return s.convert("reserve#op|a|cpus:1;disk:5", "create|a|vol:v:5") },
	"UNRESERVE":     func(s *steppedCluster) []Input { return s.convertAfter("unreserve#op|a|cpus:1") },
	"CREATE":        func(s *steppedCluster) []Input { return s.convertAfter("create#op|a|vol:w:5") },
	"DESTROY":       func(s *steppedCluster) []Input { return s.convertAfter("destroy#op|a|vol:v:5") },
	"GROW_VOLUME":   func(s *steppedCluster) []Input { return s.convertAfter("grow#op|a|vol:v:5|2") },
	"SHRINK_VOLUME": func(s *steppedCluster) []Input { return s.convertAfter("shrink#op|a|vol:v:5|2") },

	"RESERVE_RESOURCES":   func(s *steppedCluster) []Input { return s.operated("reserve|a|cpus:1") },
	"UNRESERVE_RESOURCES": func(s *steppedCluster) []Input { return s.operated("reserve|a|cpus:1", "unreserve|a|cpus:1") },
	"CREATE_VOLUMES":      func(s *steppedCluster) []Input { return s.operated("reserve|a|disk:5", "create|a|vol:v:5") },
	"DESTROY_VOLUMES": func(s *steppedCluster) []Input {
		return s.operated("reserve|a|disk:5", "create|a|vol:v:5", "destroy|a|vol:v:5")
	},

	"UPDATE_QUOTA": func(s *steppedCluster) []Input { return s.calls(quotaOf("a", "b")) },
	"REMOVE_QUOTA": func(s *steppedCluster) []Input {
		return s.calls(quotaOf("a"), &master.Call{Type: master.Call_REMOVE_QUOTA.Enum(), RemoveQuota: &master.Call_RemoveQuota{Role: new("a")}})
	},
	"UPDATE_WEIGHTS": func(s *steppedCluster) []Input {
		return s.calls(&master.Call{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &master.Call_UpdateWeights{WeightInfos: []*mesos.WeightInfo{
			{Role: new("a"), Weight: proto.Float64(2)}, {Role: new("b"), Weight: proto.Float64(3)}}}})
	},
	"UPDATE_MAINTENANCE_SCHEDULE": func(s *steppedCluster) []Input { return s.calls(scheduleOf("p0")) },
	"START_MAINTENANCE":           func(s *steppedCluster) []Input { return s.calls(scheduleOf("p0"), downCall("p0")) },
	"STOP_MAINTENANCE": func(s *steppedCluster) []Input {
		return s.calls(scheduleOf("p1"), downCall("p1"), &master.Call{Type: master.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &master.Call_StopMaintenance{Machines: machinesOf("p1")}})
	},
	"DRAIN_AGENT": func(s *steppedCluster) []Input {
		return s.calls(&master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: &master.Call_DrainAgent{AgentId: s.agentOf(0)}})
	},
	"DRAIN_AGENT, gone": func(s *steppedCluster) []Input {
		return s.calls(&master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: &master.Call_DrainAgent{AgentId: s.agentOf(0), MarkGone: new(true)}})
	},
	"DEACTIVATE_AGENT": func(s *steppedCluster) []Input { return s.calls(s.deactivation()) },
	"REACTIVATE_AGENT": func(s *steppedCluster) []Input {
		return s.calls(s.deactivation(), &master.Call{Type: master.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &master.Call_ReactivateAgent{AgentId: s.agentOf(0)}})
	},
	"MARK_AGENT_GONE": func(s *steppedCluster) []Input {
		return s.calls(&master.Call{Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{AgentId: s.agentOf(0)}})
	},
	"TEARDOWN by an operator": func(s *steppedCluster) []Input {
		return s.calls(&master.Call{Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{FrameworkId: cluster.FrameworkID(s.frameworks[0].id)}})
	},
	"TEARDOWN": func(s *steppedCluster) []Input {
		return []Input{s.callOf(s.frameworks[0], &scheduler.Call{Type: scheduler.Call_TEARDOWN.Enum()})}
	},
}

// partialResults lists the partial outcomes that are allowed if a call gets no reply. Such outcomes are possible
// because the operations of a call are applied one by one.
var partialResults = map[string][]func(s *steppedCluster) []Input{
	"several": {func(s *steppedCluster) []Input { return s.convert("reserve#op|a|cpus:1;disk:5") }},
}

// failure describes what fails during a call, and what happens to the messages and proposals in flight.
type failure struct {
	agent     bool // true: the agents' links fail and lose messages; false: the leader fails
	arrives   bool // messages that the leader had sent are still delivered
	committed bool // operations that the leader had proposed are still committed
}

// TestSuccessfulCallsSurviveFailures fails the leader or the agent links after each step of a call, such as a message
// delivery or a commit. A call that got a success reply must have taken effect. Any other call must be applied
// completely or not at all, except as listed in partialResults.
func TestSuccessfulCallsSurviveFailures(t *testing.T) {
	for _, name := range cluster.SortedKeys(durableCalls) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			make := durableCalls[name]
			_, none, _ := runWithFailure(t, make, -1, failure{})
			steps, done, s := runWithFailure(t, make, 1000, failure{})
			if none == done || s.answer/100 != 2 {
				t.Fatalf("got status %d, want 2xx and a changed state; the state is\n%s", s.answer, done)
			}
			unanswered := []string{none, done}
			for _, part := range partialResults[name] {
				_, some, _ := runWithFailure(t, part, 1000, failure{})
				unanswered = append(unanswered, some)
			}
			for at := range steps {
				for _, how := range []failure{{}, {arrives: true}, {committed: true}, {arrives: true, committed: true}, {agent: true}} {
					_, got, s := runWithFailure(t, make, at, how)
					if got != done && (s.answer/100 == 2 || !slices.Contains(unanswered, got)) {
						t.Errorf("crash after step %d of %d: %+v; the call got status %d, and the state is\n%swant\n%sor, without a response,\n%s",
							at, steps, how, s.answer, got, done, none)
					}
					if lie := map[bool]mesos.OperationState{true: mesos.OperationState_OPERATION_DROPPED, false: mesos.OperationState_OPERATION_FINISHED}[got != none]; slices.Contains(s.reported, lie) {
						t.Errorf("crash after step %d of %d: %+v; the operation was reported as %v, but the state is\n%s", at, steps, how, s.reported, got)
					}
				}
			}
		})
	}
}

// steppedCluster is a small simulated cluster that delivers one effect at a time.
type steppedCluster struct {
	*simulation
	scenario *scenario // used to parse resources and operations
	flight   []pendingStep
	call     uint64
	answer   int
	feedback bool                   // the framework gave its operation an ID
	reported []mesos.OperationState // operation states that were reported to the framework
}

// pendingStep is one pending delivery: either an effect in flight, or an agent that has updates to send.
type pendingStep struct {
	effect cluster.Effect
	agent  *simAgent
}

// runWithFailure makes the calls, but interrupts the last call after the given number of steps. If the number is -1,
// the last call is skipped. It then injects the failure and waits for the cluster to settle.
func runWithFailure(t *testing.T, calls func(*steppedCluster) []Input, most int, how failure) (steps int, found string, s *steppedCluster) {
	s = &steppedCluster{simulation: newSimulation(t, 1, nil)}
	s.reliable, s.scenario = true, &scenario{t: t, w: s.w}
	s.frameworks, s.agents = s.frameworks[:1], s.agents[:2]
	s.rounds(2)
	f := s.frameworks[0]
	s.w.do(s.convert("launch|old|-|cpus:1")[0])
	s.rounds(2)
	inputs := calls(s)
	for _, in := range inputs[:len(inputs)-1] {
		s.w.do(in)
		s.rounds(1)
	}
	if most >= 0 {
		last := inputs[len(inputs)-1]
		s.call = callIDOf(last)
		s.w.hold, s.w.onEffect = true, func(e cluster.Effect) { s.flight = append(s.flight, pendingStep{effect: e}) }
		s.w.do(last)
		for ; steps < most && len(s.flight) > 0; steps++ {
			next := s.flight[0]
			s.flight = s.flight[1:]
			s.deliver(next)
		}
		s.injectFailure(how)
	}
	if !how.agent {
		s.changeLeader()
	}
	s.rounds(20)
	for _, id := range cluster.SortedKeys(f.alive) {
		s.w.do(s.callOf(f, &scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{Tasks: []*scheduler.Call_Reconcile_Task{{TaskId: cluster.TaskID(id)}}}}))
	}
	s.reconcileOperation()
	return steps, s.finalState(), s
}

// injectFailure simulates the given failure by delivering or dropping the effects that are in flight.
func (s *steppedCluster) injectFailure(how failure) {
	flight := s.flight
	s.flight, s.w.onEffect = nil, s.receive
	for _, e := range flight {
		switch to := e.effect.(type) {
		case nil:
		case cluster.Propose:
			if how.agent {
				s.w.commit(nil)
			} else if how.committed {
				_ = s.w.registry.Apply(to.Op) // the operation may be rejected, as it could be on a live leader
			}
		case cluster.ToAgent:
			if how.arrives {
				s.receive(to)
			}
		default:
			if how.arrives || how.agent {
				s.receive(to)
			}
		}
	}
	s.flight, s.w.hold = nil, false
	if how.agent {
		for _, a := range s.agents {
			s.w.do(AgentDisconnected{Link: a.link})
			a.link, a.registered = 0, false
		}
	}
}

func callIDOf(in Input) uint64 {
	m := in.(FromGateway).Message
	return max(m.GetCall().GetCallId(), m.GetOperate().GetCallId())
}

func (s *steppedCluster) deliver(e pendingStep) {
	if e.agent != nil {
		s.sendUpdates(e.agent)
		return
	}
	if _, ok := e.effect.(cluster.Propose); ok {
		s.w.commit(nil)
	} else {
		s.receive(e.effect)
	}
	s.w.settle()
}

// receive delivers an effect.
func (s *steppedCluster) receive(e cluster.Effect) {
	s.effect(e)
	switch e := e.(type) {
	case cluster.ToAgent:
		for _, a := range s.agents {
			if a.link == e.Link && s.w.hold && e.Message.GetHeartbeat() == nil {
				s.flight = append(s.flight, pendingStep{agent: a})
			}
		}
	case cluster.ToGateway:
		if r := e.Message.GetReply(); r != nil && s.call != 0 && r.GetCallId() == s.call {
			s.answer = int(r.GetCode())
		}
		if o := e.Message.GetEvent().GetEvent().GetUpdateOperationStatus().GetStatus(); o != nil {
			s.reported = append(s.reported, o.GetState())
		}
	}
}

// sendUpdates makes an agent send its unacknowledged updates.
func (s *steppedCluster) sendUpdates(a *simAgent) {
	if a.link == 0 || !a.registered {
		return
	}
	s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}})
	for _, key := range cluster.SortedKeys(a.tasks) {
		t := a.tasks[key]
		if t.state == mesos.TaskState_TASK_STAGING {
			s.setTaskState(a, t, mesos.TaskState_TASK_RUNNING)
		}
		if len(t.updates) > 0 && a.link != 0 {
			s.w.do(FromAgent{a.link, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
				FrameworkId: t.framework.GetId(), Status: t.updates[0], LatestState: t.state.Enum()}}}})
		}
	}
	s.sharing = true // keep the revocable resources constant
	s.sendOperationUpdates(a)
}

// rounds runs n rounds of reconnections and agent updates, five seconds apart.
func (s *steppedCluster) rounds(n int) {
	s.w.onEffect = s.receive
	for range n {
		s.connect()
		for _, a := range s.agents {
			s.sendUpdates(a)
		}
		s.w.advance(5 * time.Second)
	}
}

// convert returns an ACCEPT that applies operations to an offer for the first agent.
func (s *steppedCluster) convert(operations ...string) []Input {
	f := s.frameworks[0]
	for _, id := range cluster.SortedKeys(f.offers) {
		if o := f.offers[id]; o.GetAgentId().GetValue() == s.agents[0].id {
			delete(f.offers, id)
			call := &scheduler.Call_Accept{OfferIds: []*mesos.OfferID{o.GetId()}, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(0)}}
			for _, text := range operations {
				op := s.scenario.operation(s.agents[0].id, text)
				call.Operations, s.feedback = append(call.Operations, op), s.feedback || op.Id != nil
			}
			return []Input{s.callOf(f, &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: call})}
		}
	}
	s.t.Fatal("found no offer for the first agent")
	return nil
}

// convertAfter is like convert, but first creates a reservation and a volume.
func (s *steppedCluster) convertAfter(operation string) []Input {
	s.w.do(s.convert("reserve|a|cpus:1;disk:12", "create|a|vol:v:5")[0])
	s.rounds(2)
	return s.convert(operation)
}

// operated returns operator calls that apply operations to the first agent.
func (s *steppedCluster) operated(operations ...string) []Input {
	var calls []*master.Call
	for _, text := range operations {
		calls = append(calls, operatorCall(s.agentOf(0), s.scenario.operation(s.agents[0].id, text)))
	}
	return s.calls(calls...)
}

func (s *steppedCluster) calls(calls ...*master.Call) (out []Input) {
	for _, c := range calls {
		s.simulation.calls++
		out = append(out, FromGateway{s.gateways[0].link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{
			Operate: &protocol.Operate{CallId: new(s.simulation.calls), Call: c}}}})
	}
	return out
}

func (s *steppedCluster) agentOf(i int) *mesos.AgentID { return cluster.AgentID(s.agents[i].id) }

func (s *steppedCluster) deactivation() *master.Call {
	return &master.Call{Type: master.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &master.Call_DeactivateAgent{AgentId: s.agentOf(0)}}
}

func quotaOf(roles ...string) *master.Call {
	call := &master.Call_UpdateQuota{}
	for _, role := range roles {
		call.QuotaConfigs = append(call.QuotaConfigs, &quota.QuotaConfig{Role: &role, Guarantees: map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(1)}}})
	}
	return &master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: call}
}

func machinesOf(hosts ...string) (out []*mesos.MachineID) {
	for _, h := range hosts {
		out = append(out, &mesos.MachineID{Hostname: &h})
	}
	return out
}

func scheduleOf(hosts ...string) *master.Call {
	return &master.Call{Type: master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(), UpdateMaintenanceSchedule: &master.Call_UpdateMaintenanceSchedule{
		Schedule: &maintenance.Schedule{Windows: []*maintenance.Window{{MachineIds: machinesOf(hosts...), Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(0)}}}}}}}
}

func downCall(hosts ...string) *master.Call {
	return &master.Call{Type: master.Call_START_MAINTENANCE.Enum(), StartMaintenance: &master.Call_StartMaintenance{Machines: machinesOf(hosts...)}}
}

// reconcileOperation makes the framework reconcile its operation.
func (s *steppedCluster) reconcileOperation() {
	f, a := s.frameworks[0], s.agents[0]
	if !s.feedback {
		return
	}
	s.w.do(s.callOf(f, &scheduler.Call{Type: scheduler.Call_RECONCILE_OPERATIONS.Enum(), ReconcileOperations: &scheduler.Call_ReconcileOperations{
		Operations: []*scheduler.Call_ReconcileOperations_Operation{{OperationId: &mesos.OperationID{Value: new("op")}, AgentId: cluster.AgentID(a.id)}}}}))
}

// finalState formats the state of the cluster for comparison.
func (s *steppedCluster) finalState() string {
	if s.t.Failed() {
		s.t.FailNow()
	}
	var out []string
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)+"\n") }
	state := s.w.registry
	for _, a := range state.Agents() {
		drain := a.GetDrainInfo()
		add("%s is %v, deactivated %t, %v, to be gone %t", a.GetPeerId(), a.GetStatus(), a.GetDeactivated(), drain.GetState(), drain.GetConfig().GetMarkGone())
	}
	for _, a := range s.agents {
		known, has := s.w.core.Agents[a.id], 0
		for _, t := range a.tasks {
			if !t.state.Terminal() {
				has++
			}
		}
		if known != nil && !known.Total.Equal(a.total) {
			s.t.Errorf("agent %s has total resources %s, but the leader records %s", a.peer, a.total, known.Total)
		}
		add("%s is registered: %t, has %s and runs %d", a.peer, known != nil, a.total, has)
	}
	for _, q := range state.Quotas() {
		add("quota %s", q.GetRole())
	}
	for _, w := range state.Weights() {
		add("weight %s %g", w.GetRole(), w.GetWeight())
	}
	add("%d windows, %d machines down", len(state.MaintenanceSchedule().GetWindows()), len(state.MachinesDown()))
	f := s.frameworks[0]
	add("the framework is there: %t, removed: %t", state.Framework(f.id) != nil, state.FrameworkRemoved(f.id))
	for id, last := range f.alive {
		if !last.Terminal() && last != mesos.TaskState_TASK_UNKNOWN {
			add("task %s runs, as far as it knows", id)
		}
	}
	slices.Sort(out)
	return strings.Join(out, "")
}
