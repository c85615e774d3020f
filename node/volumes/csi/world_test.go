package csi

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/volume/csi"
	"muster/isolate/volume/csi/csitest"
	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// world is a cluster of real Steps and Catalogs in virtual time. The network, Raft and the plugin are simulated.
type world struct {
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup

	mu      sync.Mutex
	cluster string // the cluster's ID
	random  *rand.Rand
	faulty  bool                // messages and writes are delayed and lost
	failing map[string]rpc.Code // methods that the plugin fails
	storage csitest.Storage
	entries map[string][]byte
	leader  *term
	nodes   map[string]*testNode
	gone    map[string]bool // by agent ID
}

type testNode struct {
	w         *world
	name, dir string
	plugin    string // the plugin's type

	// Guarded by w.mu.
	agent           string
	daemon          *daemon // nil while the daemon is down
	cut, pluginDown bool
}

type daemon struct {
	*csi.Step
	firstTerm uint64 // the daemon never follows an earlier leader
	ctx       context.Context
	kill      context.CancelFunc
	running   sync.WaitGroup
}

var discard = slog.New(slog.DiscardHandler)

// newWorld starts a node for each plugin type. The nodes are called a, b, c and so on, and are their own zones.
func newWorld(t *testing.T, seed uint64, plugins ...string) *world {
	ctx, cancel := context.WithCancel(t.Context())
	w := &world{
		t: t, ctx: ctx, random: rand.New(rand.NewPCG(seed, 0)),
		entries: map[string][]byte{}, nodes: map[string]*testNode{}, gone: map[string]bool{},
	}
	for i, plugin := range plugins {
		name := string(rune('a' + i))
		w.nodes[name] = &testNode{w: w, name: name, agent: name, dir: t.TempDir(), plugin: plugin}
	}
	w.elect()
	for _, n := range w.nodes {
		n.startDaemon()
	}
	t.Cleanup(func() {
		cancel()
		for _, n := range w.nodes {
			n.killDaemon()
		}
		w.running.Wait()
		for _, v := range w.storage.Violations {
			t.Error(v)
		}
	})
	time.Sleep(time.Second)
	return w
}

func locked[T any](w *world, read func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return read()
}

func (w *world) do(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) intN(n int) int { return locked(w, func() int { return w.random.IntN(n) }) }

func (w *world) fault(oneIn int) bool {
	return locked(w, func() bool { return w.faulty && w.random.IntN(oneIn) == 0 })
}

func (w *world) sleep(ctx context.Context, most time.Duration) error {
	select {
	case <-time.After(time.Duration(1 + w.intN(int(most)))):
	case <-ctx.Done():
	}
	return ctx.Err()
}

var errLost = errors.New("the message was lost")

// send delivers a request. It may be lost, may be handled long after the sender has stopped waiting, and may lose its
// response.
func send[T any](ctx context.Context, w *world, handle func() (T, error)) (out T, err error) {
	if err := w.sleep(ctx, 20*time.Millisecond); err != nil || w.fault(30) {
		return out, errLost
	}
	if w.fault(15) {
		w.running.Go(func() {
			if w.sleep(w.ctx, time.Minute) == nil {
				_, _ = handle() // nobody waits for the response
			}
		})
		return out, errLost
	}
	result, err := handle()
	if w.sleep(ctx, 20*time.Millisecond) != nil || w.fault(30) {
		return out, errLost
	}
	return result, err
}

// term is one leader. It keeps running for a while after it has been replaced.
type term struct {
	*Catalog
	w    *world
	stop context.CancelFunc
}

func (w *world) elect() {
	ctx, cancel := context.WithCancel(w.ctx)
	next, number := &term{w: w, stop: cancel}, uint64(1)
	w.do(func() {
		if old := w.leader; old != nil {
			number = old.term + 1
			w.running.Go(func() { defer old.stop(); _ = w.sleep(w.ctx, 30*time.Second) })
		}
		next.Catalog, w.leader = New(next, number, maps.Clone(w.entries), discard), next
	})
	w.running.Go(func() { next.Run(ctx) })
}

func (w *world) catalog() *term { return locked(w, func() *term { return w.leader }) }

func (t *term) Commit(ctx context.Context, op *registry.Op) (err error) {
	if t.w.sleep(ctx, 20*time.Millisecond) != nil || t.w.fault(30) {
		return errLost
	}
	t.w.do(func() {
		if t.w.leader != t {
			err = errors.New("not the leader")
			return
		}
		for _, e := range op.GetUpdateEntries().GetEntries() {
			if t.w.entries[e.GetKey()] = e.Value; e.Value == nil {
				delete(t.w.entries, e.GetKey())
			}
		}
	})
	if t.w.sleep(ctx, 20*time.Millisecond) != nil || t.w.fault(30) {
		return errLost
	}
	return err
}

func (t *term) reach(peer string) *daemon {
	return locked(t.w, func() *daemon {
		if n := t.w.nodes[peer]; !n.cut {
			return n.daemon
		}
		return nil
	})
}

func (t *term) ID() string         { return locked(t.w, func() string { return t.w.cluster }) }
func (t *term) Pool(string) string { return "default" }

func (t *term) Alive(peer string) bool { return t.reach(peer) != nil }
func (t *term) Gone(n Node) bool       { return locked(t.w, func() bool { return t.w.gone[n.Agent] }) }

func (t *term) Secret(name string) ([]byte, error) {
	return map[string][]byte{"/cluster": []byte("from the cluster")}[name], nil
}

// callNode sends a request to the daemon that runs now. If that is killed, the request is lost with the connection.
func callNode[T any](ctx context.Context, t *term, peer string, handle func(*daemon) (T, error)) (out T, err error) {
	d := t.reach(peer)
	if d == nil || t.term < d.firstTerm {
		return out, errLost
	}
	return send(ctx, t.w, func() (out T, err error) {
		if d.ctx.Err() != nil {
			return out, errLost
		}
		return handle(d)
	})
}

func (t *term) HoldsVolumes(ctx context.Context, peer, container string) (bool, error) {
	return callNode(ctx, t, peer, func(d *daemon) (bool, error) { return d.HoldsVolumes(isolate.ID(container)), nil })
}

func (t *term) CallController(ctx context.Context, peer string, call protocol.ControllerCall) ([]byte, error) {
	return callNode(ctx, t, peer, func(d *daemon) ([]byte, error) { return d.CallController(d.ctx, call) })
}

func callLeader[T any](ctx context.Context, n *testNode, handle func(*Catalog, Node) (T, error)) (out T, err error) {
	leader := n.w.catalog()
	if !leader.Alive(n.name) {
		return out, errLost
	}
	from := locked(n.w, func() Node { return Node{Peer: n.name, Name: n.name, Agent: n.agent} })
	return send(ctx, n.w, func() (T, error) { return handle(leader.Catalog, from) })
}

func (n *testNode) Claim(ctx context.Context, r protocol.ClaimRequest) (protocol.Grant, error) {
	return callLeader(ctx, n, func(c *Catalog, from Node) (protocol.Grant, error) { return c.Claim(n.w.ctx, from, r) })
}

func (n *testNode) Release(ctx context.Context, id isolate.ID) error {
	_, err := callLeader(ctx, n, func(c *Catalog, _ Node) (any, error) {
		return nil,
			c.Release(n.w.ctx, n.name, string(id))
	})
	return err
}

func (n *testNode) Report(ctx context.Context, plugins []protocol.PluginStatus) error {
	_, err := callLeader(ctx, n, func(c *Catalog, from Node) (any, error) { c.Report(from, plugins); return nil, nil })
	return err
}

func (n *testNode) Session() string {
	return locked(n.w, func() string { return n.agent + time.Duration(n.w.leader.term).String() })
}

// dial connects a daemon to the node's plugin. A call fails before or after its effect if the daemon is killed.
func (n *testNode) dial(d *daemon) rpc.Caller {
	return func(ctx context.Context, method string, request, response proto.Message) (err error) {
		down := &rpc.Error{Method: method, Code: rpc.Unavailable, Message: "the plugin is down"}
		if n.w.sleep(ctx, 20*time.Millisecond) != nil || locked(n.w, func() bool { return n.pluginDown }) {
			return down
		}
		var result proto.Message
		n.w.do(func() {
			if code := n.w.failing[method]; code != 0 {
				err = &rpc.Error{Method: method, Code: code}
			} else if err = down; d.ctx.Err() == nil {
				decode := func(m proto.Message) error { proto.Merge(m, request); return nil }
				result, err = n.w.storage.Call(csitest.Instance{Node: n.name, Zone: n.name}, method, decode)
			}
		})
		if err != nil {
			return err
		}
		if n.w.sleep(ctx, 20*time.Millisecond) != nil || n.w.fault(100) {
			return down
		}
		body, err := proto.Marshal(result)
		return errors.Join(err, proto.Unmarshal(body, response))
	}
}

func (n *testNode) startDaemon() *daemon {
	d := &daemon{firstTerm: n.w.catalog().term}
	d.ctx, d.kill = context.WithCancel(n.w.ctx)
	step, err := csi.New(csi.Config{
		Dir: n.dir, AllowPlugins: true, Dial: func(string) rpc.Caller { return n.dial(d) },
		Secret: func(s *mesos.Secret) ([]byte, error) {
			return append(s.GetValue().GetData(), s.GetReference().GetName()...), nil
		},
	}, discard)
	if err != nil {
		n.w.t.Fatal(err)
	}
	d.Step = step
	d.SetCluster(n)
	if n.plugin != "" && !d.RunsPlugin("plugin") {
		source := &mesos.Volume_Source{DockerVolume: &mesos.Volume_Source_DockerVolume{
			Driver: new(csi.PluginDriver), Name: new("test"),
			DriverOptions: &mesos.Parameters{Parameter: []*mesos.Parameter{{Key: new("type"), Value: &n.plugin}}},
		}}
		if err := d.Prepare(d.ctx, specOf("plugin", source, false)); err != nil {
			n.w.t.Fatal(err)
		}
	}
	n.w.do(func() { n.daemon = d })
	d.running.Go(func() { d.Run(d.ctx) })
	return d
}

func (n *testNode) killDaemon() {
	var d *daemon
	if n.w.do(func() { d, n.daemon = n.daemon, nil }); d != nil {
		d.kill()
		d.running.Wait()
	}
}

func specOf(id string, source *mesos.Volume_Source, readOnly bool) *isolate.Spec {
	v := &mesos.Volume{ContainerPath: new("/data"), Mode: mesos.Volume_RW.Enum(), Source: source}
	if readOnly {
		v.Mode = mesos.Volume_RO.Enum()
	}
	return &isolate.Spec{ID: isolate.ID(id), Container: &mesos.ContainerInfo{Volumes: []*mesos.Volume{v}}}
}

func sourceOf(volume string, mode protocol.AccessMode) *mesos.Volume_Source {
	number := mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_Mode(
		mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode_Mode_value[string(mode)])
	return &mesos.Volume_Source{Type: mesos.Volume_Source_CSI_VOLUME.Enum(), CsiVolume: &mesos.Volume_Source_CSIVolume{
		PluginName: new("test"), StaticProvisioning: &mesos.Volume_Source_CSIVolume_StaticProvisioning{
			VolumeId: &volume, VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{
				AccessMode: &mesos.Volume_Source_CSIVolume_VolumeCapability_AccessMode{Mode: &number},
			},
		},
	}}
}

func definition(name string, mode protocol.AccessMode) Definition {
	return Definition{Plugin: "test", Name: name, Capability: protocol.Capability{AccessMode: mode}}
}

func (w *world) create(d Definition) {
	w.t.Helper()
	if _, err := w.catalog().Put(w.ctx, d); err != nil {
		w.t.Fatal(err)
	}
}
