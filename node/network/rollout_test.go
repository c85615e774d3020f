package network

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/mapdelay"
	"muster/node/network/backends"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/view"
)

func (c *testCluster) killTask(agent, label string) {
	c.view.Apply(view.TaskEvent(&mesos.Task{
		TaskId: &mesos.TaskID{Value: new(agent + label)}, FrameworkId: &mesos.FrameworkID{Value: new("f")},
		AgentId: agentInfo(agent).Id, State: mesos.TaskState_TASK_KILLED.Enum(), Discovery: &mesos.DiscoveryInfo{},
	}, nil, false))
}

func TestDelayedFollowerIsWokenOnlyByUrgentChangesAndItsOwnTasks(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		for i := range wholeMapNodes + 1 {
			c.joinPartial(fmt.Sprint(i))
		}
		c.launch("1", "/web:80")
		f := &follower{id: "0", delayed: true, wake: make(chan struct{}, 1)}
		c.leader.mu.Lock()
		c.leader.subscribers.set(f, nil)
		c.leader.mu.Unlock()
		for _, step := range []struct {
			change func(agent, label string)
			agent  string
			wakes  int
		}{{c.addTask, "2", 0}, {c.addTask, "0", 1}, {c.killTask, "2", 1}} {
			step.change(step.agent, "/web:80")
			if c.settle(); len(f.wake) != step.wakes {
				c.Fatalf("a change on node %s woke the follower %d times, want %d", step.agent, len(f.wake), step.wakes)
			}
			for range step.wakes {
				<-f.wake
			}
		}
	})
}

func TestPartialMapsCatchUpWithARollout(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const nodes, tasks = wholeMapNodes + 1, 30
		var followers []*Follower
		for i := range nodes {
			f, _ := c.joinPartial(fmt.Sprint(i))
			followers = append(followers, f)
		}
		for i := range tasks {
			c.addTask(fmt.Sprint(i), "/web:80")
			time.Sleep(50 * time.Millisecond)
		}
		delays := mapdelay.For(nodes)
		time.Sleep(delays.DeferrableInterval + delays.UpdateInterval)
		for _, f := range followers[:tasks] {
			c.wantBackends(f, tasks)
		}
		c.settle()
		c.addTask(fmt.Sprint(tasks), "/web:80")
		time.Sleep(delays.UpdateInterval)
		c.wantBackends(followers[0], tasks+1)
	})
}

func TestDelayedFollowerSeesTheRemovalOfABackendThatHasChangedItsCell(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const beforeSplit = 2 * netmap.CellSize
		for i := range beforeSplit + 2 {
			c.admit(fmt.Sprint(i))
			c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(PartialExtent))
		}
		for i := range beforeSplit {
			c.addTask(fmt.Sprint(i), "/web:80")
		}
		client, _ := c.joinPartial("client")
		client.Request(netmap.NameKey(vipName))
		c.settle()
		c.leader.mu.Lock()
		c.leader.followers["client"].delayed = true
		c.leader.mu.Unlock()
		held := mapOf(client).Services[vipName].Backends
		c.launch(fmt.Sprint(beforeSplit), "/web:80")
		c.launch(fmt.Sprint(beforeSplit+1), "/web:80") // so that the removal does not undo the split
		moved := held[slices.IndexFunc(held, func(b netmap.Backend) bool { return b.Node.Cell(4) != mapOf(client).Self.Cell(2) })]
		c.killTask(string(moved.Node), "/web:80")
		c.settle()
		if slices.ContainsFunc(mapOf(client).Services[vipName].Backends, func(b netmap.Backend) bool { return b.Task == moved.Task }) {
			c.Errorf("the client still uses the killed task %s", moved.Task)
		}
	})
}

// joinLargeCluster adds enough nodes for partial maps and pacing, and returns the first.
func (c *testCluster) joinLargeCluster() *Follower {
	var followers []*Follower
	for i := range wholeMapNodes + 1 {
		c.admit(fmt.Sprint(i))
		f, _ := c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(PartialExtent))
		followers = append(followers, f)
	}
	c.settle()
	return followers[0]
}

func TestChangesThatCanWaitCauseNoSelectionBeforeTheirUpdateIsDue(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		client := c.joinLargeCluster()
		c.launch("1", "/web:80")
		client.Request(netmap.NameKey(vipName))
		c.settle()
		for i := range deferrableBurst + 1 {
			c.addTask(fmt.Sprint(2+i), "/web:80")
			synctest.Sleep(100 * time.Millisecond)
		}
		c.wantBackends(client, 1+deferrableBurst)
		c.leader.mu.Lock()
		changes := c.leader.followers["0"].changes
		c.leader.mu.Unlock()
		if changes != deferrable {
			c.Error("the last change has caused a selection")
		}

		synctest.Sleep(mapdelay.For(wholeMapNodes + 1).DeferrableInterval)
		c.wantBackends(client, 2+deferrableBurst)
		c.killTask("1", "/web:80")
		synctest.Sleep(100 * time.Millisecond)
		c.wantBackends(client, 1+deferrableBurst)
	})
}

func TestServiceThatEveryNodeNeedsDoesNotWait(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		client := c.joinLargeCluster()
		c.launch("1", "/web:80")
		client.Request(netmap.NameKey(vipName))
		c.settle()
		for i := range deferrableBurst {
			c.addTask(fmt.Sprint(2+i), "/web:80")
			synctest.Sleep(100 * time.Millisecond)
		}

		c.addTask("9", "11.0.0.1:80") // a packet to this address would cause no request
		synctest.Sleep(100 * time.Millisecond)
		if mapOf(client).Services["11.0.0.1"] == nil {
			c.Error("the client lacks the literal virtual IP")
		}
	})
}

func TestDelayedFollowerSeesTheRemovalOfANodeWhoseTaskHasStopped(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		client := c.joinLargeCluster()
		c.joinPartial("extra") // so that the cluster stays large
		for i := range wholeMapNodes - 1 {
			c.addTask(fmt.Sprint(i), "/web:80")
		}
		c.settle()
		unused := maps.Clone(mapOf(client).Nodes)
		for _, b := range mapOf(client).Services[vipName].Backends {
			delete(unused, b.Node)
		}
		removed := slices.Min(slices.Collect(maps.Keys(unused)))
		c.leader.startDeferring(c.leader.followers["0"])

		c.killTask(string(removed), "/web:80")
		synctest.Sleep(100 * time.Millisecond)
		c.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{
			PeerId: new(string(removed)),
		}}})
		synctest.Sleep(100 * time.Millisecond)
		if mapOf(client).Nodes[removed] != nil {
			c.Errorf("the client still admits the removed node %s", removed)
		}
	})
}

func TestServicesThatComeToTheSiteAreBatchedButCanBeFetched(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const services = 8
		c.joinLargeCluster()
		atSite := func(cfg *FollowerConfig) {
			key := sha256.Sum256([]byte(cfg.Local.FromLeader().Self))
			machine := netip.AddrFrom4([4]byte{192, 168, 2, key[0]})
			cfg.Report = func(context.Context) (*ipam.Report, <-chan struct{}, error) {
				return &ipam.Report{Key: key[:], Machine: machine, Site: "shop", Needs: 1}, nil, nil
			}
		}
		c.joinPartial("server", atSite)
		client, _ := c.joinPartial("client", atSite)

		for i := range services {
			c.addTask("server", fmt.Sprintf("/s%d:80", i))
			synctest.Sleep(100 * time.Millisecond)
		}
		if got := len(mapOf(client).Services); got != deferrableBurst {
			c.Errorf("the client has %d services right after they started, want %d", got, deferrableBurst)
		}
		if err := c.fetch(client, netmap.NameKey("s7.kafka."+netmap.VIPDomain)); err != nil {
			c.Fatal(err)
		}
		if got := len(mapOf(client).Services); got != services {
			c.Errorf("the client has %d services after a fetch, want %d", got, services)
		}
	})
}

func TestBackendsOfAllowedClientsAndOfFailOpenServicesAreUrgent(t *testing.T) {
	tracker := backends.NewTracker()
	tracker.SetCatalog(backends.Catalog{Definitions: []services.NetworkDefinition{
		{ID: "/db", AllowFrom: []string{"/shop/", "/web"}}, {ID: "/shop/cart"}, {ID: "/web"}, {ID: "/webmail"},
		{ID: "/cache", FailOpen: true},
	}})
	m := &netmap.Map{Services: tracker.Services()}
	entries, err := replica.Diff(&netmap.Map{}, m)
	if err != nil {
		t.Fatal(err)
	}
	table := new(replica.Table).WithChanges(entries)
	for name, s := range m.Services {
		u := replica.Update{Entries: replica.Entries{replica.BackendKey(name, "task"): []byte("{}")}}
		if got, want := table.CanWait(u, "self"), s.ID == "/webmail"; got != want {
			t.Errorf("a new backend of %s can wait: %v, want %v", s.ID, got, want)
		}
	}
}
