package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/lib/ratelimit"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/view"
)

func TestCallsAreCountedOnlyForExistingFrameworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.cfg.Core.FrameworkRate = ratelimit.Rate{QPS: 1, Capacity: 2}
		r.lead(5)
		defer r.stop()
		g, up := r.gateway()
		must(t, up.Receive(subscribe("s")))
		var id *mesos.FrameworkID
		for _, m := range g.take() {
			if e := m.GetEvent().GetEvent().GetSubscribed(); e != nil {
				id = e.GetFrameworkId()
			}
		}
		calls := func(id *mesos.FrameworkID, types ...scheduler.Call_Type) {
			for _, c := range types {
				must(t, up.Receive(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
					CallId: proto.Uint64(1), SessionId: new("s"), Call: &scheduler.Call{FrameworkId: id, Type: c.Enum()}}}}))
			}
			synctest.Wait()
		}
		calls(&mesos.FrameworkID{Value: new("nobody")}, scheduler.Call_REVIVE)
		calls(id, scheduler.Call_REVIVE, scheduler.Call_SUPPRESS, scheduler.Call_REVIVE)
		list := r.Counts().Frameworks
		if len(list) != 1 || list[0].TotalCalls() != 4 || list[0].Calls[scheduler.Call_REVIVE] != 2 || list[0].Throttled != 1 || list[0].Info.GetName() != "n" {
			t.Errorf("framework counts = %+v, want one framework with 4 calls, including 2 REVIVE and 1 rejected", list)
		}
		calls(id, scheduler.Call_TEARDOWN)
		if list, all := r.Counts().Frameworks, r.Counts().Messages; len(list) != 0 || all["revive_offers"] != 3 || all["unregister_framework"] != 1 || all["register_framework"] != 1 {
			t.Errorf("after the framework was removed, per-framework counts = %+v and totals = %v; want only the "+
				"totals to count its calls", list, all)
		}
	})
}

func TestQueuedInputsAreCounted(t *testing.T) {
	f := newFilling(t)
	f.enqueue(1, call(1, "a", true), call(2, "a", true), call(3, "b", true))
	must(t, f.fromAgent(t.Context(), offers.FromAgent{}))
	if agents, gateways := f.length(); agents != 1 || gateways != 3 {
		t.Errorf("%d agent inputs and %d gateway inputs are queued, want 1 and 3", agents, gateways)
	}
}

// TestEachActionIsCountedOnce takes a framework through all the actions that Mesos counts.
func TestEachActionIsCountedOnce(t *testing.T) {
	leading(t, func(t *testing.T, r *rig) {
		a, fromAgent := r.agent()
		g, fromGateway := r.gateway()
		must(t, fromAgent.Receive(register()), fromGateway.Receive(subscribe("s")))
		agent := a.take()[0].GetRegistered().GetAgentId()
		next := func() (offer *mesos.Offer, framework *mesos.FrameworkID) {
			time.Sleep(10 * time.Second)
			for _, m := range g.take() {
				e := m.GetEvent().GetEvent()
				if e.GetSubscribed() != nil {
					framework = e.GetSubscribed().GetFrameworkId()
				}
				if e.GetOffers() != nil {
					offer = e.GetOffers().GetOffers()[0]
				}
			}
			return offer, framework
		}
		calls := uint64(0)
		call := func(c *scheduler.Call) {
			t.Helper()
			calls++
			must(t, fromGateway.Receive(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{CallId: &calls, SessionId: new("s"), Call: c}}}))
			synctest.Wait()
		}
		offer, framework := next()
		launch := func(task string, offer *mesos.OfferID) *scheduler.Call {
			return &scheduler.Call{FrameworkId: framework, Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{OfferIds: []*mesos.OfferID{offer}, Operations: []*mesos.Offer_Operation{
				{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{{
					Name: &task, TaskId: &mesos.TaskID{Value: &task}, AgentId: agent, Command: &mesos.CommandInfo{Value: new("true")},
					Resources: []*mesos.Resource{{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)}}},
				}}}},
			}}}
		}
		call(&scheduler.Call{FrameworkId: framework, Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: []*mesos.OfferID{offer.GetId(), {Value: new("gone")}}}})
		if al, ok := r.AllocatorStats(); !ok || al.Filters["*"] != 1 || len(al.Suppressed) != 0 {
			t.Errorf("Allocation() after a DECLINE = %+v, %t; want one filter for role * and no suppressed roles",
				al, ok)
		}
		offer, _ = next()
		call(launch("t", offer.GetId()))
		call(launch("late", offer.GetId())) // the offer has already been used
		uuid := []byte("0123456789abcdef")
		update := func(task string) *protocol.AgentToMaster {
			return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{FrameworkId: framework, Status: &mesos.TaskStatus{
				TaskId: &mesos.TaskID{Value: &task}, State: mesos.TaskState_TASK_FAILED.Enum(), Uuid: uuid, Source: mesos.TaskStatus_SOURCE_AGENT.Enum(), Reason: mesos.TaskStatus_REASON_EXECUTOR_TERMINATED.Enum()}}}}
		}
		must(t, fromAgent.Receive(update("t")), fromAgent.Receive(update("t")), fromAgent.Receive(update("unknown")))
		acknowledge := func(agent *mesos.AgentID) *scheduler.Call {
			return &scheduler.Call{FrameworkId: framework, Type: scheduler.Call_ACKNOWLEDGE.Enum(), Acknowledge: &scheduler.Call_Acknowledge{TaskId: &mesos.TaskID{Value: new("t")}, AgentId: agent, Uuid: uuid}}
		}
		synctest.Wait()
		call(acknowledge(agent))
		call(acknowledge(&mesos.AgentID{Value: new("nobody")}))
		message := func(agent *mesos.AgentID) *scheduler.Call {
			return &scheduler.Call{FrameworkId: framework, Type: scheduler.Call_MESSAGE.Enum(), Message: &scheduler.Call_Message{AgentId: agent, ExecutorId: &mesos.ExecutorID{Value: new("e")}, Data: []byte("x")}}
		}
		call(message(agent))
		call(message(&mesos.AgentID{Value: new("nobody")}))
		call(&scheduler.Call{FrameworkId: framework, Type: scheduler.Call_SUPPRESS.Enum(), Suppress: &scheduler.Call_Suppress{}})
		if al, ok := r.AllocatorStats(); !ok || !slices.Equal(al.Suppressed[framework.GetValue()], []string{"*"}) {
			t.Errorf("Allocation() after a SUPPRESS = %+v, %t; want role * suppressed", al, ok)
		}
		c, ended := r.Counts(), r.view().TerminationCounts()
		f := c.Frameworks[0]
		if f.Offers.Declined != 1 || f.Offers.Accepted != 1 || f.Offers.Sent < 2 || f.TotalOperations() != 1 || f.Events[scheduler.Event_SUBSCRIBED] != 1 || f.TotalCalls() != calls+1 {
			t.Errorf("framework counts = %+v, want each offer, operation, event and call counted once", f)
		}
		for name, want := range map[string]uint64{
			"valid_status_updates": 2, "invalid_status_updates": 1, "valid_status_update_acknowledgements": 1, "invalid_status_update_acknowledgements": 1,
			"valid_framework_to_executor_messages": 1, "invalid_framework_to_executor_messages": 1, "launch_tasks": 2, "decline_offers": 1,
		} {
			if c.Messages[name] != want {
				t.Errorf("%s: %d, want %d", name, c.Messages[name], want)
			}
		}
		dropped := view.Termination{State: mesos.TaskState_TASK_LOST, Source: mesos.TaskStatus_SOURCE_MASTER, Reason: mesos.TaskStatus_REASON_INVALID_OFFERS}
		failed := view.Termination{State: mesos.TaskState_TASK_FAILED, Source: mesos.TaskStatus_SOURCE_AGENT, Reason: mesos.TaskStatus_REASON_EXECUTOR_TERMINATED}
		if c.Terminations[dropped] != 1 || c.Unlaunched[mesos.TaskState_TASK_LOST] != 1 || ended[failed] != 1 {
			t.Errorf("terminal tasks counted: %v by the leader, %v never launched, %v from agents; want one "+
				"dropped, one lost and one failed",
				c.Terminations, c.Unlaunched, ended)
		}
	})
}
