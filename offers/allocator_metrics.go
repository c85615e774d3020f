package offers

import "slices"

// Allocation is what the allocator alone knows, for those who watch it.
type Allocation struct {
	Runs       uint64
	Filters    map[string]int      // that are in force, by role
	Suppressed map[string][]string // roles, by framework
}

// Allocation tells how the allocator stands.
func (m *Master) Allocation() Allocation {
	out := Allocation{Runs: m.Allocator.Runs(), Filters: m.Allocator.Filters(), Suppressed: map[string][]string{}}
	for id, f := range m.Frameworks {
		if len(f.Suppressed) > 0 {
			out.Suppressed[id] = slices.Clone(f.Suppressed)
		}
	}
	return out
}

// AllocationRuns returns how often the allocator has run.
func (m *Master) AllocationRuns() uint64 { return m.Allocator.Runs() }
