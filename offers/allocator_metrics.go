package offers

import "slices"

// AllocatorStats is a snapshot of allocator state for metrics.
type AllocatorStats struct {
	Runs       uint64
	Filters    map[string]int      // number of active offer filters, by role
	Suppressed map[string][]string // suppressed roles, by framework ID
}

// AllocatorStats returns the current allocator metrics.
func (m *Master) AllocatorStats() AllocatorStats {
	out := AllocatorStats{Runs: m.Allocator.Runs(), Filters: m.Allocator.FilterCounts(), Suppressed: map[string][]string{}}
	for id, f := range m.Frameworks {
		if len(f.Suppressed) > 0 {
			out.Suppressed[id] = slices.Clone(f.Suppressed)
		}
	}
	return out
}

// AllocationRuns returns the number of allocation runs so far.
func (m *Master) AllocationRuns() uint64 { return m.Allocator.Runs() }
