package agents

import (
	"testing"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestRemovedMemberIsEvictedWithItsLastAgent(t *testing.T) {
	state := registry.NewState()
	apply := func(op *registry.Op) {
		if err := state.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	state.PutMember(&registry.AdmitMember{PeerId: new("peer"), Name: new("name")})
	apply(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
		PeerId: new("peer"), Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent")}, Hostname: new("host")},
	}}})
	m := &Lifecycle{
		Cluster: &cluster.Cluster{Registry: state}, hostnames: indexHostnames(state), removedPeers: map[string]bool{"peer": true},
	}
	if m.evictRemovedMembers(); !m.hostnameTaken(nil, "host") || !m.hostnameTaken(nil, "name") {
		t.Error("the names were released before the agent expired")
	}
	apply(removeAgentOp("agent"))
	m.evictRemovedMembers()
	if h := m.hostnames; len(h.members)+len(h.agents)+len(h.byPeer)+len(m.removedPeers)+len(state.Members()) > 0 {
		t.Errorf("%v, %v and %v remain", h, m.removedPeers, state.Members())
	}
	if !m.isRemoved("peer") {
		t.Error("the evicted member may register again")
	}
}
