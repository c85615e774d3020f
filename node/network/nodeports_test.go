package network

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/view"
)

func mapWithNodePorts(ports ...uint16) *netmap.Map {
	s := &netmap.Service{Name: "web", Kubernetes: true}
	for _, port := range ports {
		s.Published = append(s.Published, route.Published{Port: port})
	}
	return &netmap.Map{
		Nodes:    map[netmap.NodeID]*netmap.Node{"a": {Agent: "a"}, "b": {Agent: "b"}},
		Services: map[string]*netmap.Service{s.Name: s},
	}
}

func hostPort(t *testing.T, port int) []*mesos.Resource {
	set, err := resource.Parse(fmt.Sprintf("ports:[%d-%[1]d]", port))
	if err != nil {
		t.Fatal(err)
	}
	return set.Proto()
}

func TestNodePortIsClosedOnlyWhereTaskHoldsIt(t *testing.T) {
	v, a, b := view.New(), &mesos.AgentID{Value: new("a")}, &mesos.AgentID{Value: new("b")}
	framework := &mesos.FrameworkID{Value: new("f")}
	v.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{Id: framework}}))
	for _, e := range []*protocol.ViewEvent{
		view.AgentEvent(&master.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: a}}),
		view.AgentEvent(&master.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: b}}),
		view.TaskEvent(&mesos.Task{FrameworkId: framework, AgentId: a, Resources: hostPort(t, 31500)}, nil, false),
		{Event: &protocol.ViewEvent_Executor{Executor: &master.Response_GetExecutors_Executor{
			AgentId: b, ExecutorInfo: &mesos.ExecutorInfo{Resources: hostPort(t, 31501)},
		}}},
	} {
		if v.Apply(e); affectsMap(e, map[string]bool{}) == affectsHostPorts(e) {
			t.Errorf("%v must affect either the backends or the host ports", e)
		}
	}
	previous := &netmap.Map{}
	for i, c := range []struct {
		view *view.View
		next *netmap.Map
		want string
	}{
		{v, mapWithNodePorts(31500, 31501), "[31500] [31501] 2"},
		{view.New(), mapWithNodePorts(31500, 31501, 31502), "[31500 31502] [31501 31502] 0"}, // a new leader
		{v, mapWithNodePorts(31502), "[] [] 0"},
	} {
		problems := closeHeldNodePorts(c.next, previous, c.view)
		if got := fmt.Sprint(c.next.Nodes["a"].ClosedPorts, c.next.Nodes["b"].ClosedPorts, len(problems)); got != c.want {
			t.Errorf("step %d: got %s, want %s", i, got, c.want)
		}
		previous = c.next
	}
	if got := listeningServices(mapWithNodePorts(8080, 31500)); len(got) != 1 {
		t.Errorf("a worker closes %v merely because it offers them, want only 8080", got)
	}
}

func TestTaskWaitsUntilItsNodePortIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, closesAt := mapWithNodePorts(31500), time.Now().Add(nodePortTimeout*3/2)
		isOpen := func(uint16) bool { return time.Now().Before(closesAt) }
		if err := awaitNodePorts(hostPort(t, 31501), m, isOpen); err != nil {
			t.Errorf("another port: %v", err)
		}
		if awaitNodePorts(hostPort(t, 31500), m, isOpen) == nil {
			t.Error("the task starts although its port stays open")
		}
		if err := awaitNodePorts(hostPort(t, 31500), m, isOpen); err != nil {
			t.Errorf("the port closes in time: %v", err)
		}
	})
}
