package kubernetes

import (
	"testing"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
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

func TestNodeFollowsOnlyTheAgentOfItsOwnPeer(t *testing.T) {
	agent := func(id, peer string, status registry.Agent_Status) *registry.Agent {
		return &registry.Agent{Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}}, PeerId: &peer, Status: &status}
	}
	for _, c := range []struct {
		peer   string
		status registry.Agent_Status // of the old agent
		want   string
	}{{"own", registry.Agent_ADMITTED, "new"}, {"other", registry.Agent_ADMITTED, "old"}, {"own", registry.Agent_GONE, "old"}} {
		s, err := New(spec.Cluster{Name: "k"}, "store", [32]byte{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		info := &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("id")}}
		s.nodes["host"] = &node{Name: "host", ID: "id", Agent: "old", Executor: executorInfo{info}}
		s.ObserveMachines(map[string]string{"new": "host"})
		s.SetStoredAgents(func() []*registry.Agent {
			return []*registry.Agent{agent("old", "own", c.status), agent("new", c.peer, registry.Agent_ADMITTED)}
		})
		if s.followMachines(); s.nodes["host"].Agent != c.want {
			t.Errorf("%+v: got the agent %s", c, s.nodes["host"].Agent)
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
