package oversubscribe

import (
	"math"
	"time"
)

// offer computes the total amount of revocable resources, and passes it to the agent if it has changed.
func (o *Oversubscriber) offer(m *Sample) {
	free := m.free(o.cfg)
	if o.protect.withhold {
		free.CPUs, free.Mem = min(free.CPUs, m.RevocableAllocated.CPUs), min(free.Mem, m.RevocableAllocated.Mem)
	}
	announced, changed := o.pool.next(time.Since(o.began), o.cfg.Grow, free)
	if changed {
		o.agent.SetRevocable(announced.revocable())
	}
	limit, changed := o.unallocated.next(time.Since(o.began), o.cfg.Grow, m.unallocatedLimit(o.cfg, announced))
	if changed {
		o.agent.SetUnallocatedLimit(limit.revocable())
	}
	if m.Revocable = announced; !o.protect.withhold && limit.CPUs+announced.CPUs > 0 {
		m.Revocable.add(min(limit.CPUs, max(0, m.Total.CPUs-m.Allocated.CPUs)),
			min(limit.Mem, max(0, m.Total.Mem-m.Allocated.Mem)))
	}
}

// unallocatedLimit returns how much of the node's unallocated resources may be offered in addition to lent. The leader
// knows what is unallocated, so starting or stopping a task changes nothing here.
func (m *Sample) unallocatedLimit(c Config, lent Amounts) Amounts {
	limit := Amounts{CPUs: m.Total.CPUs, Mem: min(m.Total.Mem, max(0, m.memoryHeadroom(c)-lent.Mem))}
	if m.recentCPUs > m.Allocated.CPUs && m.Machine.CPUs > 0 { // tasks also use CPUs that they have not requested
		const steps = 4 // few, so that changes in usage cause few messages
		limit.CPUs *= math.Round(steps*max(0, 1-m.recentCPUs/m.Machine.CPUs)) / steps
	}
	if c.Estimator == "fixed" || c.Estimator == "noop" { // as in Mesos, these define the revocable CPUs exactly
		limit.CPUs = 0
	}
	return limit
}

// memoryHeadroom returns how much memory revocable tasks can use before the node evicts them.
func (m *Sample) memoryHeadroom(c Config) float64 {
	return c.memoryHigh()*m.Machine.Mem - (m.MachineMemUsed - m.RevocableUsed.Mem)
}

// free returns the resources that could be oversubscribed: the part of the non-revocable tasks' allocation that they
// are predicted not to use, minus a margin.
//
// CPUs are capped at the machine's CPUs minus the predicted peak, the unallocated CPUs and the usage outside tasks.
// Only a fraction of the predicted unused memory is offered. It is also capped so that the node stays below the
// eviction threshold even if revocable tasks use all of it.
func (m *Sample) free(c Config) Amounts {
	if m.Machine.CPUs == 0 {
		return Amounts{} // the machine has not been measured yet
	}
	margin := Amounts{*c.Margin * m.Total.CPUs, *c.Margin * m.Total.Mem}
	f := Amounts{CPUs: m.Allocated.CPUs - m.Predicted.CPUs, Mem: *c.MemShare * (m.Allocated.Mem - m.Predicted.Mem)}
	// Unallocated CPUs are offered separately, and processes outside tasks also need CPU time.
	unallocated := max(0, m.Total.CPUs-m.Allocated.CPUs)
	// Cap the result at the node's total. A node whose role does not run tasks has a total of zero, and must offer no
	// revocable resources either.
	f.CPUs = min(f.CPUs, m.Total.CPUs, m.Machine.CPUs-m.System-m.Predicted.CPUs-unallocated)
	f.Mem = min(f.Mem, m.Total.Mem, m.memoryHeadroom(c))
	return Amounts{CPUs: max(0, f.CPUs-margin.CPUs), Mem: max(0, f.Mem-margin.Mem)}
}

// pool holds the amount of revocable resources that was last announced to the leader. The amount shrinks immediately
// when less is free. It grows at most once per Config.Grow, and only to the smallest amount that was free during that
// period.
type pool struct {
	announced Amounts
	leastFree Amounts // minimum free amounts in the current period
	since     time.Duration
	begun     bool
	eager     bool // the first amount is announced immediately
}

// minChange is the smallest relative change in the amount of revocable resources that is announced to the leader.
const minChange = .05

func (p *pool) next(now, grow time.Duration, free Amounts) (Amounts, bool) {
	free = Amounts{CPUs: math.Floor(free.CPUs*100) / 100, Mem: math.Floor(free.Mem/(1<<20)) * (1 << 20)}
	if free.CPUs < .1 {
		free.CPUs = 0 // the amount is too small to offer
	}
	if free.Mem < 32<<20 {
		free.Mem = 0
	}
	if !p.begun {
		p.begun, p.leastFree, p.since = true, free, now
		if p.eager {
			p.since -= grow
		}
	}
	p.leastFree = Amounts{CPUs: min(p.leastFree.CPUs, free.CPUs), Mem: min(p.leastFree.Mem, free.Mem)}
	next := p.announced
	if free.CPUs < (1-minChange)*p.announced.CPUs {
		next.CPUs = free.CPUs
	}
	if free.Mem < (1-minChange)*p.announced.Mem {
		next.Mem = free.Mem
	}
	if now-p.since >= grow {
		if p.leastFree.CPUs > (1+minChange)*p.announced.CPUs {
			next.CPUs = p.leastFree.CPUs
		}
		if p.leastFree.Mem > (1+minChange)*p.announced.Mem {
			next.Mem = p.leastFree.Mem
		}
		p.leastFree, p.since = free, now
	}
	if next == p.announced {
		return next, false
	}
	p.announced = next
	return next, true
}
