package oversubscribe

import (
	"math"
	"time"
)

// offer tells the agent how much to lend.
func (o *Oversubscriber) offer(m *Sample) {
	free := m.free(o.cfg)
	if o.protect.withhold {
		free.CPUs, free.Mem = min(free.CPUs, m.RevocableAllocated.CPUs), min(free.Mem, m.RevocableAllocated.Mem)
	}
	told, changed := o.pool.next(time.Since(o.began), o.cfg.Grow, free)
	m.Revocable = told
	if changed {
		o.agent.SetRevocable(told.revocable())
	}
}

// free is what could be lent: of what is allocated to firm tasks, what they are predicted not to use, less a margin, and never
// more CPUs than the machine has beside that peak, what is not allocated yet and what is no task. Memory is lent with caution: of what is predicted
// to stay free only a share, and never so much that all that revocable tasks may
// take would bring the machine to where they are evicted.
func (m *Sample) free(c Config) Amounts {
	if m.Machine.CPUs == 0 {
		return Amounts{} // nothing is known of it yet
	}
	margin := Amounts{*c.Margin * m.Total.CPUs, *c.Margin * m.Total.Mem}
	f := Amounts{CPUs: m.Allocated.CPUs - m.Predicted.CPUs, Mem: *c.MemShare * (m.Allocated.Mem - m.Predicted.Mem)}
	// What is not allocated yet is offered for good, and what is no task needs its part.
	unallocated := max(0, m.Total.CPUs-m.Allocated.CPUs)
	// Who offers nothing, as its role lets it run no tasks any more, has nothing to lend.
	f.CPUs = min(f.CPUs, m.Total.CPUs, m.Machine.CPUs-m.System-m.Predicted.CPUs-unallocated)
	f.Mem = min(f.Mem, m.Total.Mem, c.memoryHigh()*m.Machine.Mem-(m.MachineMemUsed-m.RevocableUsed.Mem))
	return Amounts{CPUs: max(0, f.CPUs-margin.CPUs), Mem: max(0, f.Mem-margin.Mem)}
}

// pool is the pool as it was told. It shrinks at once and grows slowly: by what
// was free at all times since it was told last.
type pool struct {
	announced Amounts
	leastFree Amounts // the least that was free since
	since     time.Duration
	begun     bool
}

// minChange is the share by which a pool must change to be told again.
const minChange = .05

func (p *pool) next(now, grow time.Duration, free Amounts) (Amounts, bool) {
	free = Amounts{CPUs: math.Floor(free.CPUs*100) / 100, Mem: math.Floor(free.Mem/(1<<20)) * (1 << 20)}
	if free.CPUs < .1 {
		free.CPUs = 0 // crumbs
	}
	if free.Mem < 32<<20 {
		free.Mem = 0
	}
	if !p.begun {
		p.begun, p.leastFree, p.since = true, free, now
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
