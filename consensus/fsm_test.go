package consensus

import (
	"testing"
	"time"
)

// Raft is restarted after a storage error, and replays its log only after it has learned the commit index. The previous
// state must remain readable in the meantime.
func TestStateStaysReadableWhileRaftRestarts(t *testing.T) {
	virtualCluster(t, 3, func(t *testing.T, c *cluster) {
		leader := c.leader(time.Second)
		if err := propose(leader, memberOp("x")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		follower := c.nodes[c.others(leader)[0]]
		c.net.isolate(follower.cfg.Node, true)
		before := follower.running.Load()
		before.store.log.broken <- ErrStorage
		c.until(5*time.Second, "a new Raft instance", func() bool {
			run := follower.running.Load()
			return run != nil && run != before
		})
		if follower.State().Member("x") == nil {
			t.Error("the follower's state lacks member x while Raft restarts")
		}
	})
}
