package allocator

import (
	"pgregory.net/rapid"

	"muster/offers/resource"
)

// checkExplained calls Explain for every framework and agent after an allocation run, and checks that no offer is still
// due. Explain is normally not called on the twin allocator. Any side effect of Explain therefore shows up as a
// difference between the two allocators.
func (s *simulation) checkExplained(t *rapid.T) {
	for _, f := range s.a.frameworks {
		for _, c := range f.clients {
			for _, ag := range s.a.list {
				if s.twin.maxChecks < maxChecksPerRun {
					// Call Explain on the twin allocator too. Explain fills the constraint cache, which affects when an
					// allocation run reaches its work limit.
					s.twin.Explain(s.now, f.id, c.role.name, ag.id, func(string) string { return "away" })
				}
				why, known := s.a.Explain(s.now, f.id, c.role.name, ag.id, func(string) string { return "away" })
				if known != (f.known && c.subscribed) || known && (len(why.Findings) != 1 || why.Findings[0].Agents != 1) {
					t.Fatalf("framework %s, role %s, agent %s: unexpected explanation %v (known = %t)",
						f.id, c.role.name, ag.id, why, known)
				}
				if known && c.in != nil && why.Findings[0].Reason == OfferDue && ag.quiet && s.a.quotas == 0 {
					t.Fatalf("agent %s is still due to be offered to framework %s in role %s after an allocation run",
						ag.id, f.id, c.role.name)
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
		t.Fatalf("the allocator has %d agents, but the test's model has %d", len(s.a.agents), len(s.total))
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
				if held := s.a.AllocatedTo(key[0], id); !held.Equal(r) {
					t.Fatalf("%v has %s, want %s", key, r, held)
				}
			}
		}
		for _, h := range ag.holdings {
			all = all.Sub(h.set)
			if h.set.Empty() || !h.set.AllocatedTo(h.client.role.name).Equal(h.set) {
				t.Fatalf("framework %s holds %s in role %s, want a non-empty set allocated to that role",
					h.client.framework.id, h.set, h.client.role.name)
			}
		}
		if !all.Empty() {
			t.Fatalf("resources %s on agent %s are allocated, but no framework holds them", all, id)
		}
	}
}
