package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/consensus/elect"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/bubble"
	"muster/offers/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// network connects nodes with in-memory pipes. An isolated node is unreachable: its streams hang or break, and no new
// ones can be opened.
type network struct {
	endedDelay map[string]time.Duration // extra delay before Transport.PeerExited responds, by node; guarded by mu

	mu        sync.Mutex
	listeners map[string]*listener
	off       map[string]bool
	killed    map[string]bool // nodes whose process has exited, as opposed to being isolated
	pipes     map[*pipe]struct{}
	late      time.Duration            // if nonzero, 1% of delayed packets are lost and then retransmitted
	far       map[string]time.Duration // extra one-way delay per pair of nodes, keyed by their sorted names
	loss      *rand.Rand               // if set, 1% of delayed packets are lost and retransmitted
	stalled   time.Time                // time until which the main connections deliver no data
	jitter    float64                  // maximum random fraction added to each delay; requires loss to be set
	frozen    map[string]time.Time     // time until which each node's process is suspended
	traffic   map[string]int           // number of bytes that each node has sent or received
	dropped   bool                     // whether the main connections drop all data
}

type pipe struct {
	net.Conn
	net      *network
	from, to string
	side     bool // whether this pipe belongs to a side connection
}

type peerAddr string

func (peerAddr) Network() string  { return "muster" }
func (a peerAddr) String() string { return string(a) }

func (p *pipe) RemoteAddr() net.Addr { return peerAddr(p.to) }

// Write applies the simulated delay, and drops data to or from an isolated node.
func (p *pipe) Write(b []byte) (int, error) {
	p.net.awaitThaw(p.from)
	p.net.mu.Lock()
	lost, late := p.net.off[p.from] || p.net.off[p.to], p.net.late+p.net.far[min(p.from, p.to)+max(p.from, p.to)]
	p.net.traffic[p.from] += len(b)
	p.net.traffic[p.to] += len(b)
	if p.net.jitter > 0 && p.net.loss != nil {
		late += time.Duration(p.net.loss.Float64() * p.net.jitter * float64(late))
	}
	for trip := 2 * late; trip > 0 && p.net.loss != nil && p.net.loss.IntN(100) == 0; {
		late += trip + 200*time.Millisecond // TCP retransmission timeout
	}
	if !p.side {
		lost, late = lost || p.net.dropped, max(late, time.Until(p.net.stalled))
	}
	p.net.mu.Unlock()
	if late > 0 {
		time.Sleep(late)
	}
	if lost {
		return len(b), nil
	}
	p.net.awaitThaw(p.to)
	return p.Conn.Write(b)
}

// freeze simulates a suspended process: the node gets no CPU time for the duration d.
func (n *network) freeze(node string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen[node] = time.Now().Add(d)
}

// awaitThaw blocks while a node is frozen.
func (n *network) awaitThaw(node string) {
	n.mu.Lock()
	until := n.frozen[node]
	n.mu.Unlock()
	time.Sleep(time.Until(until))
}

type listener struct {
	net  *network
	node string
	in   chan net.Conn
	done chan struct{}
	once sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		defer l.net.mu.Unlock()
		if l.net.listeners[l.node] == l {
			delete(l.net.listeners, l.node)
		}
		close(l.done)
	})
	return nil
}

func (l *listener) Addr() net.Addr { return peerAddr(l.node) }

func newNetwork() *network {
	return &network{
		listeners: map[string]*listener{}, off: map[string]bool{}, killed: map[string]bool{},
		frozen: map[string]time.Time{}, traffic: map[string]int{}, pipes: map[*pipe]struct{}{},
	}
}

func (n *network) transport(node string) Transport {
	l := &listener{net: n, node: node, in: make(chan net.Conn), done: make(chan struct{})}
	n.mu.Lock()
	n.listeners[node] = l
	n.mu.Unlock()
	return Transport{Listener: l, PeerExited: func(_ context.Context, peer string) bool {
		n.mu.Lock()
		trip := 2*(n.late+n.far[min(node, peer)+max(node, peer)]) + n.endedDelay[node]
		n.mu.Unlock()
		time.Sleep(trip)
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.killed[peer]
	}, Dial: n.dialer(node, false), DialSide: n.dialer(node, true)}
}

func (n *network) dialer(node string, side bool) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, peer string) (net.Conn, error) {
		n.mu.Lock()
		to, cut := n.listeners[peer], n.off[node] || n.off[peer]
		n.mu.Unlock()
		if cut {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}
		if to == nil {
			return nil, errors.New("connection refused")
		}
		near, far := net.Pipe()
		a, b := &pipe{near, n, node, peer, side}, &pipe{far, n, peer, node, side}
		select {
		case to.in <- b:
			n.mu.Lock()
			n.pipes[a], n.pipes[b] = struct{}{}, struct{}{}
			n.mu.Unlock()
			return a, nil
		case <-to.done:
			return nil, errors.New("connection refused")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// stall delays the traffic on the main connections for the duration d, to simulate a burst of other traffic.
func (n *network) stall(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stalled = time.Now().Add(d)
}

// dropMain makes main connections drop all data.
func (n *network) dropMain() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropped = true
}

// delay sets the one-way delay of all future traffic.
func (n *network) delay(late time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.late = late
}

// apart sets the round-trip time for each given pair of nodes, to simulate distant sites.
func (n *network) apart(trips map[string]time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.far, n.loss = map[string]time.Duration{}, nil
	for pair, trip := range trips {
		n.far[pair], n.loss = trip/2, rand.New(rand.NewPCG(1, 2))
	}
}

// isolate partitions a node from the others, or reconnects it. Its traffic is dropped silently.
func (n *network) isolate(node string, off bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.off[node], n.killed[node] = off, false
}

// kill isolates a node and breaks its streams, as if its process had exited.
func (n *network) kill(node string) {
	n.isolate(node, true)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.killed[node] = true
	for p := range n.pipes {
		if p.from == node || p.to == node {
			p.Conn.Close()
			delete(n.pipes, p)
		}
	}
}

// cluster is a set of nodes on one network, each with its own data directory.
type cluster struct {
	t     *testing.T
	net   *network
	root  string
	start time.Time
	set   func(*Config)

	mu    sync.Mutex
	nodes map[string]*node
}

// node holds the Quorum of one running test node.
type node struct {
	*Quorum
	since   time.Time
	stop    context.CancelFunc
	end     chan error
	leads   chan leads // receives a value for each call of OnLead
	deposed chan error // receives the cause when OnLead's context is canceled
}

type leads struct {
	ctx   context.Context
	term  uint64
	state *registry.State
}

func newCluster(t *testing.T, set func(*Config)) *cluster {
	root := os.Getenv("CONSENSUS_TEST_DIR")
	if root == "" {
		root = isolatetest.MemoryDir(t)
	}
	c := &cluster{t: t, net: newNetwork(), root: root, start: time.Now(), set: set, nodes: map[string]*node{}}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	return c
}

func (c *cluster) dir(id string) string { return filepath.Join(c.root, id) }

func (c *cluster) config(id string) Config {
	cfg := Config{Node: id, Dir: c.dir(id), Nodes: c.directory}
	if os.Getenv("CONSENSUS_LOG") != "" {
		cfg.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
	}
	if c.set != nil {
		c.set(&cfg)
	}
	return cfg
}

// directory implements Config.Nodes. It lists the running nodes, and marks the reachable ones as alive.
func (c *cluster) directory() []elect.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []elect.Node
	for id, n := range c.nodes {
		c.net.mu.Lock()
		off := c.net.off[id]
		c.net.mu.Unlock()
		st := n.Status()
		out = append(out, elect.Node{
			ID: id, Alive: !off && st.Fault == nil, Eligible: true, Since: n.since, Lost: st.LogLost,
		})
	}
	return out
}

// run starts a node. If first is not empty, the node bootstraps the cluster with those operations.
func (c *cluster) run(id string, first ...*registry.Op) *node {
	c.t.Helper()
	n := &node{since: time.Now(), end: make(chan error, 1), leads: make(chan leads, 16), deposed: make(chan error, 16)}
	cfg := c.config(id)
	cfg.OnLead = func(ctx context.Context, term uint64, state *registry.State) {
		n.leads <- leads{ctx, term, state}
		<-ctx.Done()
		n.deposed <- context.Cause(ctx)
	}
	c.net.isolate(id, false)
	q, err := New(cfg, c.net.transport(id))
	if err != nil {
		c.t.Fatal(err)
	}
	if len(first) > 0 {
		if err := q.Bootstrap(first...); err != nil {
			c.t.Fatal(err)
		}
	}
	q.wakeTime = func() time.Time {
		c.net.awaitThaw(id)
		return time.Now()
	}
	n.Quorum = q
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	go func() { n.end <- q.Run(ctx) }()
	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()
	return n
}

// stop shuts a node down gracefully.
func (c *cluster) stop(id string) {
	c.t.Helper()
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	if n == nil {
		return
	}
	n.stop()
	if err := <-n.end; err != nil {
		c.t.Errorf("%s: %v", id, err)
	}
}

// kill stops a node without letting it notify its peers.
func (c *cluster) kill(id string) {
	c.t.Helper()
	c.net.kill(id)
	c.stop(id)
}

func (c *cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []*node
	for _, n := range c.nodes {
		out = append(out, n)
	}
	return out
}

// until polls the condition ok, in virtual time, until the condition is true. It returns the elapsed time.
func (c *cluster) until(limit time.Duration, what string, ok func() bool) time.Duration {
	c.t.Helper()
	begin := time.Now()
	for !ok() {
		if time.Since(begin) > limit {
			for _, n := range c.all() {
				c.t.Logf("%+v", n.Status())
			}
			c.t.Fatalf("timed out after %s waiting for: %s", limit, what)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(begin)
}

// leader waits until a node is the leader and returns that node. The optional argument names a node to ignore.
func (c *cluster) leader(limit time.Duration, but ...string) *node {
	c.t.Helper()
	var found *node
	c.until(limit, "a leader", func() bool {
		for _, n := range c.all() {
			st := n.Status()
			if st.Role == Leader && (len(but) == 0 || st.Node != but[0]) {
				n.mu.Lock()
				open := n.open != nil
				n.mu.Unlock()
				if open {
					found = n
					return true
				}
			}
		}
		return false
	})
	return found
}

// grow starts a cluster of n nodes and waits until it has the given numbers of voters and standbys.
func (c *cluster) grow(n, voters, standbys int) {
	c.t.Helper()
	c.run("n1", initOp())
	for i := 2; i <= n; i++ {
		c.run(fmt.Sprintf("n%d", i))
	}
	c.settled(20*time.Second, voters, standbys)
}

// settled waits until the leader has the given numbers of voters and standbys, and all running members have caught up.
func (c *cluster) settled(limit time.Duration, voters, standbys int) time.Duration {
	c.t.Helper()
	return c.until(limit, fmt.Sprintf("%d voters and %d standbys", voters, standbys), func() bool {
		for _, n := range c.all() {
			if st := n.Status(); st.Role == Leader {
				return len(st.Voters) == voters && len(st.Standbys) == standbys && c.lag(st) == 0
			}
		}
		return false
	})
}

func (c *cluster) lag(st Status) (lag uint64) {
	for _, m := range append(st.Voters, st.Standbys...) {
		c.mu.Lock()
		runs := c.nodes[m.ID] != nil
		c.mu.Unlock()
		if m.ID != st.Node && runs {
			lag += m.Lag
		}
	}
	return lag
}

// timing returns the timeouts that a node currently uses for the voter with the slowest link.
func (n *node) timing() Config { return n.delays.timing(votersOf(n.running.Load().raft)...) }

// propose proposes an operation and waits for its result.
func propose(n *node, op *registry.Op) error {
	done := make(chan error, 1)
	n.Propose(op, func(err error) { done <- err })
	return <-done
}

func initOp() *registry.Op {
	return &registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("test")}}}
}

func memberOp(id string) *registry.Op {
	return &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new(id)}}}
}

func removeOp(id string) *registry.Op {
	return &registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new(id)}}}
}

// virtual runs a test in virtual time.
func virtual(t *testing.T, f func(t *testing.T)) {
	bubble.Test(t, func(t *testing.T) {
		// This cleanup runs last, and drains data that is still in flight on a slow link.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		f(t)
	})
}
