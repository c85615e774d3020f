package network

import (
	"testing"

	"muster/node/netmap"
)

func TestRequestsAndVotersOvertakeQueuedUpdates(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		whole := c.join("voter")
		c.join("b")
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
		c.connectWithoutReading("stuck")
		c.settle()
		if s := c.leader.slots; len(s.priority)+len(s.critical)+len(s.ordinary) > 0 {
			c.Error("a blocked write holds a slot")
		}
	})
}
