package placement

import (
	"slices"
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestLongQueueDoesNotHideAnotherQueuesNeed(t *testing.T) {
	p := Policy{Cluster: testCluster{agents: []*registry.Agent{{
		Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}}, Status: registry.Agent_ADMITTED.Enum(),
	}}}}
	waiting := func(role string) Waiting {
		return Waiting{Path: "/" + role + "/s", App: &definition.App{Role: role, CPUs: 2}, Tasks: 1, Backlog: 1}
	}
	all := append(slices.Repeat([]Waiting{waiting("lab")}, maxNeeds+5), waiting("etl"))
	if got := new(Needs).describe(p, all); len(got) != 2 || got[1].GetRole() != "etl" {
		t.Errorf("got %v, want one need for each queue", got)
	}
}

func TestManyRolloutsAreDescribedByTheFirstFew(t *testing.T) {
	p := Policy{Cluster: testCluster{agents: []*registry.Agent{{
		Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}}, Status: registry.Agent_ADMITTED.Enum(),
	}}}}
	rollout := Waiting{Path: "/lab/s", App: &definition.App{Role: "lab", CPUs: 1}, Tasks: 1, Backlog: 2000}
	single := Waiting{Path: "/lab/big", App: &definition.App{Role: "lab", CPUs: 8}, Tasks: 1, Backlog: 1}

	var n Needs
	got := n.describe(p, append(slices.Repeat([]Waiting{rollout}, 50), single))
	if len(got) != 2 || got[0].GetBacklog() != maxBacklog || got[1].GetBacklog() != 1 {
		t.Errorf("got %v, want a full backlog and the single task", got)
	}
	if want := maxNeedsPerQueue + 1; n.checks != want {
		t.Errorf("compared the node with %d definitions, want %d", n.checks, want)
	}
}
