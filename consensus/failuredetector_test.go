package consensus

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/consensus/elect"
)

// virtualCluster runs a test in virtual time on a cluster of n nodes, as soon as the cluster has three voters.
func virtualCluster(t *testing.T, n int, test func(*testing.T, *cluster)) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(n, 3, min(n-3, 2))
		test(t, c)
	})
}

// starve simulates CPU starvation: it repeatedly suspends each of the nodes for up to the duration longest, and lets it
// run only briefly in between.
func (c *cluster) starve(total, longest time.Duration, nodes ...string) {
	var all sync.WaitGroup
	end := time.Now().Add(total)
	for _, id := range nodes {
		random := rand.New(rand.NewPCG(uint64(longest), uint64(id[1])))
		all.Go(func() {
			for time.Now().Before(end) {
				d := time.Duration(random.Int64N(int64(longest)))
				c.net.freeze(id, d)
				time.Sleep(d + 3*time.Millisecond)
			}
		})
	}
	all.Wait()
}

// membershipChanges returns the membership changes that any node has made since the given time.
func (c *cluster) membershipChanges(since time.Time) (changes []Event) {
	for _, n := range c.all() {
		for _, e := range n.Status().Events {
			if e.Time.After(since) && e.Node != "" && e.Err == "" {
				changes = append(changes, e)
			}
		}
	}
	return changes
}

func TestStarvationCausesNoElectionStorm(t *testing.T) {
	for _, longest := range []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second, 10 * time.Second} {
		t.Run(longest.String(), func(t *testing.T) {
			virtualCluster(t, 6, func(t *testing.T, c *cluster) {
				began, before := time.Now(), c.term()
				c.starve(time.Minute, longest, c.others(nil)...)
				if err := propose(c.leader(15*time.Second), memberOp("x")); err != nil {
					t.Errorf("proposal after the CPU starvation failed: %v", err)
				}
				time.Sleep(30 * time.Second)
				if elections := c.term() - before; elections > 1 {
					t.Errorf("the cluster held %d elections, want at most 1", elections)
				}
				if changes := c.membershipChanges(began); len(changes) > 0 {
					t.Errorf("got membership changes %+v, want none", changes)
				}
				time.Sleep(time.Minute)
				id := c.leader(time.Second).cfg.Node
				c.net.isolate(id, true)
				c.leader(time.Second, id) // expect a fast failover, because the timeouts have shrunk again
			})
		})
	}
}

// All nodes are suspended, as when their hypervisor stalls, and resume one after another.
func TestSuspendedTimeDoesNotCount(t *testing.T) {
	virtualCluster(t, 5, func(t *testing.T, c *cluster) {
		for round := range 5 {
			began, before := time.Now(), c.term()
			for i, id := range slices.Sorted(slices.Values(c.others(nil))) {
				c.net.freeze(id, time.Minute+time.Duration((i+round)%5)*300*time.Millisecond)
			}
			time.Sleep(2 * time.Minute)
			if changes := c.membershipChanges(began); c.term() != before || len(changes) > 0 {
				t.Fatalf("round %d: got %d elections and membership changes %+v, want none of either",
					round, c.term()-before, changes)
			}
		}
	})
}

func TestSuspendedLeaderIsReplacedAndStepsDownWhenItResumes(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		old := c.leader(time.Second)
		c.net.freeze(old.cfg.Node, 5*time.Second)
		c.leader(time.Second, old.cfg.Node)
		term := c.term()
		c.until(5*time.Second, "the old leader to step down", func() bool { return old.Status().Role != Leader })
		time.Sleep(10 * time.Second)
		if c.term() != term {
			t.Errorf("the old leader caused %d elections when it resumed, want 0", c.term()-term)
		}
	})
}

func TestLargeClusterToleratesAStalledLeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { cfg.ClusterSize = func() int { return 2000 } })
		c.grow(3, 3, 0)
		id, term := c.leader(time.Second).cfg.Node, c.term()
		c.net.freeze(id, 3*time.Second)
		if time.Sleep(time.Minute); c.term() != term {
			t.Fatal("a stall of 3 s caused an election")
		}
		c.net.isolate(id, true)
		c.leader(5*time.Second, id)
	})
}

func TestSlowVoterIsNotReplaced(t *testing.T) {
	virtualCluster(t, 5, func(t *testing.T, c *cluster) {
		st, began := c.leader(time.Second).Status(), time.Now()
		slow := other(st.Voters, st.Node)
		c.starve(time.Minute, 8*time.Second, slow)
		if changes := c.membershipChanges(began); c.term() != st.Term || len(changes) > 0 {
			t.Errorf("a slow voter caused %d elections and membership changes %+v, want none of either",
				c.term()-st.Term, changes)
		}

		time.Sleep(time.Minute)
		c.net.freeze(slow, 30*time.Second) // the directory keeps reporting the frozen node as alive
		c.until(15*time.Second, "the replacement of a voter that hangs", func() bool {
			return !isMember(c.leader(time.Second).Status().Voters, slow)
		})
		time.Sleep(30 * time.Second)
	})
}

func TestNewStandbyGetsTimeToRespond(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		time.Sleep(time.Minute)
		began := time.Now()
		for _, id := range []string{"n4", "n5", "n6"} {
			c.net.freeze(id, 5*time.Second)
			c.run(id)
		}
		time.Sleep(30 * time.Second)
		changes := c.membershipChanges(began)
		unexpected := func(e Event) bool { return e.What != string(elect.AddStandby) }
		if len(changes) != 2 || slices.ContainsFunc(changes, unexpected) {
			t.Errorf("got membership changes %+v, want only the addition of two non-voters", changes)
		}
	})
}

// The current leader repeatedly loses its link until it has been replaced. A node may also measure an outage as a delay,
// so the test compares each timeout with the one that the measured delays alone would give.
func TestRepeatedElectionsLengthenTimeouts(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		for range 5 {
			id := c.leader(time.Second).cfg.Node
			c.net.isolate(id, true)
			time.Sleep(1500 * time.Millisecond)
			c.leader(10*time.Second, id) // a split vote delays the election
			c.net.isolate(id, false)
			time.Sleep(5 * time.Second)
		}
		for _, wantScale := range []float64{2, 1} {
			for id, n := range c.nodes {
				measured := n.cfg.delayFactor(n.delays.longest(votersOf(n.running.Load().raft)...))
				if got, want := n.timing().Heartbeat, n.cfg.scaled(wantScale*measured).Heartbeat; got != want {
					t.Errorf("%s has a heartbeat timeout of %v, want %v", id, got, want)
				}
			}
			time.Sleep(2 * time.Minute)
		}
	})
}

// A leader without a majority must stop contacting standbys (non-voters). A standby that has lost its log takes
// prolonged contact as proof that the leader has not been deposed.
func TestLeaderWithoutMajorityStopsContactingStandbys(t *testing.T) {
	virtualCluster(t, 4, func(t *testing.T, c *cluster) {
		leader := c.leader(time.Second)
		st := leader.Status()
		leader.delays.setDoubled(4) // scale the lease to its maximum
		for _, v := range st.Voters {
			c.net.isolate(v.ID, v.ID != st.Node)
		}
		began := time.Now()
		time.Sleep(10 * time.Second)
		if role := leader.Status().Role; role != Leader {
			t.Fatalf("the leader's role changed to %s before its lease expired", role)
		}
		last := c.nodes[st.Standbys[0].ID].Status().LastContact.Sub(began)
		if limit := leader.cfg.standbyLease() * 5 / 4; last >= limit {
			t.Errorf("the leader last contacted the non-voter after %v, want less than %v", last, limit)
		}
	})
}

func TestSingleOutageBarelyLengthensTimeouts(t *testing.T) {
	const limit = 500 * time.Millisecond
	var p peakDelay
	now := time.Now()
	for range 3 { // simulate three requests that were delayed by the same outage
		if got := p.observe(now.Add(-time.Minute), now, limit); got != limit {
			t.Errorf("observe() = %v after a single long outage, want the limit %v", got, limit)
		}
	}
	var got time.Duration
	for range 5 {
		got = p.observe(now, now.Add(3*time.Second), limit)
		now = now.Add(3 * time.Second)
	}
	if got != 3*time.Second {
		t.Errorf("observe() = %v for a sustained delay of 3s, want 3s", got)
	}
}

func TestDetectorSleepsOnNonMember(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		q, err := New(c.config("n1"), c.net.transport("n1"))
		if err != nil {
			t.Fatal(err)
		}
		var wakeups atomic.Int32
		q.wakeTime = func() time.Time {
			wakeups.Add(1)
			return time.Now()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := q.Run(ctx); err != nil || wakeups.Load() > 0 {
			t.Errorf("Run returned %v and woke up %d times, want no error and no wakeups", err, wakeups.Load())
		}
	})
}

// After the leader exits, the voter that is scheduled to campaign first is delayed by 200 ms, as on a busy machine. The
// delay must not cause a second election.
func TestSlowFirstCandidateCausesNoSecondElection(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		leader, before := c.leader(time.Second), c.term()
		first := slices.Min(c.others(leader))
		c.net.freeze(first, 200*time.Millisecond)
		c.kill(leader.cfg.Node)
		c.leader(300 * time.Millisecond)
		time.Sleep(5 * time.Second)
		if elections := c.term() - before; elections != 1 {
			t.Errorf("%d elections, want 1", elections)
		}
	})
}

// The first voter to campaign has an outdated log. The other voter must start its own election immediately, although it
// cannot confirm that the leader has exited.
func TestVoterWithNewerLogFollowsRejectedCandidateImmediately(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		leader := c.leader(time.Second)
		behind, ahead := slices.Min(c.others(leader)), slices.Max(c.others(leader))
		c.net.isolate(behind, true)
		if err := propose(leader, memberOp("x")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
		c.net.isolate(behind, false)
		c.net.mu.Lock()
		c.net.endedDelay = map[string]time.Duration{ahead: time.Second}
		c.net.mu.Unlock()
		c.net.kill(leader.cfg.Node)
		c.leader(100*time.Millisecond, leader.cfg.Node)
	})
}
