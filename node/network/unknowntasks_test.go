package network

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/node/network/replica"
	"muster/node/network/subset"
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
		old.JobTasks[string(id)] = &netmap.JobTask{Node: id}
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

// restoreScenario is a cluster in which the local node runs /db. Eight other nodes, each at its own site, run /web and a
// job of the isolated group /batch.
type restoreScenario struct {
	allowFrom []string
	requested []netmap.Key
	remote    bool // /db runs on another node instead
	running   int  // nodes that have re-registered with their tasks
	empty     int  // nodes that have re-registered without them
}

const restoreNodes = 8

func (s restoreScenario) wholeMap() *netmap.Map {
	m := &netmap.Map{Nodes: map[netmap.NodeID]*netmap.Node{}, JobTasks: map[string]*netmap.JobTask{}}
	addNode := func(id netmap.NodeID, i int) netmap.Backend {
		block := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 213, byte(i), 0}), netmap.BlockBits)
		m.Nodes[id] = &netmap.Node{Name: string(id), Site: string(id), Blocks: []netip.Prefix{block}}
		return netmap.Backend{Task: string(id), Node: id, State: netmap.Ready, Own: true, Address: block.Addr().Next().Next()}
	}
	db := &netmap.Service{Name: "db.muster", ID: "/db", VIP: netip.MustParseAddr("10.214.0.1"), AllowFrom: s.allowFrom}
	web := &netmap.Service{Name: "web.muster", ID: "/web", VIP: netip.MustParseAddr("10.214.0.2")}
	db.Backends = append(db.Backends, addNode("self", restoreNodes))
	if s.remote {
		db.Backends[0] = addNode("other", restoreNodes+1)
	}
	for i := range restoreNodes {
		switch b := addNode(netmap.NodeID(fmt.Sprint("n", i)), i); {
		case i < s.running:
			web.Backends = append(web.Backends, b)
			m.JobTasks[b.Task] = &netmap.JobTask{Backend: b, Path: "/batch/report", Group: "/batch"}
		case i >= s.running+s.empty:
			m.Nodes[b.Node].TasksUnknown = true
		}
	}
	m.Services = map[string]*netmap.Service{db.Name: db, web.Name: web}
	return m
}

// sendPart selects the follower's part of the map until it requests nothing more, and then publishes it.
func (s restoreScenario) sendPart(t *testing.T, f *Follower) {
	whole := s.wholeMap()
	entries, err := replica.Diff(&netmap.Map{}, whole)
	if err != nil {
		t.Fatal(err)
	}
	index := subset.NewIndex(whole, new(replica.Table).WithChanges(entries), nil)
	for range restoreNodes {
		keys, _ := f.demand.current(time.Now())
		part, _ := index.Select("self", keys)
		next, err := replica.Apply(&netmap.Map{Self: "self"}, part.Entries())
		if err != nil {
			t.Fatal(err)
		}
		if f.requestUnknownTasks(next) == 0 {
			f.setReplica(next, nil)
			return
		}
	}
	t.Fatal("the follower keeps making requests")
}

func TestPartialMapKeepsEnoughTasksUnderARestoredLeader(t *testing.T) {
	web := []netmap.Key{netmap.NameKey("web.muster")}
	for name, test := range map[string]struct {
		restoreScenario
		backends, jobTasks int
	}{
		"all admitted instances":       {restoreScenario{allowFrom: []string{"/web"}}, restoreNodes, 0},
		"all admitted job tasks":       {restoreScenario{allowFrom: []string{"/batch"}}, 0, restoreNodes},
		"no admitted task that exited": {restoreScenario{allowFrom: []string{"/web"}, empty: 3}, restoreNodes - 3, 0},
		"no client of a remote server": {restoreScenario{requested: []netmap.Key{netmap.NameKey("db.muster"), web[0]}, allowFrom: []string{"/web"}, remote: true}, minKeptBackends, 0},
		"a few backends":               {restoreScenario{requested: web, allowFrom: []string{"/other"}}, minKeptBackends, 0},
		"more than the only known one": {restoreScenario{requested: web, running: 1}, minKeptBackends, 0},
		"those after the exited ones":  {restoreScenario{requested: web, empty: 6}, restoreNodes - 6, 0},
	} {
		t.Run(name, func(t *testing.T) {
			empty := &netmap.Map{Self: "self"}
			f := &Follower{Local: NewLocalMap(empty), demand: newDemand(empty)}
			f.demand.add(time.Now(), test.requested)
			restoreScenario{allowFrom: test.allowFrom, remote: test.remote, running: restoreNodes}.sendPart(t, f)
			test.sendPart(t, f)
			m, backends := mapOf(f), 0
			if s := m.Services["web.muster"]; s != nil {
				backends = len(s.Backends)
			}
			if backends != test.backends || len(m.JobTasks) != test.jobTasks {
				t.Errorf("kept %d backends and %d job tasks, want %d and %d", backends, len(m.JobTasks), test.backends, test.jobTasks)
			}
		})
	}
}
