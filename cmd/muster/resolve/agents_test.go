package resolve

import (
	"errors"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestMachinesResolvesNodesHostsAndIPs(t *testing.T) {
	list := []Target{
		{ID: "abc-S1", Hostname: "h1", Node: "köln", Address: "10.0.0.1", agentIP: "10.0.0.1"}, {ID: "abc-S2", Hostname: "h2", Node: "bonn"}, {ID: "abc-S3", Hostname: "H2", Node: "bonn-2"},
		{ID: "abc-S4", Hostname: "trier", Node: "aachen", agentIP: "127.0.0.1"}, {ID: "abc-S5", Hostname: "aachen", Node: "trier", agentIP: "127.0.0.1"},
	}
	for text, want := range map[string]string{
		"köln": "h1: node köln at 10.0.0.1", "H1": "h1: node köln at 10.0.0.1", "S1": "h1: node köln at 10.0.0.1", "h1/10.0.0.1": "h1/10.0.0.1: node köln at 10.0.0.1",
		"bonn": "h2: node bonn, node bonn-2", "h2": "h2: node bonn, node bonn-2", "/10.0.0.9": "/10.0.0.9", "/10.0.0.1": "/10.0.0.1: node köln at 10.0.0.1", "h1/10.0.0.2": "h1/10.0.0.2",
	} {
		if got, err := Machines(list, []string{text}, false); err != nil || got[0].String() != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for text, several := range map[string]bool{"trier": true, "/127.0.0.1": true, "nobody": false, "nobody/10.0.0.1": false} {
		_, err := Machines(list, []string{"h1", text}, false)
		if e := (*apitypes.NameError)(nil); !errors.As(err, &e) || e.Several != several {
			t.Errorf("%q: %v", text, err)
		}
		if _, err := Machines(list, []string{text}, true); (err != nil) != several {
			t.Errorf("Machines(%q) returned error %v, want error: %t", text, err, several)
		}
	}
	if _, err := Machines(list, []string{"/"}, true); err == nil || !strings.Contains(err.Error(), "invalid machine") {
		t.Error("a lone slash was accepted as a machine name")
	}
}

func TestIsDownMatchesAgentHostAndIP(t *testing.T) {
	n := apitypes.NodeView{Hostname: "h1", AgentAPI: "10.0.0.1:5051"}
	for _, c := range []struct {
		id   *mesos.MachineID
		down bool
	}{
		{&mesos.MachineID{Ip: new("10.0.0.1")}, true}, {&mesos.MachineID{Hostname: new("H1")}, true},
		{&mesos.MachineID{Hostname: new("h1"), Ip: new("10.0.0.1")}, true}, {&mesos.MachineID{Hostname: new("h1"), Ip: new("10.0.0.2")}, false},
		{&mesos.MachineID{Ip: new("10.0.0.2")}, false}, {&mesos.MachineID{Hostname: new("h2")}, false},
	} {
		if isDown([]*mesos.MachineID{c.id}, n) != c.down {
			t.Errorf("%v: isDown = %v", c.id, !c.down)
		}
	}
	if isDown([]*mesos.MachineID{{}}, apitypes.NodeView{}) {
		t.Error("a node without an agent is reported as down")
	}
}

func TestRevocableResourcesDoNotOvercommitAgent(t *testing.T) {
	cpus := func(v float64, revocable *mesos.Resource_RevocableInfo) *mesos.Resource {
		return &mesos.Resource{Name: new("cpus"), Scalar: &mesos.Value_Scalar{Value: &v}, Revocable: revocable}
	}
	revocable := &mesos.Resource_RevocableInfo{}
	agent := &master.Response_GetAgents_Agent{Active: new(true), TotalResources: []*mesos.Resource{cpus(2, nil)},
		AllocatedResources: []*mesos.Resource{cpus(2, nil), cpus(1, revocable)}} // the revocable pool has shrunk since these were allocated
	if state := AgentState(agent); state != "" {
		t.Errorf("AgentState() = %s, want an empty state", state)
	}
	agent.TotalResources, agent.AllocatedResources = append(agent.TotalResources, cpus(1, revocable)), []*mesos.Resource{cpus(3, nil)}
	if state := AgentState(agent); state != "overcommitted" {
		t.Errorf("with 3 of 2 CPUs allocated, state = %q, want overcommitted", state)
	}
}
