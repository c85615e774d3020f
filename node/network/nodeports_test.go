package network

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/exposed"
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
		v.Apply(e)
	}
	w := newWorld(t)
	w.join("a", 1, "")
	w.join("b", 2, "")
	for i, c := range []struct {
		view  *view.View
		ports []uint16
		want  string
	}{
		{v, []uint16{31500, 31501}, "[31500] [31501] 2"},
		{view.New(), []uint16{31500, 31501, 31502}, "[31500 31502] [31501 31502] 0"},
		{v, []uint16{31502}, "[] [] 0"},
	} {
		w.update()
		w.view = c.view
		w.builder = w.newBuilder(w.builder.Map())
		w.put(exposed.Store, "web", exposed.Service{Name: "web", Published: mapWithNodePorts(c.ports...).Services["web"].Published})
		w.update()
		if got := fmt.Sprint(w.builder.Node("a").ClosedPorts, w.builder.Node("b").ClosedPorts, len(w.builder.Problems())); got != c.want {
			t.Errorf("leader %d: got %s, want %s", i, got, c.want)
		}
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
