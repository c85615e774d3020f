package network

import (
	"fmt"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/p2p/host"
)

func TestRequestsAndWholeMapsOvertakeQueuedUpdates(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		whole := c.join("b")
		c.join("c")
		a, _ := c.joinPartial("a")
		c.launch("a", "/web:80")
		for range cap(c.leader.slots.ordinary) {
			c.leader.slots.ordinary <- struct{}{}
		}
		c.launch("b", "/web:80")
		c.wantBackends(a, 1)
		c.wantBackends(whole, 2)
		if err := c.fetch(a, netmap.NodeKey("c")); err != nil {
			c.Fatal(err)
		}
		c.wantBackends(a, 2)
	})
}

func TestFollowerThatDoesNotReadHoldsNoSlot(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("a")
		c.admit("stuck")
		if err := host.WriteFrame(c.leader.Pipe(c.Context(), "stuck"), maxRequest, request{}); err != nil {
			c.Fatal(err)
		}
		c.settle()
		if s := c.leader.slots; len(s.priority)+len(s.whole)+len(s.ordinary) > 0 {
			c.Error("a blocked write holds a slot")
		}
	})
}

func TestPartialMapsCatchUpWithARollout(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const nodes, tasks = 40, 30
		var followers []*Follower
		for i := range nodes {
			f, _ := c.joinPartial(fmt.Sprint(i))
			followers = append(followers, f)
		}
		for i := range tasks {
			c.addTask(fmt.Sprint(i), "/web:80")
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep((maxDeferrableFactor + 1) * updateInterval(nodes))
		for _, f := range followers[:tasks] {
			c.wantBackends(f, tasks)
		}
	})
}
