package p2ptest

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/identity"
	"muster/p2p/join"
)

// Timeout is the timeout for a test condition on a heavily loaded machine.
const Timeout = 90 * time.Second

// Cluster is a test cluster of meshes. Its methods must be called from the test's goroutine.
type Cluster struct {
	InitResult *identity.InitResult
	t          testing.TB
	dir        string
	edit       func(*p2p.Config)
	nodes      []*node
	mu         sync.Mutex
	group      map[identity.PeerID]int // partition of each node; nodes in different partitions cannot connect
}

type node struct {
	dir    string
	mesh   *p2p.Mesh
	cancel context.CancelFunc
	ended  chan error
}

// New starts n nodes and waits until they are connected. If edit is not nil, it can modify each node's configuration.
// The nodes are stopped when the test finishes.
func New(t testing.TB, n int, edit func(*p2p.Config)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, dir: t.TempDir(), edit: edit, group: map[identity.PeerID]int{}}
	t.Cleanup(func() {
		for i := range c.nodes {
			c.Stop(i)
		}
	})
	for range n {
		c.Add()
	}
	c.WaitConnected()
	return c
}

// Len returns the number of nodes that have been added.
func (c *Cluster) Len() int { return len(c.nodes) }

// Mesh returns the mesh of node i.
func (c *Cluster) Mesh(i int) *p2p.Mesh { return c.nodes[i].mesh }

// Admitter returns an Admitter that admits any node with the cluster's join secret.
func (c *Cluster) Admitter() join.Admitter {
	f := c.InitResult
	return admitter{identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey, SecretHash: f.SecretHash}}
}

type admitter struct{ identity.CA }

func (a admitter) Admit(_ context.Context, r identity.AdmitRequest) ([]byte, error) { return a.Sign(r) }

func (a admitter) Renew(_ context.Context, p identity.PeerID) ([]byte, error) {
	return a.IssueCertificate(p, "renewed", "")
}

// AdmitterOf is like Admitter, but signs certificates with a rotated CA.
func (c *Cluster) AdmitterOf(a identity.CA) join.Admitter {
	a.SecretHash = c.InitResult.SecretHash
	return admitter{a}
}

// Dir returns the identity directory of node i.
func (c *Cluster) Dir(i int) string { return c.nodes[i].dir }

// Add creates and starts another node, named node-<i>. Its certificate is signed directly, without a join request.
func (c *Cluster) Add() *p2p.Mesh {
	c.t.Helper()
	i := len(c.nodes)
	n := &node{dir: filepath.Join(c.dir, fmt.Sprint(i))}
	name := fmt.Sprintf("node-%d", i)
	if i == 0 {
		f, err := identity.Init(n.dir, identity.InitConfig{Cluster: "test", Name: name})
		c.check(err)
		c.InitResult = f
	} else {
		f := c.InitResult
		peer, err := identity.Prepare(n.dir)
		c.check(err)
		certificate, err := identity.SignCertificate(f.CACertificate, f.CAKey, peer, name, "", 0)
		c.check(err)
		c.check(identity.Install(n.dir, identity.Membership{CACertificate: f.CACertificate, Certificate: certificate}))
	}
	c.nodes = append(c.nodes, n)
	c.Start(i)
	return n.mesh
}

// Start starts the mesh of node i. After Stop, the node restarts with the same identity and saved state, but on a new
// port.
func (c *Cluster) Start(i int) *p2p.Mesh {
	c.t.Helper()
	n := c.nodes[i]
	cfg := p2p.Config{Dir: n.dir, Listen: []string{"127.0.0.1:0"}, NoMDNS: true, NoQUIC: true,
		AliveTimeout: 5 * time.Second, NegotiationTimeout: 5 * time.Second, // generous, for loaded test machines
		Log: slog.New(slog.DiscardHandler)}
	for j, other := range c.nodes {
		if j != i && other.mesh != nil {
			cfg.Bootstrap = append(cfg.Bootstrap, other.mesh.Token().Addresses...)
		}
	}
	if c.edit != nil {
		c.edit(&cfg)
	}
	allow := cfg.Allow
	self, err := identity.Prepare(n.dir)
	c.check(err)
	cfg.Allow = func(p identity.PeerID) bool { return c.together(self, p) && (allow == nil || allow(p)) }
	mesh, err := p2p.New(cfg)
	c.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	n.mesh, n.cancel, n.ended = mesh, cancel, make(chan error, 1)
	go func() { n.ended <- mesh.Run(ctx) }()
	select {
	case <-mesh.Ready():
	case err := <-n.ended:
		n.ended <- err
		c.t.Fatalf("node %d exited: %v", i, err)
	}
	return mesh
}

// Stop stops the mesh of node i and waits for it to shut down.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	n := c.nodes[i]
	if n.cancel == nil {
		return
	}
	n.cancel()
	n.cancel = nil
	n.mesh = nil
	select {
	case err := <-n.ended:
		if err != nil {
			c.t.Errorf("node %d: %v", i, err)
		}
	case <-time.After(Timeout):
		c.t.Errorf("node %d did not stop", i)
	}
}

// WaitConnected waits until every running node considers every other running node alive.
func (c *Cluster) WaitConnected() {
	c.t.Helper()
	var all []*p2p.Mesh
	for _, n := range c.nodes {
		if n.mesh != nil {
			all = append(all, n.mesh)
		}
	}
	for _, m := range all {
		Eventually(c.t, m, func() bool {
			alive := 0
			for _, n := range m.Directory().Nodes() {
				if n.Alive {
					alive++
				}
			}
			return alive >= len(all)
		})
	}
}

// Partition splits the cluster into groups and closes the connections between them. Nodes that are not listed belong to
// the first group.
func (c *Cluster) Partition(groups ...[]int) {
	c.mu.Lock()
	clear(c.group)
	for g, members := range groups {
		for _, i := range members {
			if m := c.nodes[i].mesh; m != nil {
				c.group[m.ID()] = g
			}
		}
	}
	c.mu.Unlock()
	for _, n := range c.nodes {
		if n.mesh == nil {
			continue
		}
		for _, other := range c.nodes {
			if other.mesh != nil && !c.together(n.mesh.ID(), other.mesh.ID()) {
				n.mesh.Disconnect(other.mesh.ID())
			}
		}
	}
}

// Heal removes the partition.
func (c *Cluster) Heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.group)
}

func (c *Cluster) together(a, b identity.PeerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.group[a] == c.group[b]
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Lead makes node i announce itself as the leader in a term, with the given voters.
func (c *Cluster) Lead(i int, term uint64, voters ...int) {
	c.t.Helper()
	l := directory.Leadership{Term: term, Leader: c.Mesh(i).ID()}
	for _, v := range voters {
		l.Voters = append(l.Voters, c.Mesh(v).ID())
	}
	if !slices.Contains(voters, i) {
		l.Voters = append(l.Voters, l.Leader)
	}
	c.Mesh(i).SetAdmitter(c.Admitter())
	c.Announce(i, l)
}

// Announce makes node i announce a leadership that is authorized by the cluster's original CA.
func (c *Cluster) Announce(i int, l directory.Leadership) {
	c.t.Helper()
	c.check(c.Mesh(i).AnnounceLeadership(c.WithLeaderProof(l)))
}

// WithLeaderProof returns l with a proof of leadership (a warrant) signed by the cluster's original CA.
func (c *Cluster) WithLeaderProof(l directory.Leadership) directory.Leadership {
	c.t.Helper()
	var err error
	l.Warrant, err = identity.CA{CACertificate: c.InitResult.CACertificate, CAKey: c.InitResult.CAKey}.SignLeaderProof(l.Epoch, l.Term, l.Leader)
	c.check(err)
	return l
}

// Eventually waits until the condition holds, checking again whenever the mesh's directory changes. While it waits, the
// mesh tracks all members.
func Eventually(t testing.TB, m *p2p.Mesh, condition func() bool) {
	t.Helper()
	deadline := time.After(Timeout)
	for {
		changed := m.Directory().Changed()
		if condition() {
			return
		}
		m.AwaitDirectory(t.Context())
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("condition not met: %s", describe(m))
		}
	}
}

func describe(m *p2p.Mesh) string {
	l, ok := m.Directory().Leadership()
	text := fmt.Sprintf("%s knows leadership %v %+v, nodes", m.ID(), ok, l)
	for _, n := range m.Directory().Nodes() {
		text += fmt.Sprintf(" %s(alive=%v)", n.Name, n.Alive)
	}
	return text
}
