package qos

import (
	"fmt"
	"slices"
	"time"
)

// memoryDetector detects sustained high memory usage on the machine.
type memoryDetector struct {
	cfg     Config
	count   int // consecutive windows above the MemoryHigh threshold
	evicted time.Duration
	acted   bool
}

// observe returns the number of bytes by which memory usage exceeds the threshold. It reports an excess only after the
// threshold has been exceeded for Config.Bad consecutive windows. The result critical is that of Config.MemoryCritical.
func (m *memoryDetector) observe(l *Sample) (excess uint64, critical bool) {
	if l.MemTotal == 0 {
		return 0, false
	}
	used := float64(l.MemUsed) / float64(l.MemTotal)
	if used <= m.cfg.MemoryHigh {
		m.count = 0
		return 0, false
	}
	if m.count++; m.count < m.cfg.Bad {
		return 0, false
	}
	return l.MemUsed - uint64(m.cfg.MemoryHigh*float64(l.MemTotal)), m.cfg.MemoryCritical(l.MemUsed, l.MemTotal)
}

// MemoryCritical reports whether memory usage is more than halfway from MemoryHigh to the total. Evicted tasks must
// then free their memory immediately.
func (c Config) MemoryCritical(used, total uint64) bool {
	return float64(used) > float64(total)*(1+c.withDefaults().MemoryHigh)/2
}

// memoryPressure evicts the youngest revocable tasks if memory usage is too high. It does not try freezing first,
// because freezing frees no memory.
func (c *Controller) memoryPressure(l *Sample, d *Decision) {
	excess, critical := c.memory.observe(l)
	cooldown := c.cfg.Cooldown
	if critical {
		cooldown = 2 * time.Second // long enough for the kernel to reclaim the memory
	}
	if excess == 0 || l.At-c.memory.evicted < cooldown && c.memory.acted {
		return
	}
	reason := fmt.Sprintf("%d of the machine's %d MB are in use, more than %.0f %%", l.MemUsed>>20, l.MemTotal>>20, 100*c.cfg.MemoryHigh)
	freed := uint64(0)
	for _, r := range l.Revocable {
		if c.isEvicted(r) {
			freed += r.Mem // by the end of its grace period
		}
	}
	for _, r := range slices.Backward(c.notEvicted(l)) {
		if freed >= excess {
			break
		}
		if r.Mem < 1<<20 {
			continue // evicting this task would free almost nothing
		}
		freed += r.Mem
		c.memory.evicted, c.memory.acted = l.At, true
		c.evict(r, l, d, Action{Reason: fmt.Sprintf("%s; evicting it frees %d MB", reason, r.Mem>>20)})
	}
}
