package consensus

import (
	"testing"
	"time"
)

// A follower's death implies nothing about the leader, so the other followers must keep their normal timeout.
func TestFollowerDeathDoesNotShortenTimeouts(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		time.Sleep(time.Minute) // let the voters open streams to measure their latency
		var followers []*node
		for _, n := range c.all() {
			if n.Status().Role == Voter {
				followers = append(followers, n)
			}
		}
		left := followers[1]
		patience := func() time.Duration { return left.running.Load().raft.ReloadableConfig().HeartbeatTimeout }
		c.net.kill(followers[0].cfg.Node)
		time.Sleep(100 * time.Millisecond)
		if now := patience(); now != left.cfg.Heartbeat {
			t.Errorf("heartbeat timeout = %v, want the default of %v", now, left.cfg.Heartbeat)
		}
		c.net.kill(c.leader(time.Second).cfg.Node)
		time.Sleep(20 * time.Millisecond)
		if now := patience(); now >= left.cfg.Heartbeat {
			t.Error("the heartbeat timeout was not shortened when the leader's streams broke")
		}
	})
}
