package engine

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
	"muster/p2p/tunnel"
)

const (
	testPort    = 5055
	testTimeout = time.Minute
)

func TestMain(m *testing.M) {
	if code, ok := isolatetest.RunInNetworkNamespace(); ok {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

var rigCount atomic.Int32

// rig is a test network of hosts with real TUN devices and NATs. It also simulates the daemons, which relay packets
// between the hosts.
type rig struct {
	t      *testing.T
	dir    string
	bridge string
	hosts  int

	mu    sync.Mutex
	nodes []*testNode
	cut   atomic.Bool // if set, the simulated daemons drop all relayed packets
}

type testNode struct {
	Node
	rig     *rig
	host    *hosts.Host
	dir     string
	key     *ecdh.PrivateKey
	address netip.Addr // the node's address in the cluster network
	tunnel  *Tunnel
	stop    func()

	toTunnel    atomic.Pointer[tunnel.Queue]
	unreachable atomic.Pointer[[]string]
}

func newRig(t *testing.T) *rig {
	isolatetest.Need(t, unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN)
	t.Parallel()
	dir, err := os.MkdirTemp("", "tunnel") // t.TempDir is too long for a socket's path
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	r := &rig{t: t, dir: dir, bridge: fmt.Sprintf("wan%d", rigCount.Add(1))}
	must(t, hosts.Bridge(r.bridge, ""))
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *rig) eventually(what string, condition func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			for _, n := range r.nodes {
				r.t.Logf("%s: %+v", n.ID, n.tunnel.Status())
			}
			r.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// nextHost returns a unique host name and public address.
func (r *rig) nextHost() (name, ip string) {
	r.hosts++
	return fmt.Sprintf("%s-%d", r.bridge, r.hosts), fmt.Sprintf("203.0.113.%d", r.hosts)
}

func (r *rig) keep(h *hosts.Host, err error) *hosts.Host {
	must(r.t, err)
	r.t.Cleanup(func() { must(r.t, h.Release()) })
	return h
}

// publicNode adds a node with a public address.
func (r *rig) publicNode() *testNode {
	name, ip := r.nextHost()
	h := r.keep(hosts.New(r.dir, name))
	must(r.t, h.ConnectToBridge("eth0", ip+"/24", "", nil, r.bridge))
	return r.addNode(h, ip)
}

// site is a NAT router with the private network 192.168.1.0/24.
type site struct {
	router *hosts.Host
	ip     string
}

func (r *rig) site(newRouter func(dir, name, cidr, bridge string) (*hosts.Host, error)) site {
	name, ip := r.nextHost()
	return site{r.keep(newRouter(r.dir, name, ip+"/24", r.bridge)), ip}
}

func (r *rig) privateNode(s site, ip string) *testNode {
	name, _ := r.nextHost()
	h := r.keep(hosts.New(r.dir, name))
	must(r.t, h.ConnectToBridge("eth0", ip+"/24", "192.168.1.1", s.router, "lan"))
	return r.addNode(h, ip, s.ip)
}

func (r *rig) addNode(h *hosts.Host, ips ...string) *testNode {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	must(r.t, err)
	n := &testNode{rig: r, host: h, key: key, dir: filepath.Join(r.dir, "dir-"+h.Name)}
	n.address = netip.AddrFrom4([4]byte{10, 213, byte(len(r.nodes)), 1})
	block := netip.PrefixFrom(n.address, 24).Masked()
	n.Node = Node{ID: h.Name, Key: Key(key.PublicKey().Bytes()), Blocks: []netip.Prefix{block}}
	for _, ip := range ips {
		n.Endpoints = append(n.Endpoints, netip.AddrPortFrom(netip.MustParseAddr(ip), testPort))
	}
	must(r.t, os.Mkdir(n.dir, 0o700))
	must(r.t, h.Do(func() error {
		link := &netlink.Tuntap{
			Name: "muster0", Mode: netlink.TUNTAP_MODE_TUN,
			Flags: netlink.TUNTAP_NO_PI | netlink.TUNTAP_VNET_HDR,
		}
		if err := netlink.LinkAdd(link); err != nil {
			return err
		}
		return errors.Join(netlink.LinkSetMTU(link, tunnel.MTU), hosts.SetLinkUp("muster0", n.address.String()+"/16"))
	}))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes = append(r.nodes, n)
	return n
}

func (r *rig) nodeList() (list []Node) {
	for _, n := range r.nodes {
		list = append(list, n.Node)
	}
	return list
}

// start starts all tunnels. The first node is the voter.
func (r *rig) start() {
	for _, n := range r.nodes {
		n.start()
	}
}

func (n *testNode) start() {
	t := n.rig.t
	var socket *net.UDPConn
	must(t, n.host.Do(func() (err error) {
		socket, err = net.ListenUDP("udp4", &net.UDPAddr{Port: testPort})
		return err
	}))
	control, err := net.Listen("unix", filepath.Join(n.dir, tunnel.Socket))
	must(t, err)
	n.tunnel, err = New(Config{
		Dir: n.dir, Key: n.key, Sockets: []*net.UDPConn{socket}, Control: control, Log: slog.New(slog.DiscardHandler),
		OpenDevice: func() (file *os.File, err error) {
			err = n.host.Do(func() (err error) {
				file, err = AttachDevice("muster0")
				return err
			})
			return file, err
		},
	})
	must(t, err)
	n.tunnel.SetNodes(n.rig.nodeList())
	daemon, err := net.Dial("unix", control.Addr().String())
	must(t, err)
	queue := tunnel.NewQueue(1 << 20)
	queue.Push(tunnel.Frame{Kind: tunnel.KindAttach})
	queue.Push(jsonFrame(tunnel.KindVoters, []string{n.rig.nodes[0].ID}))
	n.toTunnel.Store(queue)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := n.tunnel.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	running.Go(func() { _ = queue.Drain(ctx, daemon) })
	running.Go(func() { n.carryPackets(daemon) })
	n.stop = func() { cancel(); daemon.Close(); running.Wait() }
	t.Cleanup(n.stop)
	n.rig.eventually("the tunnel runs", func() bool {
		return n.tunnel.problem() == "" && n.tunnel.daemon.queue.Load() != nil
	})
}

func (n *testNode) carryPackets(daemon net.Conn) {
	for reader := tunnel.NewReader(daemon, tunnel.MaxMessage); ; {
		frame, err := reader.Next()
		if err != nil {
			return
		}
		if frame.Kind == tunnel.KindUnreachable {
			var ids []string
			if err := json.Unmarshal(frame.Payload, &ids); err != nil {
				n.rig.t.Error(err)
			}
			n.unreachable.Store(&ids)
		}
		if frame.Kind != tunnel.KindPacket {
			continue
		}
		n.rig.mu.Lock()
		to := n.rig.nodes[slices.IndexFunc(n.rig.nodes, func(n *testNode) bool { return n.ID == frame.Node })]
		n.rig.mu.Unlock()
		if queue := to.toTunnel.Load(); queue != nil && !n.rig.cut.Load() {
			queue.Push(tunnel.Frame{Kind: tunnel.KindPacket, Payload: frame.Payload})
		}
	}
}

// connect opens a TCP connection through the tunnel, and returns both of its ends.
func (n *testNode) connect(to *testNode) (client, server net.Conn) {
	t := n.rig.t
	t.Helper()
	var listener net.Listener
	must(t, to.host.Do(func() (err error) {
		listener, err = net.Listen("tcp4", ":0")
		return err
	}))
	defer listener.Close()
	target := netip.AddrPortFrom(to.address, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	must(t, n.host.Do(func() (err error) {
		client, err = net.DialTimeout("tcp4", target.String(), testTimeout)
		return err
	}))
	server, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	if source := server.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(); source != n.address {
		t.Errorf("the connection comes from %s, want %s", source, n.address)
	}
	return client, server
}

// transfer sends random data from one end of a connection to the other.
func transfer(t *testing.T, from, to net.Conn, size int) {
	t.Helper()
	sent, received := make([]byte, size), make([]byte, size)
	rand.Read(sent)
	deadline := time.Now().Add(testTimeout)
	must(t, errors.Join(from.SetDeadline(deadline), to.SetDeadline(deadline)))
	written := make(chan error, 1)
	go func() {
		_, err := from.Write(sent)
		written <- err
	}()
	_, err := io.ReadFull(to, received)
	must(t, errors.Join(err, <-written))
	if !bytes.Equal(sent, received) {
		t.Fatal("the data was changed in transit")
	}
}

func (n *testNode) statusOf(peer *testNode) tunnel.PeerStatus {
	for _, p := range n.tunnel.Status().Peers {
		if p.Node == peer.ID {
			return p
		}
	}
	return tunnel.PeerStatus{}
}

// awaitPath keeps a peer active until the peer is reached over the given kind of path. It returns the peer's status.
func (n *testNode) awaitPath(peer *testNode, want tunnel.Path) (status tunnel.PeerStatus) {
	n.rig.t.Helper()
	n.rig.eventually(fmt.Sprintf("the path from %s to %s is %s", n.ID, peer.ID, want), func() bool {
		n.tunnel.ensurePeer(peer.Key, true)
		status = n.statusOf(peer)
		return status.Path == want
	})
	return status
}
