package paths

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/network/companion"
	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
	"muster/p2p/tunnel"
)

type fixedMap netmap.Map

func (m *fixedMap) Map() (*netmap.Map, <-chan struct{}) { return (*netmap.Map)(m), nil }

type changingMap struct{ atomic.Pointer[netmap.Map] }

func (m *changingMap) Map() (*netmap.Map, <-chan struct{}) { return m.Load(), nil }

// workerMesh simulates a long-running cluster, in which workers are not connected to each other. It reports two workers
// as connected only after one has dialed the other.
type workerMesh struct {
	*p2p.Mesh
	connectable chan struct{} // dials to workers block until this channel is closed
	dialed      sync.Map
	fallbacks   sync.Map
}

func (m *workerMesh) AddFallbackAddresses(p identity.PeerID, at []netip.AddrPort) error {
	m.fallbacks.Store(p, at)
	return nil
}

func (m *workerMesh) isWorkerLink(to identity.PeerID) bool {
	return !m.Directory().IsVoter(to) && !m.Directory().IsVoter(m.ID())
}

func (m *workerMesh) ConnectionType(to identity.PeerID) string {
	if _, dialed := m.dialed.Load(to); m.isWorkerLink(to) && !dialed {
		return ""
	}
	return m.Mesh.ConnectionType(to)
}

func (m *workerMesh) DialEarly(ctx context.Context, to identity.PeerID, protocol string) (host.Stream, error) {
	if m.isWorkerLink(to) {
		if _, located := m.fallbacks.Load(to); !located {
			return nil, host.ErrUnreachable
		}
		select {
		case <-m.connectable:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	m.dialed.Store(to, true)
	return m.Mesh.DialEarly(ctx, to, protocol)
}

// testNode is a Paths connected to a fake tunnel process.
type testNode struct {
	*Paths
	id      string
	local   changingMap
	process net.Conn
	packets chan string
	entries sync.Map // the signed entries that it has received, by peer
}

func startNode(t *testing.T, mesh Mesh, id identity.PeerID, m *fixedMap) *testNode {
	dir := t.TempDir()
	listener, err := companion.ListenUnix("unix", dir, tunnel.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	defer os.Remove(filepath.Join(dir, tunnel.Socket))
	n := &testNode{id: string(id), packets: make(chan string, 1)}
	log := slog.New(slog.DiscardHandler)
	accept := func(_ context.Context, peer netmap.NodeID, signed []byte) error {
		n.entries.Store(string(peer), string(signed))
		return nil
	}
	n.local.Store((*netmap.Map)(m))
	n.Paths = New(Config{
		Dir: dir, Mesh: mesh, Local: &n.local, Binary: strings.NewReader(""), Log: log, AcceptEntry: accept,
	})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { n.Run(t.Context()) })
	if n.process, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	running.Go(func() {
		defer n.process.Close()
		for reader := tunnel.NewReader(n.process, tunnel.MaxMessage); ; {
			frame, err := reader.Next()
			if err != nil {
				return
			}
			if frame.Kind == tunnel.KindPacket {
				select {
				case n.packets <- string(frame.Payload):
				default:
				}
			}
		}
	})
	return n
}

func (n *testNode) write(t *testing.T, frame tunnel.Frame) {
	t.Helper()
	if _, err := n.process.Write(frame.Append(nil)); err != nil {
		t.Fatal(err)
	}
}

// deliver repeats a packet until it arrives.
func (n *testNode) deliver(t *testing.T, to *testNode, packet string) {
	t.Helper()
	for timeout := time.After(time.Minute); ; {
		n.write(t, tunnel.Frame{Kind: tunnel.KindPacket, Node: to.id, Payload: []byte(packet)})
		select {
		case got := <-to.packets:
			if got == packet {
				return
			}
		case <-time.After(20 * time.Millisecond):
		case <-timeout:
			t.Fatalf("the packet %q did not arrive", packet)
		}
	}
}

func TestPacketsPassThroughAVoterUntilThereIsAConnection(t *testing.T) {
	cluster := p2ptest.New(t, 3, nil)
	cluster.Lead(0, 1, 0)
	m := &fixedMap{Nodes: map[netmap.NodeID]*netmap.Node{}, SignedEntry: []byte("signed")}
	for i := range cluster.Len() {
		m.Nodes[netmap.NodeID(cluster.Mesh(i).ID())] = &netmap.Node{}
	}
	connectable := make(chan struct{})
	var nodes []*testNode
	for i := range cluster.Len() {
		mesh := &workerMesh{Mesh: cluster.Mesh(i), connectable: connectable}
		nodes = append(nodes, startNode(t, mesh, mesh.ID(), m))
	}
	nodes[1].deliver(t, nodes[0], "to the voter")
	nodes[1].deliver(t, nodes[2], "through the voter")
	nodes[2].deliver(t, nodes[1], "back through the voter")

	cluster.Stop(0)
	close(connectable)
	nodes[1].deliver(t, nodes[2], "over a connection of its own")
	if got, _ := nodes[2].entries.Load(nodes[1].id); got != "signed" {
		t.Errorf("the stream began with the entry %v", got)
	}
}

func TestUnreachablePeersAndAMissingProcessAreReported(t *testing.T) {
	mesh := p2ptest.New(t, 1, nil).Mesh(0)
	n := startNode(t, mesh, mesh.ID(), &fixedMap{})
	for _, step := range []struct {
		report string
		want   map[netmap.NodeID]bool
	}{{`["a","b"]`, map[netmap.NodeID]bool{"a": true, "b": true}}, {`null`, nil}} {
		_, changed := n.Unreachable()
		n.write(t, tunnel.Frame{Kind: tunnel.KindUnreachable, Payload: []byte(step.report)})
		<-changed
		if got, _ := n.Unreachable(); !maps.Equal(got, step.want) {
			t.Errorf("got %v after the report %s", got, step.report)
		}
	}
	const want = "muster-net is not running" // the test no longer accepts connections
	if status, probe := n.Status(t.Context()), n.Probe(t.Context(), "a"); status.Error != want || probe.Error != want {
		t.Errorf("got the errors %q and %q", status.Error, probe.Error)
	}
}

// connectPair opens a stream between two nodes with the given endpoints. The cluster network uses 127.9.0.0/16.
func connectPair(t *testing.T, endpoints ...netip.AddrPort) (from, to *testNode, mesh *workerMesh) {
	cluster := p2ptest.New(t, 2, nil)
	cluster.Lead(0, 1, 0)
	m := &fixedMap{Nodes: map[netmap.NodeID]*netmap.Node{}, SignedEntry: []byte("signed")}
	m.Ranges.Tasks = []netip.Prefix{netip.MustParsePrefix("127.9.0.0/16")}
	for i := range cluster.Len() {
		m.Nodes[netmap.NodeID(cluster.Mesh(i).ID())] = &netmap.Node{Endpoints: endpoints}
	}
	mesh = &workerMesh{Mesh: cluster.Mesh(0)}
	from, to = startNode(t, mesh, mesh.ID(), m), startNode(t, cluster.Mesh(1), cluster.Mesh(1).ID(), m)
	from.deliver(t, to, "first")
	return from, to, mesh
}

func TestEntryIsUsedWhenThePeerDropsOutOfTheMap(t *testing.T) {
	from, to, _ := connectPair(t)
	to.entries.Clear()
	to.local.Store(&netmap.Map{})
	from.deliver(t, to, "second")
	if got, _ := to.entries.Load(from.id); got != "signed" {
		t.Errorf("got the entry %v", got)
	}
}

func TestFallbackAddressesExcludeTheClusterNetwork(t *testing.T) {
	outside := netip.MustParseAddrPort("127.8.0.1:1")
	_, to, mesh := connectPair(t, netip.MustParseAddrPort("127.9.0.1:1"), outside)
	got, _ := mesh.fallbacks.Load(identity.PeerID(to.id))
	if !slices.Equal(got.([]netip.AddrPort), []netip.AddrPort{outside}) {
		t.Errorf("got %v, want only %v", got, outside)
	}
}
