package network

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

const vipName = "web.kafka.l4lb.thisdcos.directory"

var quiet = slog.New(slog.DiscardHandler)

// testCluster runs a real Leader and real Followers on a replicated state in memory.
type testCluster struct {
	hasTenants chan struct{}

	*testing.T
	running sync.WaitGroup
	resign  context.CancelFunc
	size    int // cluster size that the followers see; set it before any of them starts

	mu        sync.Mutex
	state     *registry.State
	writeErr  error // returned for every proposal
	view      *link.Replica
	leader    *Leader
	term      uint64
	remoteIP  netip.Addr
	machineIP netip.Addr
	announced chan struct{}
}

func runCluster(t *testing.T, test func(*testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{T: t, state: registry.NewState(), announced: make(chan struct{}), resign: func() {}}
		t.Cleanup(c.running.Wait)
		c.elect(&netmap.Map{})
		test(c)
	})
}

// settle advances virtual time until all pending builds and retries have run.
func (c *testCluster) settle() {
	synctest.Sleep(2 * time.Minute)
}

// elect starts a new leadership term. The leader's view contains the test framework and the given events.
func (c *testCluster) elect(previous *netmap.Map, events ...*protocol.ViewEvent) {
	c.resign()
	v := link.NewReplica()
	v.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{
		FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("f")}, Name: new("kafka")},
	}))
	v.Apply(append(events, &protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})...)
	leader := NewLeader(Cluster{
		Terms: featuretest.Leading(c.T, c), Views: replicaViews{v},
		Voters: func() []netmap.NodeID { return []netmap.NodeID{"voter"} },
		MachineAddress: func(netmap.NodeID) (ip netip.Addr) {
			c.Read(func(*registry.State) { ip = c.machineIP })
			return ip
		},
		RemoteIP: func(netmap.NodeID) (ip netip.Addr) {
			c.Read(func(*registry.State) { ip = c.remoteIP })
			return ip
		},
	}, netip.Prefix{}, quiet)
	var ctx context.Context
	ctx, c.resign = context.WithCancel(c.Context())
	c.running.Go(func() { leader.Lead(ctx, previous) })
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.announced)
	c.view, c.leader, c.term, c.announced = v, leader, c.term+1, make(chan struct{})
}

type replicaViews struct{ *link.Replica }

func (v replicaViews) Watch(ctx context.Context) (*link.Watch, func(), error) {
	w, err := v.Replica.Watch(ctx)
	return w, func() { w.Close() }, err
}

func (c *testCluster) Read(f func(*registry.State)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.state)
}

func (c *testCluster) Propose(op *registry.Op, done func(error)) { go done(c.apply(op)) }

func (c *testCluster) apply(op *registry.Op) (err error) {
	c.Read(func(s *registry.State) {
		if err = c.writeErr; err == nil {
			err = s.Apply(op)
		}
	})
	return err
}

func (c *testCluster) commit(op *registry.Op) {
	if err := c.apply(op); err != nil {
		c.Fatal(err)
	}
	c.leader.ObserveCommit(op)
}

func (c *testCluster) Leader() (l link.Leadership, known bool) {
	c.Read(func(*registry.State) { l = link.Leadership{Peer: "leader", Term: c.term} })
	return l, true
}

func (c *testCluster) Followers() int { return max(3, c.size) }

func (c *testCluster) Changed() (changed <-chan struct{}) {
	c.Read(func(*registry.State) { changed = c.announced })
	return changed
}

func agentInfo(id string) *mesos.AgentInfo { return &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}} }

// admit adds a member. Its agent ID equals its node ID.
func (c *testCluster) admit(id string) {
	c.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: &id}}})
	c.commit(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{Agent: agentInfo(id), PeerId: &id}}})
}

// follow starts replicating the network map to a member, until the returned function is called.
func (c *testCluster) follow(m *netmap.Map, takesPart bool, options ...func(*FollowerConfig)) (f *Follower, stop func()) {
	cfg := FollowerConfig{
		HasTenants: c.hasTenants,
		Local:      NewLocalMap(m), Locator: c, Log: quiet, InQuorum: func() (bool, <-chan struct{}) { return false, nil },
		Dial: func(ctx context.Context, _ string) (conn net.Conn, _ error) {
			c.Read(func(*registry.State) { conn = c.leader.Pipe(ctx, m.Self) })
			return conn, nil
		},
	}
	if key := sha256.Sum256([]byte(m.Self)); takesPart {
		cfg.Report = func(context.Context) (*ipam.Report, <-chan struct{}, error) {
			return &ipam.Report{Key: key[:], Machine: netip.MustParseAddr("192.168.1.10"), Needs: 1}, nil, nil
		}
	}
	for _, option := range options {
		option(&cfg)
	}
	f, err := NewFollower(cfg)
	if err != nil {
		c.Fatal(err)
	}
	ctx, stop := context.WithCancel(c.Context())
	c.running.Go(func() { _ = f.Run(ctx) }) // Run always returns nil
	return f, stop
}

func (c *testCluster) join(id string) *Follower {
	c.admit(id)
	f, _ := c.follow(&netmap.Map{Self: netmap.NodeID(id)}, true)
	c.settle()
	return f
}

// launch adds a task and waits until the map has settled.
func (c *testCluster) launch(agent, label string) {
	c.addTask(agent, label)
	c.settle()
}

// addTask adds a running task with a VIP label to the view.
func (c *testCluster) addTask(agent, label string) {
	port := &mesos.Port{Number: new(uint32(31000)), Labels: &mesos.Labels{
		Labels: []*mesos.Label{{Key: new("VIP_0"), Value: &label}},
	}}
	c.view.Apply(view.TaskEvent(&mesos.Task{
		TaskId: &mesos.TaskID{Value: new(agent + label)}, FrameworkId: &mesos.FrameworkID{Value: new("f")},
		AgentId: agentInfo(agent).Id, State: mesos.TaskState_TASK_RUNNING.Enum(),
		Discovery: &mesos.DiscoveryInfo{Ports: &mesos.Ports{Ports: []*mesos.Port{port}}},
	}, nil, false))
}

func mapOf(f *Follower) *netmap.Map {
	m, _ := f.Local.Map()
	return m
}

func TestBackendsSurviveFailoverUntilTheirAgentReregisters(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a, b := c.join("a"), c.join("b")
		c.launch("b", "/web:80")
		before := mapOf(a)
		if s := before.Services[vipName]; s == nil || s.Backends[0].Address != mapOf(b).Local().Address() {
			c.Fatalf("the service is %+v, want a backend at the address of node b", s)
		}
		c.elect(before, view.RecoveredAgentEvent(agentInfo("b")))
		if c.settle(); mapOf(a) != before || !a.Status().Current {
			c.Fatalf("after the failover the map was replaced or is not current: %+v", a.Status())
		}
		c.view.Apply(view.AgentEvent(&master.Response_GetAgents_Agent{AgentInfo: agentInfo("b")}))
		c.settle()
		if s := mapOf(a).Services[vipName]; s == nil || len(s.Backends) > 0 || s.VIP != before.Services[vipName].VIP {
			c.Errorf("after the agent re-registered without its task, the service is %+v, want the same VIP only", s)
		}
	})
}

func TestNodeLeavesTheMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a := c.join("a")
		c.join("removed")
		c.admit("off")
		off, stop := c.follow(&netmap.Map{Self: "off"}, true)
		if c.settle(); len(mapOf(a).Nodes) != 3 {
			c.Fatalf("the map has %d nodes, want 3", len(mapOf(a).Nodes))
		}
		stop()
		c.follow(mapOf(off), false)
		c.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("removed")}}})
		if c.settle(); len(mapOf(a).Nodes) != 1 {
			c.Errorf("the map has the nodes %v, want only a", mapOf(a).Nodes)
		}
	})
}

func TestAddressesArePublishedOnlyAfterTheyAreStored(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.admit("a")
		c.Read(func(*registry.State) { c.writeErr = errors.New("disk full") })
		a, _ := c.follow(&netmap.Map{Self: "a"}, true)
		c.settle()
		if problems := c.leader.Problems(); mapOf(a).Local() != nil || !strings.Contains(problems[0], "disk full") {
			c.Fatalf("the node is %v and the problems are %q, want no block and the write error", mapOf(a).Local(), problems)
		}
		c.Read(func(*registry.State) { c.writeErr = nil })
		if c.settle(); mapOf(a).Local() == nil || len(c.leader.Problems()) > 0 {
			c.Errorf("the node has no block after writes succeed again, or problems remain: %q", c.leader.Problems())
		}
	})
}

func TestLiteralVIPCannotCaptureClusterAddresses(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a := c.join("a")
		for _, label := range []string{"192.168.1.10:5055", "10.213.0.1:80", "11.0.0.1:80"} {
			c.launch("a", label)
		}
		if s := mapOf(a).Services; len(s) != 1 || s["11.0.0.1"] == nil || len(c.leader.Problems()) != 2 {
			c.Errorf("services = %v with problems %q, want only 11.0.0.1 and two problems", s, c.leader.Problems())
		}
	})
}

func TestSavedMap(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "network")
	block := []netip.Prefix{netip.MustParsePrefix("10.213.0.0/24")}
	saved := &netmap.Map{Self: "a", Nodes: map[netmap.NodeID]*netmap.Node{"a": {Blocks: block}}}
	if err := save(dir, saved, nil); err != nil {
		t.Fatal(err)
	}
	if m, _ := LoadLocalMap(dir, "a", quiet).Map(); m.Local() == nil {
		t.Error("the loaded map lacks the local node")
	}
	if m, _ := LoadLocalMap(dir, "rejoined", quiet).Map(); len(m.Nodes) > 0 {
		t.Error("a node with a new identity loaded the map of its old one")
	}
	if err := os.WriteFile(filepath.Join(dir, netmap.File), []byte(`{"self":"a","nodes":{"a":{}}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if m, _ := LoadLocalMap(dir, "a", quiet).Map(); m.Self != "a" || len(m.Nodes) > 0 {
		t.Errorf("a damaged file gave %+v, want an empty map", m)
	}
}

func TestMapFollowsNATAddressWhileStreamStaysOpen(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		f := c.join("a")
		first, second := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		for _, step := range []struct{ observed, want netip.Addr }{{first, first}, {want: first}, {second, second}} {
			c.Read(func(*registry.State) { c.remoteIP = step.observed })
			c.settle()
			if m, _ := f.Local.Map(); m.Local().NAT != step.want {
				c.Errorf("connected from %v: the map has %v, want %v", step.observed, m.Local().NAT, step.want)
			}
		}
	})
}

func TestMapRecoversFromAnEndedWatch(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a := c.join("a")
		c.launch("a", "/web:80")
		c.view.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Reset_{}})
		c.settle()
		c.wantBackends(a, 1) // the view is incomplete
		c.view.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
		c.settle()
		c.wantBackends(a, 0)
	})
}
