package master

import (
	"time"

	"muster/node/master/tally"
	"muster/offers"
	"muster/offers/allocator"
)

// QueuedInputs returns the number of queued inputs from agents and from gateways.
func (m *Master) QueuedInputs() (agents, gateways int) {
	if r := m.current.Load(); r != nil {
		return r.inbox.length()
	}
	return 0, 0
}

// Counts returns the counters of the current leadership term. They are empty if this node is not the leader.
func (m *Master) Counts() tally.Counts {
	if r := m.current.Load(); r != nil {
		return r.tally.Read()
	}
	return tally.Counts{}
}

// queryTimeout is how long a metrics query waits for the core's goroutine.
const queryTimeout = time.Second

// AllocatorStats returns the allocator's internal metrics. They are computed on the master's goroutine, which is cheap
// because only frameworks and roles are visited. ok is false if this node is not the leader or the master is too busy
// to respond.
func (m *Master) AllocatorStats() (a offers.AllocatorStats, ok bool) {
	return query(m, (*offers.Master).AllocatorStats)
}

// Shares is like AllocatorStats for the fair shares of the groups.
func (m *Master) Shares() (allocator.Competitors, bool) { return query(m, (*offers.Master).Shares) }

// query calls read in the core's goroutine.
func query[T any](m *Master, read func(*offers.Master) T) (a T, ok bool) {
	r := m.current.Load()
	if r == nil {
		return a, false
	}
	core, _ := r.core.(*offers.Master)
	answer, late := make(chan T, 1), time.NewTimer(queryTimeout)
	defer late.Stop()
	select {
	case r.queries <- func() { answer <- read(core) }:
		return <-answer, core != nil
	case <-r.ctx.Done():
	case <-late.C:
	}
	return a, false
}

// watchAllocation starts timing one step of the master. The caller must call stop after the step. If the allocator ran
// during the step, stop reports its start delay and duration to Config.OnAllocation.
func (r *leaderTerm) watchAllocation(in offers.Input) (stop func()) {
	core, real := r.core.(*offers.Master)
	if _, tick := in.(offers.Tick); !tick || !real || r.m.cfg.OnAllocation == nil {
		return func() {}
	}
	runs, late, began := core.AllocationRuns(), max(0, -r.clock.until(core.Deadline())), time.Now()
	return func() {
		if core.AllocationRuns() > runs {
			r.m.cfg.OnAllocation(late, time.Since(began))
		}
	}
}
