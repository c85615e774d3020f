package allocator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestSharesDifferByAtMostOneAgent checks the DRF bound while agents are added, tasks finish and weights change. Before
// a role gets an agent, its weighted share must not exceed that of any other role.
func TestSharesDifferByAtMostOneAgent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		a, total := New(Config{Seed: rapid.Uint64().Draw(t, "seed")}), parse(t, "cpus:2;mem:100;disk:7")
		roles := rapid.IntRange(2, 6).Draw(t, "roles")
		weights := map[string]float64{}
		weigh := func(role string) {
			weights[role] = rapid.SampledFrom([]float64{1, 1, 2, 3, 0.5}).Draw(t, "weight")
			a.SetWeight(now, role, weights[role])
		}
		for i := range roles {
			role := fmt.Sprint("r", i)
			weigh(role)
			for j := range rapid.IntRange(1, 3).Draw(t, "frameworks") {
				a.AddFramework(now, fmt.Sprint(role, "f", j), FrameworkOptions{Roles: []string{role}, Active: true})
			}
		}
		got, agents := map[string]float64{}, 0
		var held []Offer
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			now = now.Add(time.Second)
			for range rapid.IntRange(1, 20).Draw(t, "new agents") {
				agents++
				a.AddAgent(now, fmt.Sprint(agents), AgentOptions{Total: total}, nil)
			}
			for range rapid.IntRange(0, len(held)).Draw(t, "ends") {
				i := rapid.IntRange(0, len(held)-1).Draw(t, "end")
				o := held[i]
				a.RecoverResources(now, o.Framework, o.Agent, o.Resources, nil)
				got[o.Role]--
				held = slices.Delete(held, i, i+1)
			}
			if rapid.Bool().Draw(t, "other weight") {
				weigh(fmt.Sprint("r", rapid.IntRange(0, roles-1).Draw(t, "role")))
			}
			offers := a.Allocate(now)
			news := map[string]bool{}
			for _, o := range offers {
				got[o.Role]++
				news[o.Role] = true
			}
			if held = append(held, offers...); len(held) != agents {
				t.Fatalf("only %d of %d agents were offered, want all", len(held), agents)
			}
			for r := range news {
				for s := range weights {
					if (got[r]-1)/weights[r] > got[s]/weights[s]+1e-9 {
						t.Fatalf("unfair allocation: %s has %v agents at weight %v, but %s has %v at %v", r, got[r], weights[r], s, got[s], weights[s])
					}
				}
			}
		}
	})
}
