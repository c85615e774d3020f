package nodetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent"
	"muster/node/agent/checkpoint"
	"muster/node/gateway"
	"muster/node/link"
	"muster/node/master"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// The mesh's protocols.
const (
	raftProtocol    = "raft"
	agentProtocol   = "agent"
	gatewayProtocol = "gateway"
)

// node is a simulated machine. It holds the state that survives a restart of the daemon.
type node struct {
	c      *cluster
	id     string
	dir    string
	driver *isolatetest.Driver
	skew   atomic.Int64 // clock offset in nanoseconds
	full   atomic.Bool  // the agent's disk is full

	mu  sync.Mutex
	run *daemon // nil while the node is down
}

func (n *node) running() *daemon {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.run
}

func (n *node) wall() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) }

// daemon is one run of a simulated node's process. Its components are wired together as in package node.
type daemon struct {
	*node
	ctx   context.Context // canceled when the process exits
	stop  context.CancelFunc
	since time.Time
	known *directory
	ended chan error

	quorum   *consensus.Quorum
	master   *master.Master
	agent    *agent.Agent
	gateway  *gateway.Gateway
	agents   *link.Uplink[*protocol.AgentToMaster, *protocol.MasterToAgent]
	gateways *link.Uplink[*protocol.GatewayToMaster, *protocol.MasterToGateway]
	views    *link.Views
	fence    *fence

	mu       sync.Mutex
	left     int // number of side effects until the simulated crash; negative means no crash
	isKilled bool
	resign   context.CancelFunc // ends the current leadership term
}

var errKilled = errors.New("killed")

// start runs a daemon on the node's existing state. If any operations are given, it bootstraps a new cluster with them.
func (n *node) start(found ...*registry.Op) error {
	log := n.c.log(n.id)
	ctx, stop := context.WithCancel(context.Background())
	d := &daemon{node: n, ctx: ctx, stop: stop, since: time.Now(), known: newDirectory(), ended: make(chan error, 1), left: -1}
	var err error
	d.quorum, err = consensus.New(consensus.Config{
		Node: n.id, Dir: filepath.Join(n.dir, "quorum"), Nodes: d.electable, OnLead: d.lead, Log: log,
	}, consensus.Transport{Dial: func(ctx context.Context, peer string) (net.Conn, error) {
		return d.dial(ctx, peer, raftProtocol)
	}, Listener: n.c.net.listen(n.id, raftProtocol), PeerExited: func(_ context.Context, peer string) bool { return n.c.net.ended(n.id, peer) }})
	if err != nil {
		return err
	}
	if len(found) > 0 {
		if err := d.quorum.Bootstrap(found...); err != nil {
			return err
		}
	}
	d.master = master.New(master.Config{Core: policy, WallClock: n.wall, Info: func(id string) *mesos.MasterInfo {
		return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(1), Port: proto.Uint32(5050), Hostname: &n.id}
	}}, d.quorum, log)
	stream := func(ctx context.Context, peer, protocol string) (link.Stream, error) {
		return d.dial(ctx, peer, protocol)
	}
	d.agents = link.NewUplink(n.id, agentProtocol, d.known, stream, d.master.AgentAcceptor(), log)
	d.gateways = link.NewUplink(n.id, gatewayProtocol, d.known, stream, d.master.GatewayAcceptor(), log)
	d.views = link.NewViews(n.id, d.known, stream, d.master.Leading, log)
	d.gateway = gateway.New(d.gateways, d.views.Observe, log)
	no := false
	d.agent, err = agent.New(agent.Config{
		Dir: filepath.Join(n.dir, "agent"), Hostname: n.id, IP: "10.0.0.1", Port: 5051, CPUs: 4, SwitchUser: &no, Concurrency: 4,
		Resources: "cpus:4;mem:4096;disk:1000;ports:[31000-31010]", WrapJournal: func(f checkpoint.File) checkpoint.File { return disk{f, d} },
	}, faultyDriver{n.driver, d}, nil, faultyUplink{d}, log)
	if err != nil {
		return err
	}
	d.fence = &fence{Handler: d.agent, d: d}
	d.serve()
	n.mu.Lock()
	n.run = d
	n.mu.Unlock()
	go d.live()
	return nil
}

// policy is the master configuration for simulations. Its timeouts are shorter than the defaults, so that they expire
// during a test run.
var policy = offers.Config{
	AgentHeartbeat: time.Second, AgentTimeout: 3 * time.Second, ReregisterTimeout: 5 * time.Second, OfferTimeout: 20 * time.Second,
}

func (d *daemon) dial(ctx context.Context, peer, protocol string) (*conn, error) {
	return d.c.net.dial(ctx, d.id, peer, protocol)
}

// serve accepts links from other nodes.
func (d *daemon) serve() {
	take := func(protocol string, run func(link.Stream, string) error) {
		d.c.net.serve(d.id, protocol, func(s net.Conn) { go run(s, s.RemoteAddr().String()) })
	}
	take(agentProtocol, func(s link.Stream, peer string) error {
		return link.Serve(d.ctx, s, peer, d.master.AgentAcceptor())
	})
	take(gatewayProtocol, func(s link.Stream, peer string) error { return link.Serve(d.ctx, s, peer, d.master.GatewayAcceptor()) })
	take(link.ViewProtocol, func(s link.Stream, _ string) error { return link.ServeView(d.ctx, s, d.master.Leading) })
}

func (d *daemon) live() {
	g, ctx := errgroup.WithContext(d.ctx)
	g.Go(func() error { return d.quorum.Run(ctx) })
	g.Go(func() error { return d.announceLoop(ctx) })
	g.Go(func() error { return d.agent.Run(ctx) })
	g.Go(func() error { return d.agents.Run(ctx, d.fence) })
	g.Go(func() error { return d.gateways.Run(ctx, d.gateway) })
	g.Go(func() error { return d.views.Run(ctx) })
	d.ended <- g.Wait()
}

// lead runs the master until this node loses or resigns the leadership.
func (d *daemon) lead(ctx context.Context, term uint64, facts *registry.State) {
	ctx, resign := context.WithCancel(ctx)
	defer resign()
	d.mu.Lock()
	d.resign = resign
	d.mu.Unlock()
	d.c.truth.leads(d.id, term)
	d.announce()
	d.master.Lead(ctx, term, facts)
}

func (d *daemon) stepDown() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.resign != nil {
		d.resign()
	}
}

func (d *daemon) announce() {
	s := d.quorum.Status()
	if s.Role != consensus.Leader {
		return
	}
	l := announcement{Peer: d.id, Term: s.Term, at: time.Now()}
	for _, v := range s.Voters {
		l.voters = append(l.voters, v.ID)
	}
	if known, _ := d.known.last(); known.Term != s.Term || !slices.Equal(known.voters, l.voters) {
		d.known.receive(l)
	}
}

// announceLoop announces the leader to other nodes at every change and once a second, and passes their announcements to
// the quorum.
func (d *daemon) announceLoop(ctx context.Context) error {
	beat := time.NewTicker(time.Second)
	defer beat.Stop()
	for {
		quorum, directory := d.quorum.Changed(), d.known.Changed()
		if _, term := d.master.Leading(); term != 0 {
			d.announce()
		}
		if l, ok := d.known.last(); ok {
			d.quorum.ObserveLeader(l.Term, l.Peer, l.voters)
			d.c.gossip(d.id, l)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-quorum:
		case <-directory:
		case <-beat.C:
		}
	}
}

// electable returns the nodes that are running and reachable.
func (d *daemon) electable() []elect.Node {
	var out []elect.Node
	for _, o := range d.c.nodes {
		if r := o.running(); r != nil {
			alive := d.c.net.open(direction{d.id, o.id}) && d.c.net.open(direction{o.id, d.id})
			st := r.quorum.Status()
			out = append(out, elect.Node{ID: o.id, Alive: alive && st.Fault == nil, Eligible: true, Since: r.since, Lost: st.LogLost})
		}
	}
	return out
}

// end stops the daemon gracefully.
func (n *node) end() {
	n.mu.Lock()
	d := n.run
	n.run = nil
	n.mu.Unlock()
	d.stop()
	err := <-d.ended
	n.c.net.end(n.id, false)
	if err != nil && !d.killed() && !errors.Is(err, syscall.ENOSPC) {
		n.c.truth.violation("%s ended with %v", n.id, err)
	}
}

// kill simulates a crash of the process, or a power failure if silently is set. The effects argument lets the agent
// perform up to that many more side effects first. Nothing that the process does after the crash has any effect.
func (n *node) kill(effects int, silently bool) {
	d := n.running()
	d.mu.Lock()
	d.left = effects
	d.mu.Unlock()
	for range 20 {
		if d.killed() {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	n.die(silently)
	n.end()
}

// die simulates an immediate crash. The daemon's goroutines keep running until the daemon is stopped, but they have no
// effect.
func (n *node) die(silently bool) {
	d := n.running()
	d.mu.Lock()
	d.isKilled = true
	d.mu.Unlock()
	n.c.net.end(n.id, silently)
}

func (d *daemon) killed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.isKilled
}

// effect counts one side effect of the agent, and reports whether the simulated process is still alive to perform it.
func (d *daemon) effect() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.left == 0 {
		d.isKilled = true
	}
	d.left--
	return !d.isKilled
}

// faultyDriver is the agent's container driver, which stops working when the process is killed.
type faultyDriver struct {
	*isolatetest.Driver
	d *daemon
}

func (h faultyDriver) Start(ctx context.Context, s isolate.Spec) (isolate.Status, error) {
	if !h.d.effect() {
		<-ctx.Done()
		return isolate.Status{}, errKilled
	}
	_, held := h.Spec(s.ID)
	st, err := h.Driver.Start(ctx, s)
	if err == nil && !held {
		h.d.c.truth.started(h.d.node, s)
	}
	return st, err
}

func (h faultyDriver) Signal(id isolate.ID, sig int, all bool) error {
	if !h.d.effect() {
		return errKilled
	}
	return h.Driver.Signal(id, sig, all)
}

func (h faultyDriver) Destroy(ctx context.Context, id isolate.ID) error {
	if !h.d.effect() {
		return errKilled
	}
	return h.Driver.Destroy(ctx, id)
}

// faultyUplink is the agent's uplink, which stops working when the process is killed.
type faultyUplink struct{ d *daemon }

func (m faultyUplink) Send(msg *protocol.AgentToMaster) error {
	if !m.d.effect() {
		return errKilled
	}
	if r := m.d.c.broken.Load(); r != nil && r.lost != nil && r.lost(msg) {
		return nil
	}
	return m.d.agents.Send(msg)
}

// disk simulates a torn write when the process is killed during a write.
type disk struct {
	checkpoint.File
	d *daemon
}

func (f disk) Write(b []byte) (int, error) {
	if f.d.killed() {
		return 0, errKilled
	}
	if f.d.full.Load() {
		return 0, syscall.ENOSPC
	}
	if !f.d.effect() {
		n, err := f.File.Write(b[:len(b)/2])
		return n, errors.Join(err, io.ErrShortWrite)
	}
	return f.File.Write(b)
}

func (f disk) Truncate(size int64) error {
	if f.d.killed() {
		return errKilled
	}
	return f.File.Truncate(size)
}

func (f disk) Sync() error {
	if !f.d.effect() {
		return errKilled
	}
	return f.File.Sync()
}

// fence wraps the agent and checks that it never accepts a message from a leader with an outdated term.
type fence struct {
	link.Handler[*protocol.MasterToAgent]
	d       *daemon
	highest atomic.Uint64
}

func (f *fence) Connected(term uint64) {
	f.highest.Store(max(term, f.highest.Load()))
	f.Handler.Connected(term)
}

func (f *fence) Receive(m *protocol.MasterToAgent) error {
	term, user := m.GetTerm(), f.Handler
	if r := f.d.c.broken.Load(); r != nil && r.order != nil {
		if m = r.order(m, f.highest.Load()); m == nil {
			return nil
		}
	}
	err := user.Receive(m)
	if seen := f.highest.Load(); err == nil && term < seen {
		f.d.c.truth.violation("I1: the agent of %s accepted a message from term %d after it had seen term %d",
			f.d.id, term, seen)
	}
	f.highest.Store(max(term, f.highest.Load()))
	return err
}

// directory holds a node's knowledge of the leader.
type directory struct {
	mu      sync.Mutex
	now     announcement
	changed chan struct{}
}

// announcement names the leader and the voters.
type announcement struct {
	link.Leadership
	voters []string
	at     time.Time
}

func newDirectory() *directory { return &directory{changed: make(chan struct{})} }

func (d *directory) receive(l announcement) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if l.Term < d.now.Term || l.Term == d.now.Term && !l.at.After(d.now.at) {
		return
	}
	d.now = l
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *directory) last() (announcement, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.now, d.now.Term > 0
}

func (d *directory) Leader() (link.Leadership, bool) {
	l, ok := d.last()
	return l.Leadership, ok
}

// Followers returns a small cluster size, so that nodes connect to a new leader without delay.
func (d *directory) Followers() int { return 3 }

func (d *directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// cluster is a set of nodes on one network, with an observer of their behavior.
type cluster struct {
	net   *network
	nodes []*node
	truth *truth

	broken atomic.Pointer[rules] // nil unless the test violates an invariant
}

// rules holds the hooks with which tests violate invariants.
type rules struct {
	order func(m *protocol.MasterToAgent, highest uint64) *protocol.MasterToAgent // rewrites a message to an agent; a nil result drops it
	lost  func(*protocol.AgentToMaster) bool                                      // selects the agent's messages to drop
}

func newCluster(dir string, size int, seed uint64) *cluster {
	c := &cluster{net: newNetwork(seed), truth: newTruth()}
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		c.nodes = append(c.nodes, &node{c: c, id: id, dir: filepath.Join(dir, id), driver: isolatetest.NewDriver(nil)})
	}
	return c
}

func (c *cluster) log(node string) *slog.Logger {
	if os.Getenv("NODETEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", node)
}

// gossip delivers one node's announcement to all reachable nodes.
func (c *cluster) gossip(from string, l announcement) {
	for _, o := range c.nodes {
		if o.id == from || !c.net.open(direction{from, o.id}) {
			continue
		}
		time.AfterFunc(c.net.delay(direction{from, o.id}), func() {
			if d := o.running(); d != nil {
				d.known.receive(l)
			}
		})
	}
}

// leader returns the daemon that runs a master with the highest term, or nil if there is none.
func (c *cluster) leader() *daemon {
	var leader *daemon
	var highest uint64
	for _, n := range c.nodes {
		if d := n.running(); d != nil {
			if _, term := d.master.Leading(); term > highest {
				leader, highest = d, term
			}
		}
	}
	return leader
}
