package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/bubble"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// historyCount is the default number of randomized cluster runs ("histories"). HISTORIES=N overrides it, and
// HISTORY=SEED runs a single one.
const historyCount = 12

// TestSimulatedHistories_Long simulates three-node clusters with random faults. After each run, it checks that no
// invariant was violated and that the cluster converged in time. A seed reproduces the faults and their timing, but not
// the scheduling of goroutines.
func TestSimulatedHistories_Long(t *testing.T) {
	first, seeds := uint64(0), uint64(historyCount)
	if n, err := strconv.ParseUint(os.Getenv("HISTORIES"), 10, 64); err == nil {
		seeds = n
	}
	if seed, err := strconv.ParseUint(os.Getenv("HISTORY"), 10, 64); err == nil {
		first, seeds = seed, 1
	}
	begin, used := time.Now(), processorTime(t)
	var tasks, leaders atomic.Int64
	t.Run("of", func(t *testing.T) {
		for seed := first; seed < first+seeds; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				c := play(t, seed, func(h *history) { h.injectFaults() })
				tasks.Add(int64(len(c.truth.ran)))
				leaders.Add(int64(c.truth.leaders()))
				if wrongs := c.truth.all(); len(wrongs) > 0 {
					t.Errorf("%s\n%s", strings.Join(wrongs, "\n"), strings.Join(c.truth.did, "\n"))
				}
			})
		}
	})
	used = processorTime(t) - used
	t.Logf("ran %d histories with %d leaders and %d tasks; %.0f per minute, %v of CPU time each",
		seeds, leaders.Load(), tasks.Load(), float64(seeds)/time.Since(begin).Minutes(), (used / time.Duration(seeds)).Round(time.Millisecond))
}

func processorTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// TestInvariantViolationsAreDetected checks the test harness itself. Each case deliberately violates one invariant and
// expects the violation to be reported.
func TestInvariantViolationsAreDetected(t *testing.T) {
	for rule, breaks := range map[string]func(h *history){
		"I1": func(h *history) { // an agent ignores terms
			h.broken.Store(&rules{order: func(m *protocol.MasterToAgent, highest uint64) *protocol.MasterToAgent {
				m = proto.CloneOf(m)
				m.Term = &highest
				return m
			}})
			fence := h.nodes[0].running().fence
			late := &protocol.MasterToAgent{Term: new(fence.highest.Load() - 1), Message: &protocol.MasterToAgent_Heartbeat{}}
			if err := fence.Receive(late); err != nil {
				h.truth.violation("a late request was rejected: %v", err)
			}
		},
		"I2": func(h *history) { // an agent is offered twice its resources
			v := h.leader().view().Clone()
			for _, a := range v.Agents() {
				v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Offer{Offer: &mesos.Offer{
					Id: &mesos.OfferID{Value: new("second")}, AgentId: a.GetAgentInfo().GetId(), Resources: append(a.GetTotalResources(), a.GetTotalResources()...),
				}}})
			}
			h.checkBooks(v)
		},
		"I3": func(h *history) { // terminal statuses are dropped
			h.broken.Store(&rules{lost: func(m *protocol.AgentToMaster) bool {
				return m.GetUpdate() != nil && m.GetUpdate().GetStatus().GetState().Terminal()
			}})
		},
		"I5": func(h *history) { // a task is started twice
			d := h.nodes[0].running()
			for _, id := range []isolate.ID{"one", "two"} {
				if _, err := (faultyDriver{d.driver, d}).Start(d.ctx, isolate.Spec{ID: id, Command: &mesos.CommandInfo{Value: new("twice")}}); err != nil {
					h.truth.violation("start: %v", err)
				}
			}
		},
		"I8": func(h *history) { // RunTask messages are dropped
			h.broken.Store(&rules{order: func(m *protocol.MasterToAgent, _ uint64) *protocol.MasterToAgent {
				if m.GetRunTask() != nil {
					return nil
				}
				return m
			}})
		},
	} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			c := play(t, 1, func(h *history) {
				breaks(h)
				time.Sleep(3 * time.Second)
			})
			if wrongs := strings.Join(c.truth.all(), "\n"); !strings.Contains(wrongs, rule+":") {
				t.Errorf("the injected violation was not detected:\n%s", wrongs)
			}
		})
	}
}

// history is one simulated run of a cluster.
type history struct {
	*cluster
	random    *rand.Rand
	framework *framework
	operator  *operator
}

// play creates a cluster with a framework, runs the given scenario, and waits for the cluster to converge.
func play(t *testing.T, seed uint64, live func(*history)) (c *cluster) {
	dir := isolatetest.MemoryDir(t)
	bubble.Test(t, func(t *testing.T) {
		c = newCluster(dir, 3, seed)
		h := &history{cluster: c, random: rand.New(rand.NewPCG(seed, 1)), framework: &framework{
			c: c, random: rand.New(rand.NewPCG(seed, 2)), aware: seed%2 == 0, tasks: map[string]*launched{}, offers: map[string]*mesos.Offer{},
		}, operator: &operator{c: c, random: rand.New(rand.NewPCG(seed, 3)), answered: map[string]int{}}}
		h.start(t, c.nodes[0], &registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("test")}}})
		for _, n := range c.nodes[1:] {
			h.start(t, n)
		}
		ctx, stop := context.WithCancel(context.Background())
		var beside sync.WaitGroup
		if h.until(30*time.Second, "a quorum with all nodes", h.hasFullQuorum) {
			beside.Go(func() { h.framework.run(ctx) })
			writing, enough := context.WithCancel(ctx)
			beside.Go(func() { c.proposeLoop(writing) })
			beside.Go(func() { h.operator.run(writing) })
			time.Sleep(time.Second)
			live(h)
			h.heal(t)
			enough()
			h.settle()
		}
		stop()
		beside.Wait()
		for _, n := range c.nodes {
			n.end()
		}
	})
	return c
}

func (h *history) start(t *testing.T, n *node, found ...*registry.Op) {
	t.Helper()
	if err := n.start(found...); err != nil {
		t.Fatalf("%s: %v\n%s", n.id, err, strings.Join(h.truth.did, "\n"))
	}
}

// injectFaults injects a few random faults.
func (h *history) injectFaults() {
	for range 4 + h.random.IntN(5) {
		h.injectFault(h.nodes[h.random.IntN(len(h.nodes))])
		h.framework.killOrReconcile()
		time.Sleep(time.Duration(h.random.Int64N(int64(3 * time.Second))))
		h.checkOvercommit()
	}
}

// injectFault applies one random fault to a node, or repairs an earlier one.
func (h *history) injectFault(n *node) {
	other := h.nodes[h.random.IntN(len(h.nodes))]
	what, silently := h.random.IntN(11), h.random.IntN(2) == 0
	switch {
	case n.running() == nil:
		h.truth.note("%s comes back", n.id)
		if err := n.start(); err != nil {
			h.truth.violation("%s failed to restart: %v", n.id, err)
		}
	case what == 0:
		h.truth.note("%s stops", n.id)
		n.end()
	case what <= 2:
		effects := h.random.IntN(12)
		h.truth.note("%s is killed before effect %d, silently: %t", n.id, effects, silently)
		n.kill(effects, silently)
	case what == 3 && other != n:
		h.truth.note("messages from %s to %s are dropped", n.id, other.id)
		h.net.cut(direction{n.id, other.id})
	case what <= 5:
		h.truth.note("%s is cut off", n.id)
		h.eachDirection(n, h.net.cut)
	case what == 6:
		h.truth.note("%s is reachable again, and its disk has free space", n.id)
		h.eachDirection(n, h.net.heal)
		n.full.Store(false)
	case what == 7:
		jump := time.Duration(h.random.Int64N(int64(4*time.Hour))) - 2*time.Hour
		h.truth.note("the clock of %s jumps by %v", n.id, jump)
		n.skew.Add(int64(jump))
	case what == 8 && other != n:
		trip := time.Duration(h.random.Int64N(int64(400 * time.Millisecond)))
		h.truth.note("%s and %s are %v apart", n.id, other.id, trip)
		h.net.setRoundTrip(n.id, other.id, trip)
	case what == 9:
		h.truth.note("the disk of %s is full", n.id)
		n.full.Store(true)
	default:
		if d := h.leader(); d != nil {
			h.truth.note("%s transfers its leadership", d.id)
			d.stepDown()
		}
	}
	for _, id := range n.driver.Running() { // tasks exit on their own
		if h.random.IntN(4) == 0 {
			if err := n.driver.Exit(id, isolate.Exit{Code: h.random.IntN(2)}); err != nil {
				h.truth.violation("exit: %v", err)
			}
		}
	}
}

// eachDirection calls a function for both directions of every network link of a node.
func (h *history) eachDirection(n *node, do func(direction)) {
	for _, o := range h.nodes {
		if o != n {
			do(direction{n.id, o.id})
			do(direction{o.id, n.id})
		}
	}
}

// heal repairs all faults except clock jumps.
func (h *history) heal(t *testing.T) {
	h.truth.note("all faults are healed")
	for _, n := range h.nodes {
		h.eachDirection(n, h.net.heal)
		h.eachDirection(n, func(w direction) { h.net.setRoundTrip(w.from, w.to, 0) })
		n.full.Store(false)
		if n.running() == nil {
			h.start(t, n)
		}
	}
}

// settle waits for the cluster to converge, with a time limit for each stage.
func (h *history) settle() {
	h.until(30*time.Second, "a quorum with all nodes", h.hasFullQuorum)
	h.until(30*time.Second, "all agents registered", func() bool {
		d := h.leader()
		if d == nil {
			return false
		}
		v := d.view()
		return v != nil && len(v.Agents()) == len(h.nodes)
	})
	h.framework.stopLaunching()
	h.until(30*time.Second, "I8: a status for each accepted task", func() bool { return len(h.framework.withoutStatus()) == 0 })
	h.until(30*time.Second, "I8: a terminal state for each task whose KILL was accepted", func() bool { return len(h.framework.survivedKill()) == 0 })
	next := time.Now()
	h.until(time.Minute, "I3: a terminal state for each task", func() bool {
		if time.Now().Before(next) {
			return false
		}
		next = time.Now().Add(3 * time.Second)
		return len(h.framework.finish()) == 0
	})
	h.framework.revive()
	h.until(time.Minute, "I2: all resources offered again", func() bool { return h.framework.held() == int64(len(h.nodes))*4000 })
	h.until(30*time.Second, "I4: the same registry on all nodes", h.replicasEqual)
	h.checkRegistry(h.framework.name())
	if d := h.leader(); d != nil {
		h.operator.check(d)
	}
}

// until waits up to limit for ok to return true, and checks for overcommitment in the meantime.
func (h *history) until(limit time.Duration, what string, ok func() bool) bool {
	begin := time.Now()
	for !ok() {
		if time.Since(begin) > limit {
			h.truth.violation("%s: timed out after %v; non-terminal tasks: %v, tasks without updates: %v", what, limit, h.framework.unfinished(), h.framework.withoutStatus())
			return false
		}
		time.Sleep(50 * time.Millisecond)
		h.checkOvercommit()
	}
	return true
}

// hasFullQuorum reports whether there is a leader and all nodes are voters.
func (h *history) hasFullQuorum() bool {
	d := h.leader()
	return d != nil && len(d.quorum.Status().Voters) == len(h.nodes)
}
