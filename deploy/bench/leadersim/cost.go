package leadersim

import (
	"fmt"
	"runtime/metrics"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is the CPU time and the allocated bytes of one part of the leader. It excludes background garbage collection.
type Usage struct {
	CPU       time.Duration
	Allocated uint64
}

// Cost is the leader's work during one phase.
type Cost struct {
	Phase   Phase
	Units   int           // see the phases
	Elapsed time.Duration // simulated

	Master, Scheduler, Map Usage // Master includes the view and the replicated state

	// Collector is the CPU time of the background garbage collection, which also serves the simulated agents. Harness
	// is that of the agents and the measurements. CPU includes neither.
	Collector, Harness time.Duration

	StoredBytes int // of Raft operations
	SentBytes   int // to the agents, to one follower of the view, and to the followers of the map; uncompressed
	WorkerBytes int // the part of SentBytes that the first node after the voters has received
	Offers      int
}

func (c Cost) perUnit(total float64) float64 { return total / float64(c.Units) }

// CPU returns the CPU time per unit, in milliseconds.
func (c Cost) CPU() float64 {
	return c.perUnit((c.Master.CPU + c.Scheduler.CPU + c.Map.CPU).Seconds() * 1e3)
}

// Rate returns how many units a leader with one core completes in a second, including its garbage collection. It is
// at most the rate in simulated time.
func (c Cost) Rate() float64 {
	busy := c.Master.CPU + c.Scheduler.CPU + c.Map.CPU + c.Collector
	return float64(c.Units) / max(busy, c.Elapsed).Seconds()
}

// Allocated returns the allocated kB per unit.
func (c Cost) Allocated() float64 {
	return c.perUnit(float64(c.Master.Allocated+c.Scheduler.Allocated+c.Map.Allocated) / 1e3)
}

// Stored returns the stored kB per unit.
func (c Cost) Stored() float64 { return c.perUnit(float64(c.StoredBytes) / 1e3) }

// Sent returns the sent kB per unit.
func (c Cost) Sent() float64 { return c.perUnit(float64(c.SentBytes) / 1e3) }

// Offered returns the number of offers per unit.
func (c Cost) Offered() float64 { return c.perUnit(float64(c.Offers)) }

func (c Cost) String() string {
	part := func(u Usage) string {
		return fmt.Sprintf("%.2f ms %.0f kB", c.perUnit(u.CPU.Seconds()*1e3), c.perUnit(float64(u.Allocated)/1e3))
	}
	return fmt.Sprintf("%s, %d units in %.0f s, each: master %s, scheduler %s, map %s, stored %.2f kB, sent %.1f kB, %.1f offers",
		c.Phase, c.Units, c.Elapsed.Seconds(), part(c.Master), part(c.Scheduler), part(c.Map), c.Stored(), c.Sent(), c.Offered())
}

// charge adds the usage of f to u. Calls must not be nested.
func (c *cluster) charge(u *Usage, f func()) {
	before := c.readUsage()
	f()
	after := c.readUsage()
	u.CPU += after.CPU - before.CPU
	u.Allocated += after.Allocated - before.Allocated
}

func (c *cluster) readUsage() Usage {
	cpu := c.readClock(unix.CLOCK_THREAD_CPUTIME_ID)
	metrics.Read(c.allocations)
	return Usage{cpu, c.allocations[0].Value.Uint64()}
}

func (c *cluster) readClock(id int32) time.Duration {
	var t unix.Timespec
	c.check(unix.ClockGettime(id, &t))
	return time.Duration(t.Nano())
}
