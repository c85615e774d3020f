package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/tunnel"
)

func withExtent(e Extent) func(*FollowerConfig) {
	return func(cfg *FollowerConfig) { cfg.Extent = func() Extent { return e } }
}

// joinPartial adds a node with a partial map. Each node of a testCluster is at a site of its own.
func (c *testCluster) joinPartial(id string, options ...func(*FollowerConfig)) (f *Follower, stop func()) {
	c.admit(id)
	defer c.settle()
	return c.follow(&netmap.Map{Self: netmap.NodeID(id)}, true, append(options, withExtent(PartialExtent))...)
}

func (c *testCluster) fetch(f *Follower, keys ...netmap.Key) error {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Second)
	defer cancel()
	return f.Fetch(ctx, keys...)
}

func (c *testCluster) wantBackends(f *Follower, want int) {
	c.Helper()
	if s := mapOf(f).Services[vipName]; s == nil || len(s.Backends) != want || mapOf(f).Coverage(vipName) == "" {
		c.Fatalf("the service is %+v, want %d backends", s, want)
	}
}

func TestWorkerFollowsOnlyWhatItHasFetched(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("b")
		a, stop := c.joinPartial("a")
		before, twin := mapOf(a), &follower{wake: make(chan struct{}, 1)}
		c.leader.mu.Lock()
		c.leader.subscribers.set(twin, c.leader.followers["a"].topics)
		c.leader.mu.Unlock()
		c.join("c")
		c.launch("b", "/web:80")
		c.leader.mu.Lock()
		c.leader.subscribers.remove(twin)
		c.leader.mu.Unlock()
		if mapOf(a) != before || len(before.Nodes) != 1 || len(twin.wake) > 0 {
			c.Fatalf("unrelated changes have affected the worker: %+v", mapOf(a))
		}
		if err := c.fetch(a, netmap.NameKey(vipName)); err != nil {
			c.Fatal(err)
		}
		c.wantBackends(a, 1)

		stop()
		dir := c.TempDir()
		if err := save(dir, mapOf(a), nil); err != nil {
			c.Fatal(err)
		}
		saved := LoadLocalMap(dir, "a", quiet).FromLeader()
		a, stop = c.follow(saved, true, withExtent(PartialExtent))
		if c.settle(); mapOf(a) != saved {
			c.Errorf("a restart has changed the map to %+v", mapOf(a))
		}
		c.launch("c", "/web:80")
		c.wantBackends(a, 2)
		stop()
		if c.settle(); len(c.leader.subscribers.byTopic) > 0 {
			c.Error("the leader keeps the topics of a disconnected worker")
		}
	})
}

func TestVoterAnswersWithoutALeader(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		server := &lookupServer{follower: c.join("voter"), leader: c.leader}
		var cutOff atomic.Bool
		dial := func(ctx context.Context, voter netmap.NodeID) (net.Conn, error) {
			here, there := net.Pipe()
			if voter == "voter" && !cutOff.Load() {
				c.running.Go(func() { _ = server.serve(ctx, there, "a") }) // the client sees any failure
			}
			return here, nil
		}
		a, _ := c.joinPartial("a", func(cfg *FollowerConfig) {
			cfg.Lookup = func(ctx context.Context, keys []netmap.Key) (replica.Entries, error) {
				return lookUpAtAny(ctx, []netmap.NodeID{"dead", "voter"}, dial, keys)
			}
		})
		c.join("b")
		c.launch("b", "/web:80")
		c.resign()
		c.settle()
		if err := c.fetch(a, netmap.NameKey(vipName)); err != nil {
			c.Fatal(err)
		}
		cutOff.Store(true)
		a.Request(netmap.NameKey("first.muster"))
		c.settle()
		if err := c.fetch(a, netmap.NameKey("second.muster")); !errors.Is(err, errNoSource) {
			c.Errorf("an offline fetch returned %v, want an immediate failure", err)
		}
		c.wantBackends(a, 1)

		c.elect(&netmap.Map{}) // this leader has no tasks
		c.settle()
		c.wantBackends(a, 0)
		if err := c.fetch(a, netmap.NameKey("third.muster")); err != nil {
			c.Error(err)
		}
	})
}

func TestGrowingClusterKeepsTheEntriesOfOpenConnections(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("server")
		c.launch("server", "/web:80")
		m := mapOf(c.join("client"))
		c.admit("a")
		a, _ := c.follow(&netmap.Map{Self: "a"}, true, withExtent(AutoExtent), func(cfg *FollowerConfig) {
			cfg.Flows = func() ([]cluster.Flow, error) {
				if now := cfg.Local.FromLeader(); now.Scope != nil {
					c.Error("the map became partial before the open connections were listed")
				}
				return []cluster.Flow{
					{Destination: m.Services[vipName].VIP, Server: m.Nodes["server"].Address()},
					{Client: m.Nodes["client"].Address().Next()},
				}, nil
			}
		})
		if c.settle(); mapOf(a).Scope != nil {
			c.Fatal("a small cluster has a partial map")
		}
		for i := range wholeMapNodes {
			c.admit(fmt.Sprint(i))
			c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(PartialExtent))
		}
		err := a.await(c.Context(), func(m *netmap.Map) bool { return m.Scope != nil })
		if got := mapOf(a); err != nil || len(got.Nodes) != 3 || got.Nodes["client"] == nil {
			c.Errorf("the first partial map has the nodes %v, error %v", got.Nodes, err)
		}
		c.wantBackends(a, 1)
	})
}

func TestMapFollowsTheClusterAcrossTheSizeLimit(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		join := func(id string) (*Follower, func()) {
			c.admit(id)
			return c.follow(&netmap.Map{Self: netmap.NodeID(id)}, true, withExtent(AutoExtent))
		}
		a, _ := join("a")
		for i := range wholeMapNodes - 1 {
			join(fmt.Sprint(i))
		}
		_, stop := join("extra")
		c.launch("0", "/web:80")
		if err := c.fetch(a, netmap.NameKey(vipName)); err != nil || mapOf(a).Scope == nil {
			c.Fatalf("want a partial map, error %v", err)
		}
		stop()
		c.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("extra")}}})
		if c.settle(); mapOf(a).Scope != nil || len(mapOf(a).Nodes) != wholeMapNodes {
			c.Fatalf("got %d nodes, want the whole map", len(mapOf(a).Nodes))
		}
		join("replacement")
		if c.settle(); mapOf(a).Scope == nil {
			c.Fatal("want a partial map again")
		}
		c.wantBackends(a, 1)
	})
}

func TestNodesThatKeepTheWholeMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		ingress, _ := c.joinPartial("ingress", func(cfg *FollowerConfig) { cfg.Ingress = true })
		voter, _ := c.joinPartial("voter", func(cfg *FollowerConfig) {
			cfg.InQuorum = func() (bool, <-chan struct{}) { return true, nil }
		})
		busy, _ := c.joinPartial("busy")
		for i := range maxKeys + 1 {
			busy.Request(netmap.NameKey(fmt.Sprint(i)))
		}
		c.settle()
		for _, f := range []*Follower{ingress, voter, busy} {
			if m := mapOf(f); m.Scope != nil || len(m.Nodes) != 3 {
				c.Errorf("%s has a partial map", m.Self)
			}
		}
		time.Sleep(keyLifetime)
		busy.Request(netmap.NameKey("new"))
		if c.settle(); mapOf(busy).Scope == nil || len(mapOf(busy).Scope.Keys) != maxKeys {
			c.Errorf("a new key has not replaced an old one: %+v", mapOf(busy).Scope)
		}
	})
}

// earlierRelease drops the field that an earlier leader ignores.
type earlierRelease struct{ net.Conn }

func (c earlierRelease) Write(frame []byte) (int, error) {
	var r request
	err := json.Unmarshal(frame[4:], &r)
	r.Part = nil
	return len(frame), errors.Join(err, host.WriteFrame(c.Conn, maxRequest, r))
}

func TestEarlierLeaderReplacesAPartialMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("b")
		a, stop := c.joinPartial("a")
		stop()
		a, _ = c.follow(mapOf(a), true, withExtent(PartialExtent), func(cfg *FollowerConfig) {
			cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				return earlierRelease{c.leader.Pipe(ctx, "a")}, nil
			}
		})
		if c.settle(); mapOf(a).Scope != nil || len(mapOf(a).Nodes) != 2 {
			c.Errorf("got %+v, want the whole map", mapOf(a))
		}
	})
}

func TestRequestsForKeysAreLimited(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.admitWorker("shop")
		server := &lookupServer{follower: c.join("voter"), leader: c.leader}
		conn := c.leader.Pipe(c.Context(), "shop")
		defer conn.Close()
		dial := func(ctx context.Context, _ netmap.NodeID) (net.Conn, error) {
			here, there := net.Pipe()
			c.running.Go(func() { _ = server.serve(ctx, there, "other") }) // the client sees any failure
			return here, nil
		}
		for name, send := range map[string]func([]netmap.Key) error{
			"leader": func(keys []netmap.Key) error {
				return host.WriteFrame(conn, maxRequest, request{Part: &partRequest{Keys: keys}})
			},
			"voter": func(keys []netmap.Key) error {
				_, err := lookUpAt(c.Context(), "voter", dial, keys)
				return err
			},
		} {
			start := time.Now()
			for range selectionBurst + 10*selectionsPerSecond {
				if err := send(nil); err != nil {
					c.Fatal(err)
				}
			}
			if took := time.Since(start); took < 9*time.Second {
				c.Errorf("the requests to the %s took %v, want at least 9s", name, took)
			}
			if errors.Join(send(make([]netmap.Key, maxKeys+1)), send(nil)) == nil {
				c.Errorf("the %s has accepted too many keys", name)
			}
		}
	})
}

func TestComposeContainerWaitsForItsProject(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a, _ := c.joinPartial("a")
		f, shop := &Feature{follower: a, Local: a.Local}, &netmap.Compose{Group: "/shop", Networks: []string{"back"}}
		if err := f.fetchProject(shop); err != nil || !f.Map().Covers(shop.Keys()...) {
			c.Fatalf("the scope is %+v, error %v", f.Map().Scope, err)
		}
		c.resign()
		if c.settle(); f.fetchProject(shop) != nil || f.fetchProject(&netmap.Compose{Group: "/other"}) == nil {
			c.Error("offline, a container must start if and only if the map has its project")
		}
	})
}

func TestPartialMapConfirmsOnlyTheAgentsThatItLists(t *testing.T) {
	m := &netmap.Map{Scope: &netmap.Scope{}, Nodes: map[netmap.NodeID]*netmap.Node{"a": {Agent: "x-S1"}, "b": {Agent: "x-S2"}}}
	for peer, want := range map[identity.PeerID]bool{"a": true, "b": false, "unlisted": false} {
		var d directory.Node
		d.Peer, d.Labels = peer, map[string]string{directory.AgentLabel: "x-S1"}
		if checksAgent(m, d) != want {
			t.Errorf("the claim of %s: want %v", peer, want)
		}
	}
}

func TestWorkerKeepsTheRulesOfATaskThatTheLeaderHasLost(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a, stop := c.joinPartial("a")
		stop()
		saved, shop := *mapOf(a), &netmap.Compose{Group: "/shop", Networks: []string{"back"}}
		saved.Services = map[string]*netmap.Service{"db.shop.muster": {
			AllowFrom: []string{"/web"}, Compose: shop, Backends: []netmap.Backend{{Task: "db", Node: "a"}},
		}}
		a, _ = c.follow(&saved, true, withExtent(PartialExtent))
		err := a.await(c.Context(), func(m *netmap.Map) bool { return m != &saved })
		if err != nil || !mapOf(a).Covers(netmap.NameKey("db.shop.muster"), shop.ProjectKey()) {
			c.Errorf("the first map without the task has the scope %+v, error %v", mapOf(a).Scope, err)
		}
	})
}

func TestRestartedVoterAnswersTheNodesOfItsSavedMap(t *testing.T) {
	runCluster(t, func(c *testCluster) { // the replicated state has no members
		for self, want := range map[netmap.NodeID]bool{"voter": true, "worker": false} {
			saved := &netmap.Map{Self: self, Nodes: map[netmap.NodeID]*netmap.Node{"a": {}}}
			f := &Feature{cfg: Config{Terms: c.leader.cluster.Terms}, leader: c.leader, Local: NewLocalMap(saved)}
			if listed, other := f.mayLookUp("a"), f.mayLookUp("b"); listed != want || other {
				c.Errorf("the %s accepts a listed node: %v, another node: %v", self, listed, other)
			}
		}
	})
}

func TestKeysThatExhaustTheTunnelsReportsRequestTheWholeMap(t *testing.T) {
	d, now := newDemand(&netmap.Map{}), time.Now()
	for i := range tunnel.MaxUnknown {
		d.add(now, []netmap.Key{netmap.SenderKey(fmt.Append(nil, i))})
	}
	if _, whole := d.current(now); !whole {
		t.Error("the map stays partial, although the tunnel reports no further senders")
	}
}

func TestProjectOfAStartingContainerSurvivesTheChangeToAPartialMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a, _ := c.joinPartial("a")
		f, shop := &Feature{follower: a, Local: a.Local}, &netmap.Compose{Group: "/shop", Networks: []string{"back"}}
		err := errors.Join(a.FetchWhole(c.Context()), f.fetchProject(shop),
			a.await(c.Context(), func(m *netmap.Map) bool { return m.Scope != nil }))
		if err != nil || !f.Map().Covers(shop.ProjectKey()) {
			c.Errorf("the scope is %+v, error %v", f.Map().Scope, err)
		}
	})
}

func TestNodeWithAPartialMapAnswersNoLookups(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		promoted, _ := c.joinPartial("voter")
		if server := (&lookupServer{follower: promoted, leader: c.leader}); server.snapshot() != nil {
			c.Error("the voter would deny the entries that it lacks")
		}
	})
}

func TestUDPFlowKeepsABackendThatLeavesTheSample(t *testing.T) {
	vip, backend := netip.MustParseAddr("10.214.0.1"), netip.MustParseAddr("10.213.1.2")
	old := &netmap.Map{Services: map[string]*netmap.Service{"s": {VIP: vip, Backends: []netmap.Backend{{Address: backend}}}}}
	next := &netmap.Map{
		Services: map[string]*netmap.Service{"s": {VIP: vip}},
		Scope:    &netmap.Scope{Services: map[string]netmap.Coverage{"s": netmap.SampleBackends}},
	}
	keys := lostEntries(old, next).keysFor(old.Ranges, []cluster.Flow{{Destination: vip, Server: backend, UDP: true}})
	if len(keys) != 1 || keys[0] != netmap.TasksKey(backend) {
		t.Errorf("got the keys %v, want that of the backend", keys)
	}
}
