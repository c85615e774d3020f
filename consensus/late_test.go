package consensus

import (
	"testing"
	"time"
)

// CPU-starved machines respond slowly. In this test, responses take longer than the leader's lease.
func TestTimeoutBackoffStabilizesSlowCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		first := c.term()
		c.net.delay(240 * time.Millisecond)
		time.Sleep(2 * time.Minute)
		restless := c.term()
		if restless < first+4 {
			t.Errorf("the term went only from %d to %d; want repeated leader changes", first, restless)
		}
		time.Sleep(2 * time.Minute)
		if now := c.term(); now > restless+1 {
			t.Errorf("the term kept rising, from %d to %d", restless, now)
		}
		if err := propose(c.leader(time.Second), memberOp("x")); err != nil {
			t.Error(err)
		}

		c.net.delay(0)
		lasts := c.term()
		c.until(30*time.Minute, "all followers to return to the default timeouts", func() bool {
			time.Sleep(10 * time.Second)
			for _, n := range c.all() {
				if n.Status().Role != Leader && n.timing().Heartbeat != n.cfg.Heartbeat {
					return false
				}
			}
			return true
		})
		if now := c.term(); now > lasts+1 { // one leadership transfer is allowed, to shorten the leader's timeouts
			t.Errorf("the term rose from %d to %d after the delays ended", lasts, now)
		}
		id := c.leader(time.Second).Status().Node
		c.kill(id)
		t.Log("time until the leader was replaced:", c.until(time.Second, "another leader", func() bool {
			for _, n := range c.all() {
				if n.Status().Role == Leader {
					return true
				}
			}
			return false
		}))
	})
}
