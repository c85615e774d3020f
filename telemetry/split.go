package telemetry

import "time"

// split tracks the containers that are split from one container. See Container.SplitFrom. Monitor.mu guards it.
type split struct {
	parts   map[string]*window
	removed Sample // sum of the final counters of the parts that have been removed
	total   Sample // latest sample of the whole cgroup
}

// addPart excludes a container from the future samples of w.
func (w *window) addPart(id string, part *window) {
	if w.split == nil {
		w.split = &split{parts: map[string]*window{}, total: w.latest()}
	}
	// If the part has used more than w, its cgroup was measured before and its past usage is already excluded.
	if first := part.latest(); first.CPU > w.latest().CPU {
		w.split.removed.combineCounters(&first, subtract)
	}
	w.split.parts[id], part.partOf = part, w.split
}

// removePart retains the final counters of a part, because the counters of the enclosing cgroup still include them.
func (s *split) removePart(id string) {
	last := s.parts[id].latest()
	s.removed.combineCounters(&last, add)
	delete(s.parts, id)
}

// remainder returns the usage in a sample of the whole cgroup that does not belong to any part.
func (s *split) remainder(total Sample) Sample {
	total.combineCounters(&s.removed, subtract)
	for _, part := range s.parts {
		last := part.latest()
		total.combineCounters(&last, subtract)
		combine(total.gauges(), last.gauges(), subtract)
	}
	return total
}

// remainingCounters is like remainder for the result of ReadCounters. current holds the counters that were read along
// with total.
func (s *split) remainingCounters(total Counters, current map[string]Counters) Counters {
	total = total.minus(s.removed.counters())
	for id, part := range s.parts {
		c, ok := current[id]
		if !ok {
			last := part.latest()
			c = last.counters()
		}
		total = total.minus(c)
	}
	return total
}

func add(a, b uint64) uint64 { return a + b }

// subtract stops at zero, because a cgroup and its children are not read at the same instant.
func subtract(a, b uint64) uint64 { return a - min(a, b) }

func combine[T uint64 | time.Duration](into, from []*T, op func(a, b uint64) uint64) {
	for i, field := range into {
		*field = T(op(uint64(*field), uint64(*from[i])))
	}
}

// combineCounters applies op to the counters in which a cgroup includes its children. Throttling is not among them.
func (s *Sample) combineCounters(o *Sample, op func(a, b uint64) uint64) {
	combine(s.times(), o.times(), op)
	combine(s.counts(), o.counts(), op)
	for i, n := range o.Delays {
		s.Delays[i] = op(s.Delays[i], n)
	}
}

func (s *Sample) times() []*time.Duration {
	return []*time.Duration{&s.CPU, &s.CPUUser, &s.CPUSys, &s.RunQueue, &s.Preempted, &s.Unrelated}
}

func (s *Sample) counts() []*uint64 {
	return []*uint64{&s.Switches, &s.MinorFlt, &s.MajorFlt, &s.ReadBytes, &s.WriteBytes,
		&s.RxBytes, &s.TxBytes, &s.RxPackets, &s.TxPackets, &s.OOMKills, &s.MemRefaulted}
}

func (s *Sample) gauges() []*uint64 {
	return []*uint64{&s.MemTotal, &s.MemRSS, &s.MemCache, &s.MemWorkingSet, &s.MemSwap, &s.MemMapped,
		&s.MemUnevictable, &s.Processes}
}
