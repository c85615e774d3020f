package consensus

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

const maxNodes = 1 << 14 // the largest supported cluster

// largeCluster is like virtualCluster, but the nodes for which scales returns true use the longest timeouts.
func largeCluster(t *testing.T, n int, scales func(node string) bool, test func(*testing.T, *cluster)) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) {
			if scales(cfg.Node) {
				cfg.ClusterSize = func() int { return maxNodes }
			}
		})
		c.grow(n, 3, n-3)
		test(t, c)
	})
}

func TestLargeClusterWaitsAsLongForAVoterAsForTheLeader(t *testing.T) {
	largeCluster(t, 4, func(string) bool { return true }, func(t *testing.T, c *cluster) {
		leader := c.leader(time.Second)
		voter := other(leader.Status().Voters, leader.cfg.Node)
		c.net.isolate(voter, true)
		replaced := func() bool { return !isMember(leader.Status().Voters, voter) }
		if took := c.until(10*time.Second, "the voter's replacement", replaced); took < 5*time.Second {
			t.Errorf("the voter was replaced after %v, want about 6s", took)
		}
	})
}

// Voters of an earlier release elect a new leader before the old leader's lease has expired.
func TestLeaderWithLongerLeaseCommitsNothingAfterItsReplacement(t *testing.T) {
	largeCluster(t, 3, func(node string) bool { return node == "n1" }, func(t *testing.T, c *cluster) {
		old := c.leader(time.Second)
		c.net.isolate("n1", true)
		next := c.leader(4*time.Second, "n1")
		if err := propose(old, memberOp("stale")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("proposal to the old leader: got %v, want %v", err, ErrOutcomeUnknown)
		}
		if err := propose(next, memberOp("fresh")); err != nil {
			t.Fatal(err)
		}
		c.net.isolate("n1", false)
		c.until(time.Minute, "the old leader to catch up", func() bool { return old.State().Member("fresh") != nil })
		if old.State().Member("stale") != nil {
			t.Error("the old leader's proposal was applied")
		}
	})
}

func TestQueueHoldsAProposalFromEveryNodeDuringAStall(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		leader, results := c.leader(time.Second), make(chan error, maxNodes)
		c.net.stall(100 * time.Millisecond)
		for i := range cap(results) {
			leader.Propose(memberOp(fmt.Sprintf("m%05d", i)), func(err error) { results <- err })
		}
		for range cap(results) {
			if err := <-results; err != nil {
				t.Fatal(err)
			}
		}
	})
}
