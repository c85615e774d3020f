package nodetest

import (
	"testing"
	"time"
)

// TestOffersResumeQuicklyAfterDistantLeaderFails kills a leader at another site. The framework must receive offers
// again within a time limit that depends on the network latency.
func TestOffersResumeQuicklyAfterDistantLeaderFails(t *testing.T) {
	for name, sites := range map[string]struct {
		trips [3]time.Duration // round-trip times n1-n2, n1-n3 and n2-n3
		most  time.Duration
	}{
		"one site":             {most: 200 * time.Millisecond},
		"all 200 ms apart":     {[3]time.Duration{200 * time.Millisecond, 200 * time.Millisecond, 200 * time.Millisecond}, 2500 * time.Millisecond},
		"50, 200 and 400 ms":   {[3]time.Duration{50 * time.Millisecond, 200 * time.Millisecond, 400 * time.Millisecond}, 4 * time.Second},
		"one far from the two": {[3]time.Duration{0, 300 * time.Millisecond, 300 * time.Millisecond}, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := play(t, 0, func(h *history) {
				h.net.setRoundTrip("n1", "n2", sites.trips[0])
				h.net.setRoundTrip("n1", "n3", sites.trips[1])
				h.net.setRoundTrip("n2", "n3", sites.trips[2])
				time.Sleep(time.Minute)
				h.framework.stopLaunching()
				best := time.Hour // best of three, because a lost packet can delay a run
				for range 3 {
					h.until(30*time.Second, "a quorum with all nodes", h.hasFullQuorum)
					h.framework.revive()
					h.until(30*time.Second, "offers", func() bool { return h.framework.held() > 0 })
					time.Sleep(20 * time.Second)
					dead := h.leader()
					for h.framework.node() == dead {
						h.framework.move()
						time.Sleep(time.Second)
					}
					killed := time.Now()
					dead.node.die(false)
					h.until(30*time.Second, "another leader", func() bool { l := h.leader(); return l != nil && l != dead })
					led := time.Since(killed)
					h.until(30*time.Second, "offers from the new leader",
						func() bool { return h.framework.heldOf(h.leader()) })
					took := time.Since(killed)
					t.Logf("%s died: new leader after %v, offers after %v", dead.id, led, took)
					best = min(best, took)
					dead.node.end()
					h.start(t, dead.node)
				}
				if best > sites.most {
					t.Errorf("offers resumed %v after the leader failed, want at most %v", best, sites.most)
				}
			})
			if wrongs := c.truth.all(); len(wrongs) > 0 {
				t.Error(wrongs)
			}
		})
	}
}
