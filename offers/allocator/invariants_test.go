package allocator

import (
	"pgregory.net/rapid"

	"muster/offers/resource"
)

// checkExplained calls Explain for every client and agent after a run, and checks that no offer is still due. It
// normally does not call the twin, so a side effect of Explain would make the two allocators diverge.
func (s *simulation) checkExplained(t *rapid.T) {
	for _, f := range s.a.frameworks {
		for _, c := range f.clients {
			for _, ag := range s.a.list {
				if s.twin.maxChecks < maxChecksPerRun {
					// Explain fills the constraint cache, which changes where a run reaches its limit of checks.
					s.twin.Explain(s.now, f.id, c.role.name, ag.id, func(string) string { return "away" })
				}
				why, known := s.a.Explain(s.now, f.id, c.role.name, ag.id, func(string) string { return "away" })
				if known != (f.known && c.subscribed) || known && (len(why.Findings) != 1 || why.Findings[0].Agents != 1) {
					t.Fatalf("%s under %s on %s: %v, %t", f.id, c.role.name, ag.id, why, known)
				}
				if known && c.in != nil && why.Findings[0].Reason == Due && ag.quiet && s.a.quotas == 0 {
					t.Fatalf("%s is still due to be offered to %s under %s after a run", ag.id, f.id, c.role.name)
				}
			}
		}
	}
}

func (s *simulation) check(t *rapid.T) {
	s.checkHoldings(t)
	if err := s.a.Verify(); err != nil {
		t.Fatal(err)
	}
}

// checkHoldings checks that the agents' totals and the frameworks' holdings match the simulation's own records.
func (s *simulation) checkHoldings(t *rapid.T) {
	if len(s.total) != len(s.a.agents) {
		t.Fatalf("the model has %d agents, the allocator %d", len(s.a.agents), len(s.total))
	}
	for id, total := range s.total {
		ag := s.a.agents[id]
		if !ag.options.Total.Equal(total) {
			t.Fatalf("%s has %s, want %s", id, total, ag.options.Total)
		}
		all := resource.Set{}
		for key, r := range s.have {
			if key[1] == id {
				all = all.Add(r)
				if held := s.a.Held(key[0], id); !held.Equal(r) {
					t.Fatalf("%v has %s, want %s", key, r, held)
				}
			}
		}
		for _, h := range ag.holdings {
			all = all.Sub(h.set)
			if h.set.Empty() || !h.set.AllocatedTo(h.client.role.name).Equal(h.set) {
				t.Fatalf("%s holds %s under %s", h.client.framework.id, h.set, h.client.role.name)
			}
		}
		if !all.Empty() {
			t.Fatalf("%s on %s is allocated, but has no holder", all, id)
		}
	}
}
