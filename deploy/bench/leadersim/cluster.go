package leadersim

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"time"

	"golang.org/x/sys/unix"

	"muster/offers"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// epoch is when every simulation starts.
var epoch = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// cluster holds the clock, and everything that survives a leader.
type cluster struct {
	now    time.Time
	timers timers.Queue
	random *rand.Rand
	serial uint64
	err    error // the first failure, which stops the clock

	state      *registry.State
	frameworks map[string]*mesos.FrameworkID // by name
	leader     *leader
	agents     []*agent
	offline    map[string]bool // by agent ID
	hasMap     bool            // the leader builds the network map
	counts     agentCounts
	configure  func(*offers.Config) // adjusts the master's settings
	// outcome returns the state that a task reaches after it has run for a while. TASK_RUNNING means healthy.
	outcome func(*mesos.TaskInfo) mesos.TaskState

	// These are set only in an Overload, whose agents also send heartbeats and repeat unacknowledged updates.
	cores     float64
	lastHeard map[string]time.Time // of the sites that are cut off, by peer ID
	load      Load

	cost        Cost
	allocations []metrics.Sample
}

func newCluster(outcome func(*mesos.TaskInfo) mesos.TaskState) *cluster {
	return &cluster{
		now: epoch, random: rand.New(rand.NewPCG(1, 1)), state: registry.NewState(), offline: map[string]bool{},
		lastHeard: map[string]time.Time{}, outcome: outcome, allocations: []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}},
		frameworks: map[string]*mesos.FrameworkID{}, configure: func(*offers.Config) {},
	}
}

// check records an error, and reports whether it is nil.
func (c *cluster) check(err error) bool {
	c.err = cmp.Or(c.err, err)
	return err == nil
}

func (c *cluster) expect(what string, got, want int) {
	if got != want {
		c.check(fmt.Errorf("got %d %s, want %d", got, what, want))
	}
}

func (c *cluster) nextSerial() uint64 {
	c.serial++
	return c.serial
}

func (c *cluster) newUUID() []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 8, 16), c.nextSerial())
}

// between returns a random duration.
func (c *cluster) between(least, most time.Duration) time.Duration {
	return least + time.Duration(c.random.Int64N(int64(most-least)))
}

func (c *cluster) after(d time.Duration, f func()) *timers.Timer {
	return c.timers.Schedule(c.now.Add(d), f)
}

func (c *cluster) advance(d time.Duration) {
	end := c.now.Add(d)
	for next := c.timers.Next(); c.err == nil && !next.IsZero() && !next.After(end); next = c.timers.Next() {
		c.now = next
		c.timers.FireDue(next)
	}
	c.now = end
}

// await advances the clock until a condition holds. It fails if the leader stores nothing for a long time.
func (c *cluster) await(what string, done func() bool) {
	const stallTimeout, timeout = 5 * time.Minute, 12 * time.Hour
	began, progressed, stored := c.now, c.now, c.cost.StoredBytes
	for c.advance(time.Second); c.err == nil && !done(); c.advance(time.Second) {
		if c.cost.StoredBytes != stored {
			progressed, stored = c.now, c.cost.StoredBytes
		}
		if c.now.Sub(progressed) > stallTimeout || c.now.Sub(began) > timeout {
			c.check(fmt.Errorf("timed out waiting for %s; the agents have %+v", what, c.counts))
		}
	}
}

// measure runs a phase, which returns its number of units.
func (c *cluster) measure(p Phase, run func() int) (Cost, error) {
	runtime.LockOSThread() // CPU time is read per thread
	defer runtime.UnlockOSThread()
	began := c.now
	c.cost = Cost{Phase: p}
	thread, process := c.readClock(unix.CLOCK_THREAD_CPUTIME_ID), c.readClock(unix.CLOCK_PROCESS_CPUTIME_ID)
	c.cost.Units = run()
	thread = c.readClock(unix.CLOCK_THREAD_CPUTIME_ID) - thread
	c.cost.Collector = c.readClock(unix.CLOCK_PROCESS_CPUTIME_ID) - process - thread
	c.cost.Harness = thread - c.cost.Master.CPU - c.cost.Scheduler.CPU - c.cost.Map.CPU
	c.cost.Elapsed = c.now.Sub(began)
	if c.err != nil {
		return Cost{}, fmt.Errorf("%s on %d nodes: %w", p, len(c.agents), c.err)
	}
	return c.cost, nil
}

// pipe keeps messages in order although their delays vary.
type pipe struct{ last time.Time }

// delay returns d, or more if the message would otherwise arrive less than gap after the previous one.
func (p *pipe) delay(now time.Time, d, gap time.Duration) time.Duration {
	d = max(d, p.last.Add(gap).Sub(now))
	p.last = now.Add(d)
	return d
}
