package network

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/offers/view"
)

func TestLeaderWithoutTheWholeMapWaitsForReturningAgents(t *testing.T) {
	for _, previous := range []*netmap.Map{{}, {Scope: &netmap.Scope{}, Nodes: map[netmap.NodeID]*netmap.Node{"a": {}}}} {
		runCluster(t, func(c *testCluster) {
			a := c.join("a")
			c.join("b")
			c.launch("b", "/web:80")
			c.elect(previous, view.RecoveredAgentEvent(agentInfo("b")))
			time.Sleep(maxFailoverWait / 2)
			if c.wantBackends(a, 1); !c.leader.paused.Load() || len(c.leader.Problems()) == 0 {
				c.Error("the leader does not report its wait")
			}
			time.Sleep(maxFailoverWait)
			c.join("c")
			if c.wantBackends(a, 1); mapOf(a).Nodes["c"] == nil {
				c.Error("the map is still paused")
			}
			c.view.Apply(view.AgentRemovedEvent("b", nil))
			c.settle()
			c.wantBackends(a, 0)
		})
	}
}

func TestIngressAndPromotedNodesFollowANewLeaderImmediately(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.size = 5000
		var inQuorum atomic.Bool
		roleChanged := make(chan struct{})
		worker := c.join("worker")
		ingress, _ := c.joinPartial("ingress", func(cfg *FollowerConfig) { cfg.Ingress = true })
		promoted, _ := c.joinPartial("promoted", func(cfg *FollowerConfig) {
			cfg.InQuorum = func() (bool, <-chan struct{}) {
				if inQuorum.Load() {
					return true, nil
				}
				return false, roleChanged
			}
		})
		notify(worker.needed) // this task is in the map before the failover
		c.launch("worker", "/web:80")
		c.elect(mapOf(worker))
		time.Sleep(time.Second)
		inQuorum.Store(true)
		close(roleChanged)
		time.Sleep(time.Second)
		if synctest.Wait(); worker.Status().Current || !ingress.Status().Current || mapOf(promoted).Scope != nil {
			c.Errorf("worker %+v, ingress %+v, promoted %+v: want only the worker to wait",
				worker.Status(), ingress.Status(), promoted.Status())
		}
		notify(worker.needed)
		if time.Sleep(time.Second); !worker.Status().Current {
			c.Error("the worker still waits although a task needs the map")
		}
	})
}

func TestNodesFollowANewLeaderBeforeTheSchedulerStopsInstances(t *testing.T) {
	for size := range 10000 {
		if delay, lag := connectDelay(size, true), services.FailoverMapLag(size); delay > lag {
			t.Fatalf("one of %d nodes waits for %v, but the scheduler only for %v", size, delay, lag)
		}
	}
}
