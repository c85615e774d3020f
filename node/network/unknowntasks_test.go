package network

import (
	"context"
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/offers/view"
)

func atShop(host byte) func(*FollowerConfig) {
	return func(cfg *FollowerConfig) {
		report := cfg.Report
		cfg.Report = func(ctx context.Context) (*ipam.Report, <-chan struct{}, error) {
			r, changed, err := report(ctx)
			r.Site, r.Machine = "shop", netip.AddrFrom4([4]byte{192, 168, 1, host})
			return r, changed, err
		}
	}
}

func TestWorkersKeepTheirServicesUnderALeaderWithoutTheWholeMap(t *testing.T) {
	for _, previous := range []*netmap.Map{{}, {Scope: &netmap.Scope{}, Nodes: map[netmap.NodeID]*netmap.Node{"late": {}}}} {
		runCluster(t, func(c *testCluster) {
			client, _ := c.joinPartial("client", atShop(1))
			c.joinPartial("late", atShop(2))
			c.launch("late", "/web:80")
			c.launch("late", "192.0.2.99:80")
			c.launch("client", "/web:80") // has stopped by the next term
			remote, _ := c.joinPartial("remote")
			remote.Request(netmap.NameKey(vipName))
			c.settle()
			c.elect(previous, view.RecoveredAgentEvent(agentInfo("late")))
			c.settle()
			c.wantBackends(remote, 1)
			if c.wantBackends(client, 1); mapOf(client).Coverage("192.0.2.99") != netmap.AllBackends {
				c.Error("the virtual IP from a label is lost")
			}
			c.view.Apply(view.AgentRemovedEvent("late", nil))
			c.settle()
			if c.wantBackends(remote, 0); mapOf(remote).Scope.TasksUnknown {
				c.Error("the scope still reports unknown tasks")
			}
			if c.wantBackends(client, 0); mapOf(client).Services["192.0.2.99"] != nil {
				c.Error("the virtual IP has outlived its agent")
			}
		})
	}
}

func TestOnlyTasksThatTheLeaderCannotKnowAreKept(t *testing.T) {
	block := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}
	old := &netmap.Map{
		Nodes:    map[netmap.NodeID]*netmap.Node{"late": {}, "returned": {}, "renumbered": {Blocks: block}},
		Services: map[string]*netmap.Service{"pods": {Kubernetes: true, Backends: []netmap.Backend{{Node: "late"}}}},
		JobTasks: map[string]*netmap.JobTask{},
	}
	for id := range old.Nodes {
		old.JobTasks[string(id)] = &netmap.JobTask{Backend: netmap.Backend{Node: id}}
	}
	got := keepUnknownTasks(old, &netmap.Map{
		Nodes:    map[netmap.NodeID]*netmap.Node{"late": {TasksUnknown: true}, "returned": {}, "renumbered": {TasksUnknown: true}},
		Services: map[string]*netmap.Service{"pods": {Kubernetes: true}},
	})
	if len(got.JobTasks) != 1 || got.JobTasks["late"] == nil || len(got.Services["pods"].Backends) != 0 {
		t.Errorf("kept the job tasks %v and the pods %v", got.JobTasks, got.Services["pods"].Backends)
	}
}

func TestKeptServicesExcludeDeletedOnesAndAddressesOfNodes(t *testing.T) {
	old := &netmap.Map{Nodes: map[netmap.NodeID]*netmap.Node{"late": {}}, Services: map[string]*netmap.Service{}}
	for name, vip := range map[string]string{"deleted.muster": "10.200.0.1", "192.0.2.1": "192.0.2.1", "192.0.2.2": "192.0.2.2"} {
		old.Services[name] = &netmap.Service{VIP: netip.MustParseAddr(vip), Backends: []netmap.Backend{{Node: "late"}}}
	}
	next := &netmap.Map{Scope: &netmap.Scope{}, Nodes: map[netmap.NodeID]*netmap.Node{
		"late": {TasksUnknown: true}, "new": {Machine: netip.MustParseAddr("192.0.2.1")},
	}}
	if got := keepUnknownTasks(old, next).Services; len(got) != 1 || got["192.0.2.2"] == nil || len(next.Scope.Services) > 0 {
		t.Errorf("kept %v; the leader's scope is now %v", got, next.Scope.Services)
	}
}
