package api_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"muster/node/api/encode"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

// large returns the events that build a large view. The view is big enough that it stores each kind of object in
// several slices.
func large() (all []*protocol.ViewEvent) {
	add := func(e *protocol.ViewEvent) { all = append(all, e) }
	add(view.MasterEvent(&protocol.ViewEvent_Master{Info: &mesos.MasterInfo{Id: new("M")}}))
	for i := range 150 {
		id := fmt.Sprint("F", i%5)
		add(view.FrameworkEvent(frameworkFact(id)))
		add(view.AgentEvent(agentFact(fmt.Sprint("S", i))))
		add(view.RecoveredAgentEvent(&mesos.AgentInfo{Id: &mesos.AgentID{Value: new(fmt.Sprint("R", i))}, Hostname: new("h")}))
		for j := range 3 {
			add(view.TaskEvent(taskFact(id, fmt.Sprintf("t%d-%d", i, j), mesos.TaskState_TASK_RUNNING, 1), nil, j == 1))
		}
		add(view.TaskRemovedEvent(id, fmt.Sprintf("t%d-2", i), true))
		add(view.OfferEvent(offerFact(fmt.Sprint("O", i), id)))
		add(view.InverseOfferEvent(&mesos.InverseOffer{Id: &mesos.OfferID{Value: new(fmt.Sprint("I", i))}, FrameworkId: frameworkID(id), Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}}}))
		add(view.ExecutorEvent(&master.Response_GetExecutors_Executor{AgentId: &mesos.AgentID{Value: new("S1")},
			ExecutorInfo: &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new(fmt.Sprint("e", i))}, FrameworkId: frameworkID(id)}}))
	}
	add(view.FrameworkEvent(frameworkFact("gone")))
	add(view.FrameworkRemovedEvent("gone"))
	return all
}

func offerFact(id, framework string) *mesos.Offer {
	return &mesos.Offer{Id: &mesos.OfferID{Value: new(id)}, FrameworkId: frameworkID(framework),
		AgentId: &mesos.AgentID{Value: new("S1")}, Hostname: new("h")}
}

// fullState returns the state of a view as a single message.
func fullState(v *view.View) *master.Response {
	s := &master.Response_GetState{
		GetTasks:     &master.Response_GetTasks{Tasks: v.Tasks(), UnreachableTasks: v.UnreachableTasks(), CompletedTasks: v.CompletedTasks()},
		GetExecutors: &master.Response_GetExecutors{Executors: v.Executors()}, GetFrameworks: &master.Response_GetFrameworks{},
		GetAgents: &master.Response_GetAgents{RecoveredAgents: v.RecoveredAgents()},
	}
	for _, a := range v.Agents() {
		s.GetAgents.Agents = append(s.GetAgents.Agents, encode.AgentForm()(a))
	}
	for _, f := range v.CompletedFrameworks() {
		s.GetFrameworks.CompletedFrameworks = append(s.GetFrameworks.CompletedFrameworks, encode.FrameworkForm(f))
	}
	for _, f := range v.Frameworks() {
		f = encode.FrameworkForm(f)
		id := f.GetFrameworkInfo().GetId().GetValue()
		f.Offers = v.Offers(id)
		for run := range v.InverseOfferRuns() {
			for _, o := range run {
				if o.GetFrameworkId().GetValue() == id {
					f.InverseOffers = append(f.InverseOffers, o)
				}
			}
		}
		s.GetFrameworks.Frameworks = append(s.GetFrameworks.Frameworks, f)
	}
	return &master.Response{Type: master.Response_GET_STATE.Enum(), GetState: s}
}

// changes returns a few events of each kind, which leave most of a large view unchanged.
func changes() []*protocol.ViewEvent {
	f := frameworkFact("F3")
	f.Active = new(false)
	return []*protocol.ViewEvent{
		view.AgentEvent(agentFact("S7x")), view.AgentRemovedEvent("S9", nil),
		view.TaskEvent(taskFact("F1", "t1-0", mesos.TaskState_TASK_KILLING, 2), nil, false), view.TaskRemovedEvent("F2", "t2-0", true),
		view.OfferRemovedEvent("O3"), view.OfferEvent(offerFact("O3x", "F4")),
		view.FrameworkEvent(f), view.FrameworkRemovedEvent("F0"), // F0 keeps its last published state
	}
}

// TestCachedStateMatchesUncachedState_Long reads the state with a cold cache, with a warm cache, and after the cluster
// has changed. Each response must equal a message built directly from the view, and the response of an API that has no
// cache.
func TestCachedStateMatchesUncachedState_Long(t *testing.T) {
	w := newWorld(t)
	w.views.Apply(append(large(), &protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})...)
	for i := range 4 {
		v, err := w.views.Snapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			accept string
			encode func(proto.Message) ([]byte, error)
			decode func([]byte, proto.Message) error
		}{{"application/json", mesos.MarshalJSON, mesos.UnmarshalJSON}, {"application/x-protobuf", proto.Marshal, mesos.Unmarshal}} {
			var got, want master.Response
			rec := do(w.handler, request("POST /api/v1", `{"type":"GET_STATE"}`, jsonType, "Accept: "+c.accept))
			whole, err := c.encode(fullState(v))
			if err := errors.Join(err, c.decode(whole, &want), c.decode(rec.Body.Bytes(), &got)); err != nil {
				t.Fatal(err)
			}
			if !proto.Equal(&want, &got) {
				t.Errorf("%s, %d: %.5000s", c.accept, i, cmp.Diff(&want, &got, protocmp.Transform()))
			}
		}
		for _, path := range []string{"/state", "/slaves", "/frameworks"} {
			if got, want := do(w.handler, request("GET "+path, "")).Body.String(), do(w.newHandler(), request("GET "+path, "")).Body.String(); got != want {
				t.Errorf("%s, %d: %s", path, i, cmp.Diff(want, got))
			}
		}
		if i == 1 {
			w.views.Apply(changes()...)
		}
	}
}
