package placement

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/core/reclaim"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestOrdinaryTasksAvoidEvictions(t *testing.T) {
	offer := func(agent, free, spare string) *mesos.Offer {
		set, err := resource.Parse(free)
		limits, limitsErr := resource.ParseLimits(spare)
		if err != nil || limitsErr != nil {
			t.Fatal(err, limitsErr)
		}
		return &mesos.Offer{
			AgentId: &mesos.AgentID{Value: &agent}, AllocationInfo: &mesos.Resource_AllocationInfo{Role: new("*")},
			Resources: set.Allocate("*").Proto(), Attributes: reclaim.AppendSpare(nil, limits),
		}
	}
	offers := []*mesos.Offer{offer("lent", "cpus:8;mem:1024", "cpus:1.5"), offer("free", "cpus:2;mem:1024", "")}
	b := NewBatch(time.Time{}, offers, rand.New(rand.NewPCG(1, 0)))
	r := &Request{App: &definition.App{ID: "/web", CPUs: 1, Mem: 32, Role: "*"}}
	var got []string
	for range 4 {
		o := b.Choose(r)
		b.use(o, func() { o.takeResources(r.App, new(Instance), nil, b.random) })
		r.Add(o.Node.Agent, nil)
		got = append(got, o.Node.Agent)
	}
	if want := "lent free free lent"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestSpreadingVolumesComesBeforeAvoidingEvictions(t *testing.T) {
	if (rank{evicts: 1}).compare(rank{replicas: 1, instances: 1}) >= 0 {
		t.Error("a replica shares a node to avoid an eviction")
	}
}
