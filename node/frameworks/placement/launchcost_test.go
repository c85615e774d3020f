package placement

import (
	"math/rand/v2"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestLaunchNeedsFewAllocations(t *testing.T) {
	a, err := acceptDefinition([]byte(`{"id":"/shop/web","cmd":"x","cpus":0.01,"mem":8,"portDefinitions":[{"port":0}],
		"constraints":[["hostname","LIKE","shop.*"]],"healthChecks":[{"protocol":"MESOS_HTTP"}]}`), nil)
	if err != nil {
		t.Fatal(err)
	}
	free, err := resource.Parse("cpus:8;mem:4096;ports:[31000-32000]")
	if err != nil {
		t.Fatal(err)
	}
	b := NewBatch(time.Time{}, []*mesos.Offer{{
		AgentId: &mesos.AgentID{Value: new("agent")}, Hostname: new("shop1"), Resources: free.Allocate(a.Role).Proto(),
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: &a.Role},
	}}, rand.New(rand.NewPCG(1, 1)))
	o, patterns := b.Offers()[0], Patterns{}

	got := testing.AllocsPerRun(100, func() {
		r := &Request{App: a, Patterns: patterns}
		if !b.Fits(r, o) {
			t.Fatal("the offer was refused")
		}
		if err := b.Launch(r, o, NewInstance(a, "shop_web.instance-1", 1)); err != nil {
			t.Fatal(err)
		}
	})
	if limit := 115.0; got > limit {
		t.Errorf("got %v allocations for a launch, want at most %v", got, limit)
	}
}
