package network

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
)

func TestVoterWithoutTasksBatchesTheBackendsOfLargeServices(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const nodes = wholeMapNodes + 1
		for i := range nodes {
			_, stop := c.joinPartial(fmt.Sprint(i))
			stop() // the node stays in the map
		}
		for i := range nodes {
			c.addTask(fmt.Sprint(i), "/web:80")
		}
		c.addTask("0", "/db:80")
		c.addGroups(20000) // so that a batch lasts four seconds
		c.admit("voter")
		runsNoTasks := func(cfg *FollowerConfig) { cfg.RunsNoTasks = true }
		voter, disconnect := c.follow(&netmap.Map{Self: "voter"}, true, runsNoTasks)
		c.settle()
		kill := func(node int, label string) {
			c.killTask(fmt.Sprint(node), label)
			synctest.Sleep(time.Second)
		}

		kill(0, "/web:80")
		kill(1, "/web:80")
		c.wantBackends(voter, nodes)
		if got := len(voter.newestMap().Services[vipName].Backends); got != nodes-2 {
			c.Errorf("a new leader would start with %d backends, want %d", got, nodes-2)
		}
		synctest.Sleep(3 * time.Second)
		c.wantBackends(voter, nodes-2)

		kill(2, "/web:80")
		kill(0, "/db:80") // a small service is not batched, and takes the batch along
		c.wantBackends(voter, nodes-3)

		kill(3, "/web:80")
		disconnect()
		synctest.Wait()
		c.wantBackends(voter, nodes-4)
	})
}
