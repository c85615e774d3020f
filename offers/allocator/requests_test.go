package allocator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/offers/resource"
)

// TestRequestsDoNotAffectOtherFrameworks checks that an agent is always offered to the first client in DRF order that
// accepts it. Requests may change the recipient only if the usual recipient's own requests exclude the agent.
func TestRequestsDoNotAffectOtherFrameworks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Unix(0, 0)
		a := New(Config{AllocationInterval: 1000 * time.Hour})
		total := parse(t, "cpus:8;mem:800")
		for _, id := range agentIDs {
			a.AddAgent(now, id, AgentOptions{Total: total}, nil)
		}
		for _, id := range frameworkIDs {
			role := draw(t, []string{"a", "a/b", "c"}, "role")
			a.AddFramework(now, id, FrameworkOptions{Roles: []string{role}, Active: true})
		}
		offers := slices.Clone(a.Allocate(now))
		for range rapid.IntRange(1, 60).Draw(t, "rounds") {
			if rapid.IntRange(0, 3).Draw(t, "ask") == 0 {
				requests := []Request{{
					Agent:     draw(t, []string{"", "", "a1", "gone"}, "agent"),
					Resources: parse(t, draw(t, []string{"cpus:3", "cpus:8", "mem:500", "cpus:9"}, "wanted")),
				}}
				a.Request(now, draw(t, frameworkIDs, "who"), requests)
				offers = append(offers, a.Allocate(now)...) // offer the resources that are left
			}
			if len(offers) == 0 {
				return
			}
			i := rapid.IntRange(0, len(offers)-1).Draw(t, "offer")
			o := offers[i]
			offers = append(offers[:i], offers[i+1:]...)
			back := o.Resources
			if rapid.Bool().Draw(t, "use some") {
				if used := parse(t, "cpus:1;mem:50").Allocate(o.Role); back.Contains(used) {
					back = back.Sub(used)
				}
			}
			a.RecoverResources(now, o.Framework, o.Agent, back, nil)
			taker, unasked := firstOf(a, a.agents[o.Agent])
			made := a.Allocate(now)
			if taker == nil && len(made) > 0 || taker != nil && (len(made) == 0 || made[0].Framework != taker.framework.id) {
				t.Fatalf("agent %s: got offers %v, want the agent to be offered to %v", o.Agent, made, taker)
			}
			if unasked != taker && unasked.demand == nil {
				t.Fatalf("framework %s was not offered agent %s because of other frameworks' resource requests",
					unasked.framework.id, o.Agent)
			}
			offers = append(offers, made...)
		}
	})
}

// firstOf returns two clients: the first in DRF order that would be offered the agent if requests are respected, and
// the first if requests are ignored.
func firstOf(a *Allocator, ag *agent) (taker, unasked *client) {
	r := run{Allocator: a}
	r.beginAgent(ag)
	a.root.walk(a, r.lastRank(), func(role *role) bool {
		r.selectRole(role)
		role.clients.refresh(a)
		for it := range role.clients.all {
			_, why := r.evaluate(it.client)
			if taker == nil && why == OfferDue {
				taker = it.client
			}
			if unasked == nil && (why == OfferDue || why == NotRequested) {
				unasked = it.client
			}
		}
		return true
	})
	return taker, unasked
}

// TestDemandSearchIsSpreadOverBatches checks that hundreds of demands are all evaluated eventually, without exceeding
// the search budget of any batch.
func TestDemandSearchIsSpreadOverBatches(t *testing.T) {
	now := time.Unix(0, 0)
	a := New(Config{})
	sets := map[string]resource.Set{}
	for _, text := range []string{"cpus:4", "cpus:8", "cpus:100"} {
		set, err := resource.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		sets[text] = set
	}
	const agents, roles = 1000, 200
	for i := range agents {
		a.AddAgent(now, fmt.Sprint("a", i), AgentOptions{Total: sets["cpus:4"]}, nil)
	}
	a.AddAgent(now, "large", AgentOptions{Total: sets["cpus:8"]}, nil)
	var names []string
	for i := range roles {
		names = append(names, fmt.Sprint("r", i))
	}
	for id, wanted := range map[string]string{"modest": "cpus:8", "greedy": "cpus:100"} {
		a.AddFramework(now, id, FrameworkOptions{Active: true, Roles: names})
		a.Request(now, id, []Request{{Resources: sets[wanted]}})
	}
	for range 1 + 2*roles*agents/maxSearchBudget {
		a.Allocate(now)
		if a.searchBudget < -1 {
			t.Fatalf("the allocator exceeded its search budget by %d", -a.searchBudget)
		}
		now = now.Add(time.Second)
	}
	for _, c := range a.demanding {
		if found := c.demand.met != nil; found != (c.framework.id == "modest") || c.demand.revision != a.revision {
			t.Fatalf("the demand of framework %s in role %s is stale or wrongly marked as satisfiable = %t",
				c.framework.id, c.role.name, found)
		}
	}
}

// BenchmarkDemands measures a run over free agents in which many frameworks have requests.
func BenchmarkDemands(b *testing.B) {
	now := time.Unix(0, 0)
	a := New(Config{})
	total, err := resource.Parse("cpus:24;mem:4096;ports:[31000-32000]")
	if err != nil {
		b.Fatal(err)
	}
	wanted, err := resource.Parse("cpus:25")
	if err != nil {
		b.Fatal(err)
	}
	a.AddAgent(now, "large", AgentOptions{Total: total.Add(total)}, nil)
	for i := range 10_000 {
		a.AddAgent(now, fmt.Sprint("agent", i), AgentOptions{Total: total}, nil)
	}
	for i := range 1000 {
		id := fmt.Sprint("framework", i)
		a.AddFramework(now, id, FrameworkOptions{Roles: []string{"*"}, Active: true})
		a.Request(now, id, []Request{{Resources: wanted}})
	}
	for b.Loop() {
		now = now.Add(time.Second)
		for _, ag := range a.list {
			a.touch(ag)
		}
		for _, o := range a.Allocate(now) {
			a.RecoverResources(now, o.Framework, o.Agent, o.Resources, nil)
		}
	}
}
