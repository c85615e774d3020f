package kubernetes

import (
	"testing"

	"muster/node/frameworks/kubernetes/object"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestMachinesWithOneHostNameKeepTheirNodes(t *testing.T) {
	for _, c := range []struct {
		node, label string
		want        bool
	}{{"host", "a", false}, {"host", "b", true}, {"host", "c", false}, {nodeName("host", "a"), "c", true}} {
		s := &Scheduler{objects: newObjects(), machines: map[string]string{"a": "host", "b": "host", "c": "other"}}
		s.nodeObjects[c.node] = &object.Node{Meta: object.Meta{Labels: map[string]string{agentLabel: c.label}}}
		if got := s.needsSuffix("host", "a"); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestGoneMachineOwnsOnlyItsOwnNode(t *testing.T) {
	s := &Scheduler{storedAgents: func() []*registry.Agent {
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("host")}
		return []*registry.Agent{{Info: info, Status: registry.Agent_GONE.Enum()}}
	}}
	for _, c := range []struct {
		node, label string
		want        bool
	}{{"host", "a", true}, {"host", "later", false}, {"other", "a", false}, {nodeName("host", "a"), "forged", true}} {
		o := &object.Node{Meta: object.Meta{Name: c.node, Labels: map[string]string{agentLabel: c.label}}}
		if got := s.machineIsGone(o); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
