//go:build release

package consensus

import (
	"testing"
	"time"
)

// These tests simulate hours of heartbeats, which takes minutes under the race detector.

// With distant sites and 1% packet loss, the leader must be stable, and a killed leader must be replaced quickly. Once
// the nodes are close again, failover must return to its normal speed.
func TestLeaderIsStableAcrossDistantSites_Long(t *testing.T) {
	for name, trips := range map[string]map[string]time.Duration{
		"all 200 ms apart":     {"n1n2": 200 * time.Millisecond, "n1n3": 200 * time.Millisecond, "n2n3": 200 * time.Millisecond},
		"50, 200 and 400 ms":   {"n1n2": 50 * time.Millisecond, "n1n3": 200 * time.Millisecond, "n2n3": 400 * time.Millisecond},
		"one far from the two": {"n1n3": 300 * time.Millisecond, "n2n3": 300 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				cl := newCluster(t, nil)
				cl.net.apart(trips)
				cl.grow(3, 3, 0)
				time.Sleep(time.Minute)
				first := cl.term()
				time.Sleep(20 * time.Minute)
				if last := cl.term(); last > first {
					t.Errorf("the Raft term rose from %d to %d in 20 minutes without faults, want no elections",
						first, last)
				}
				t.Log("time until the leader was replaced:", cl.measureFailover(8*time.Second))
				cl.net.apart(nil)
				time.Sleep(time.Minute)
				cl.settled(time.Minute, 3, 0)
				t.Log("time until all voters were on one site:", cl.measureFailover(time.Second))
			})
		})
	}
}

// measureFailover kills the leader and returns how long it takes to elect another. It then restarts the killed node.
func (c *cluster) measureFailover(limit time.Duration) time.Duration {
	c.t.Helper()
	id, killed := c.leader(time.Second).Status().Node, time.Now()
	c.net.kill(id)
	c.leader(limit, id)
	took := time.Since(killed)
	c.stop(id)
	c.run(id)
	return took
}

// With one of three voters dead, the leader depends on a single link. It must survive packet loss and bursts of
// traffic.
func TestLeaderIsStableOnSingleHighLatencyLink_Long(t *testing.T) {
	for name, burst := range map[string]time.Duration{"lost packets": 0, "bursts": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				cl := farVoters(t)
				dead := cl.leader(time.Second).Status().Node
				cl.kill(dead)
				cl.leader(8*time.Second, dead)
				first := cl.term()
				if burst > 0 {
					cl.net.apart(nil)
					cl.net.delay(farTrip / 2) // same latency, but no packet loss
				}
				for i := 0; i < 60 && cl.term() == first; i++ {
					cl.net.stall(burst)
					time.Sleep(time.Minute)
				}
				if last := cl.term(); last > first {
					t.Errorf("the Raft term rose from %d to %d within an hour, want no elections", first, last)
				}
				cl.net.apart(nil) // drain in-flight data before shutdown
				cl.net.delay(0)
				time.Sleep(time.Second)
			})
		})
	}
}

// After a period of high latency, the leader's timeouts return to normal.
func TestLeaderShortensTimeoutsAfterLatencyDrops_Long(t *testing.T) {
	for _, trip := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, 700 * time.Millisecond} {
		virtual(t, func(t *testing.T) {
			cl := newCluster(t, nil)
			cl.grow(3, 3, 0)
			cl.net.delay(trip / 2)
			time.Sleep(4 * time.Minute)
			cl.net.delay(0)
			time.Sleep(20 * time.Minute)
			if l := cl.leader(time.Second); l.timing().Heartbeat > l.cfg.Heartbeat {
				t.Errorf("heartbeat timeout is still %v long after the latency of %v ended, want at most %v",
					l.timing().Heartbeat, trip, l.cfg.Heartbeat)
			}
			calm := cl.term()
			time.Sleep(5 * time.Minute)
			if now := cl.term(); now > calm {
				t.Errorf("long after the latency of %v ended, the Raft term rose from %d to %d, want no elections",
					trip, calm, now)
			}
		})
	}
}

// A large transfer fills the buffers of slow links for two minutes.
func TestLeaderToleratesCongestedLinks_Long(t *testing.T) {
	virtual(t, func(t *testing.T) {
		cl := newCluster(t, nil)
		cl.grow(3, 3, 0)
		for _, delay := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
			cl.net.delay(delay)
			time.Sleep(10 * time.Minute)
		}
		before := cl.term()
		cl.net.delay(190 * time.Millisecond)
		time.Sleep(2 * time.Minute)
		cl.net.delay(100 * time.Millisecond)
		time.Sleep(10 * time.Minute)
		if now := cl.term(); now != before {
			t.Errorf("the Raft term changed from %d to %d on congested links, want no elections", before, now)
		}
		cl.net.delay(0)
		time.Sleep(time.Second)
	})
}
