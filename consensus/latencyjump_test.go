//go:build release

package consensus

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// slowLinks returns a table of round-trip times in which every link to one of the given nodes has the time trip.
func (c *cluster) slowLinks(trip time.Duration, nodes ...string) map[string]time.Duration {
	trips := map[string]time.Duration{}
	for _, a := range nodes {
		for b := range c.nodes {
			if a != b {
				trips[min(a, b)+max(a, b)] = trip
			}
		}
	}
	return trips
}

// A site fails over from a LAN to a mobile link with jitter and 1% packet loss, and later back.
func TestLatencyJumpCausesAtMostOneElection_Long(t *testing.T) {
	for _, voters := range []int{3, 5} {
		for _, slow := range []string{"all", "leader", "follower"} {
			for _, ms := range []time.Duration{200, 400, 800, 1500} {
				trip := ms * time.Millisecond
				t.Run(fmt.Sprintf("%d voters/%s/%v", voters, slow, trip), func(t *testing.T) {
					t.Parallel()
					virtual(t, func(t *testing.T) {
						c := newCluster(t, func(cfg *Config) { cfg.Voters = voters })
						c.grow(voters, voters, 0)
						checkLatencyJump(c, slow, trip)
					})
				})
			}
		}
	}
}

func checkLatencyJump(c *cluster, slow string, trip time.Duration) {
	time.Sleep(5*time.Second + trip/7) // vary the timing relative to the heartbeats
	leader := c.leader(time.Second)
	nodes := map[string][]string{
		"all": c.others(nil), "leader": {leader.cfg.Node}, "follower": c.others(leader)[:1],
	}[slow]
	before := c.term()
	c.net.apart(c.slowLinks(trip, nodes...))
	c.net.mu.Lock()
	c.net.jitter, c.net.loss = 0.25, rand.New(rand.NewPCG(uint64(trip), uint64(len(nodes))))
	c.net.mu.Unlock()
	time.Sleep(90 * time.Second)
	allowed := uint64(1)
	if slow == "follower" {
		allowed = 0
	}
	const termsPerElection = 3 // a split vote uses up a term, and about one in fifty is split among four voters
	if won, terms := c.electionsWonAfter(before), c.term()-before; won > allowed || terms > allowed*termsPerElection {
		c.t.Errorf("got %d new leaders in %d terms after the latency increased, want at most %d in %d",
			won, terms, allowed, allowed*termsPerElection)
	}
	if err := propose(c.leader(time.Second), memberOp("x")); err != nil {
		c.t.Errorf("proposal after the latency increased failed: %v", err)
	}

	before = c.term()
	c.net.apart(nil)
	time.Sleep(45 * time.Second)
	if elections := c.term() - before; elections > 0 {
		c.t.Errorf("got %d elections after the latency returned to LAN level, want none", elections)
	}
	id := c.leader(time.Second).cfg.Node
	c.net.isolate(id, true)
	c.leader(2*time.Second, id) // expect a fast failover, because the timeouts have shrunk again
}

func (c *cluster) electionsWonAfter(term uint64) (won uint64) {
	for _, q := range c.nodes {
		for _, e := range q.Status().Events {
			if e.Term > term && e.What == "leads" {
				won++
			}
		}
	}
	return won
}
