package offers

import "slices"

// Allocation is a snapshot of allocator state for metrics.
type Allocation struct {
	Runs       uint64
	Filters    map[string]int      // number of active offer filters, by role
	Suppressed map[string][]string // suppressed roles, by framework ID
}

// Allocation returns the current allocator metrics.
func (m *Master) Allocation() Allocation {
	out := Allocation{Runs: m.Allocator.Runs(), Filters: m.Allocator.Filters(), Suppressed: map[string][]string{}}
	for id, f := range m.Frameworks {
		if len(f.Suppressed) > 0 {
			out.Suppressed[id] = slices.Clone(f.Suppressed)
		}
	}
	return out
}

// AllocationRuns returns the number of allocation runs so far.
func (m *Master) AllocationRuns() uint64 { return m.Allocator.Runs() }
