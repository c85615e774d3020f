package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// historyCount is the default number of random simulations. Set HISTORIES=N to override it, or HISTORY=SEED to replay a
// single simulation.
const historyCount = 60

// TestSimulatedHistories_Long injects random faults into a three-node quorum, using real Raft and real logs in virtual
// time. After each simulation it checks that no acknowledged operation was lost (invariant I4), that no term had two
// leaders (invariant I1), and that all nodes converge to the same state within a time limit. A seed determines the
// faults and their timing, but goroutines still race within one instant.
func TestSimulatedHistories_Long(t *testing.T) {
	seeds := uint64(historyCount)
	if n, err := strconv.ParseUint(os.Getenv("HISTORIES"), 10, 64); err == nil {
		seeds = n
	}
	begin := time.Now()
	t.Run("of", func(t *testing.T) {
		if seed, err := strconv.ParseUint(os.Getenv("HISTORY"), 10, 64); err == nil {
			playHistory(t, seed)
			return
		}
		for seed := range seeds {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				playHistory(t, seed)
			})
		}
	})
	t.Logf("ran %d simulations (%.0f per minute)", seeds, float64(seeds)/time.Since(begin).Minutes())
}

func playHistory(t *testing.T, seed uint64) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		h := &faultRun{cluster: c, random: rand.New(rand.NewPCG(seed, 7)), stop: make(chan struct{}), terms: map[uint64]string{}}
		c.grow(3, 3, 0)
		var writing sync.WaitGroup
		writing.Go(h.write)
		for range 4 + h.random.IntN(4) {
			h.injectFault(fmt.Sprintf("n%d", 1+h.random.IntN(3)))
			time.Sleep(time.Duration(h.random.Int64N(int64(1500 * time.Millisecond))))
		}
		h.heal()
		c.until(30*time.Second, "all lost logs to recover", func() bool { return !h.anyLost() })
		c.settled(30*time.Second, 3, 0)
		close(h.stop)
		writing.Wait()
		h.check()
	})
}

// faultRun injects random faults into a cluster and records the results.
type faultRun struct {
	*cluster
	random *rand.Rand
	stop   chan struct{}
	did    []string
	acked  []string          // acknowledged operations; only the write method may access them while it runs
	terms  map[uint64]string // leader of each term
}

var allNodes = []string{"n1", "n2", "n3"}

// injectFault applies a random fault to a node, or undoes the node's current fault.
func (h *faultRun) injectFault(id string) {
	h.mu.Lock()
	runs := h.nodes[id] != nil
	h.mu.Unlock()
	h.net.mu.Lock()
	off := h.net.off[id]
	h.net.mu.Unlock()
	what := h.random.IntN(4)
	switch {
	case !runs && what == 0 && !h.anyLost():
		h.note(id, "comes back without its log")
		if _, err := MoveLogAside(h.dir(id)); err != nil {
			h.t.Fatal(err)
		}
		h.run(id)
	case !runs:
		h.note(id, "comes back")
		h.run(id)
	case off:
		h.note(id, "is reached again")
		h.net.isolate(id, false)
	case what == 0:
		h.note(id, "stops")
		h.recordTerms(id)
		h.cluster.stop(id)
	case what == 1:
		h.note(id, "is cut off")
		h.net.isolate(id, true)
	default:
		h.note(id, "is killed")
		h.recordTerms(id)
		h.kill(id)
	}
}

func (h *faultRun) note(id, what string) {
	h.did = append(h.did, fmt.Sprintf("%v %s %s", time.Since(h.start).Round(time.Millisecond), id, what))
}

// recordTerms records the terms in which a node was the leader. Call it before the node is stopped.
func (h *faultRun) recordTerms(id string) {
	h.mu.Lock()
	n := h.nodes[id]
	h.mu.Unlock()
	for n != nil {
		select {
		case l := <-n.leads:
			if who := h.terms[l.term]; who != "" && who != id {
				h.t.Errorf("%s and %s were both leader in term %d, want at most one leader per term", who, id, l.term)
			}
			h.terms[l.term] = id
		default:
			return
		}
	}
}

// anyLost reports whether any node has lost its log. If a second node lost its log at the same time, a majority of the
// logs could be gone.
func (h *faultRun) anyLost() bool {
	for _, id := range allNodes {
		if _, err := os.Stat(h.dir(id) + "/" + lostFile); err == nil {
			return true
		}
	}
	return false
}

func (h *faultRun) heal() {
	for _, id := range allNodes {
		h.net.isolate(id, false)
		h.mu.Lock()
		runs := h.nodes[id] != nil
		h.mu.Unlock()
		if !runs {
			h.run(id)
		}
	}
}

// write continuously proposes operations to every node that considers itself the leader.
func (h *faultRun) write() {
	for i := 0; ; i++ {
		select {
		case <-h.stop:
			return
		case <-time.After(60 * time.Millisecond):
		}
		for _, n := range h.all() {
			id := fmt.Sprint("w", i, "-", n.Status().Node)
			if n.Status().Role == Leader && propose(n, memberOp(id)) == nil {
				h.acked = append(h.acked, id)
			}
		}
	}
}

// check verifies that every node has all acknowledged operations and that all states are equal.
func (h *faultRun) check() {
	h.t.Helper()
	synctest.Sleep(2 * time.Second)
	var first []byte
	for _, id := range allNodes {
		h.recordTerms(id)
		n := h.nodes[id]
		state, err := n.State().Encode()
		if err != nil {
			h.t.Fatal(err)
		}
		for _, op := range h.acked {
			if n.State().Member(op) == nil {
				h.t.Errorf("node %s has lost the acknowledged operation %s", id, op)
				break
			}
		}
		if first == nil {
			first = state
		} else if !bytes.Equal(first, state) {
			h.t.Errorf("the state of %s differs from that of n1", id)
		}
		if err := errors.Join(n.Status().Fault); err != nil || n.Status().LogLost {
			h.t.Errorf("%s: %v, lost: %t", id, err, n.Status().LogLost)
		}
	}
	if h.t.Failed() {
		for _, did := range h.did {
			h.t.Log(did)
		}
	}
}
