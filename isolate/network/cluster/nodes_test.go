package cluster_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
	"muster/isolate/network/netns"
	"muster/isolate/runc/state"
)

func TestMain(m *testing.M) {
	if code, ok := isolatetest.RunInNetworkNamespace(); ok {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

var (
	ip       = netip.MustParseAddr
	prefix   = netip.MustParsePrefix
	endpoint = netip.MustParseAddrPort
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// place is the context in which a test creates sockets: a network namespace, and optionally a cgroup.
type place struct {
	t         testing.TB
	name      string
	namespace string
	cgroup    string // directory in the unified hierarchy
	bind      string // source address of client sockets; "" lets the kernel choose
	client    string // address that client sockets pass to SetClientAddress, if any
}

func newPlace(t testing.TB, name string) place {
	t.Helper()
	p := place{t: t, name: name, namespace: filepath.Join(t.TempDir(), name)}
	must(t, netns.Create(p.namespace, func() error { return configure("lo", "") }))
	t.Cleanup(func() { must(t, netns.Release(p.namespace)) })
	return p
}

// configure brings a network device up. If cidr is not empty, it first assigns that address to the device.
func configure(device, cidr string) error {
	link, err := netlink.LinkByName(device)
	if err == nil && cidr != "" {
		err = netlink.AddrAdd(link, &netlink.Addr{IPNet: ipNet(cidr), Flags: unix.IFA_F_NODAD})
	}
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(link)
}

func ipNet(cidr string) *net.IPNet {
	p := prefix(cidr)
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// do calls f in the place's network namespace and cgroup. A socket belongs to the cgroup of the process that creates
// it, so the whole test process moves to that cgroup for the duration of the call.
func (p place) do(f func() error) {
	p.t.Helper()
	if p.cgroup != "" {
		own, err := os.ReadFile("/proc/self/cgroup")
		must(p.t, err)
		_, path, _ := strings.Cut("\n"+string(own), "\n0::")
		path, _, _ = strings.Cut(path, "\n")
		move := func(dir string) { must(p.t, os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0)) }
		move(p.cgroup)
		defer move(filepath.Join(unifiedHierarchy(p.t), path))
	}
	must(p.t, netns.Do(p.namespace, f))
}

func unifiedHierarchy(t testing.TB) string {
	roots, err := state.Hierarchies()
	must(t, err)
	return roots[""]
}

func (p place) route(cidr, via string) {
	p.t.Helper()
	p.do(func() error { return netlink.RouteAdd(&netlink.Route{Dst: ipNet(cidr), Gw: net.ParseIP(via)}) })
}

// serve runs TCP and UDP servers at an address. They reply to each message with the place's name and the client's
// address. It returns their sockets.
func (p place) serve(at string) []syscall.Conn {
	p.t.Helper()
	version := "4"
	if strings.HasPrefix(at, "[") {
		version = "6"
	}
	var stream net.Listener
	var packets net.PacketConn
	p.do(func() (err error) {
		if stream, err = net.Listen("tcp"+version, at); err == nil {
			packets, err = net.ListenPacket("udp"+version, at)
		}
		return err
	})
	p.t.Cleanup(func() { stream.Close(); packets.Close() })
	reply := func(to net.Addr) []byte { return []byte(p.name + " to " + endpoint(to.String()).Addr().String()) }
	go func() {
		for c, err := stream.Accept(); err == nil; c, err = stream.Accept() {
			defer c.Close()
			go func() {
				for _, err := c.Read(make([]byte, 1)); err == nil; _, err = c.Read(make([]byte, 1)) {
					c.Write(reply(c.RemoteAddr()))
				}
			}()
		}
	}()
	go func() {
		for buf := make([]byte, 4096); ; {
			_, from, err := packets.ReadFrom(buf)
			if err != nil {
				return
			}
			packets.WriteTo(reply(from), from)
		}
	}()
	return []syscall.Conn{stream.(*net.TCPListener), packets.(*net.UDPConn)}
}

// socket is a connected TCP or UDP socket. A TCP socket may still be connecting.
type socket struct {
	*os.File
	err error // from connect
}

func (p place) connect(protocol, to string) socket {
	p.t.Helper()
	kind := map[string]int{"tcp": unix.SOCK_STREAM, "udp": unix.SOCK_DGRAM}[protocol]
	fd, domain := 0, unix.AF_INET
	if endpoint(to).Addr().Is6() {
		domain = unix.AF_INET6
	}
	p.do(func() (err error) {
		fd, err = unix.Socket(domain, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err == nil && p.bind != "" {
			err = unix.Bind(fd, socketAddress(netip.AddrPortFrom(ip(p.bind), 0)))
		}
		return err
	})
	file := os.NewFile(uintptr(fd), to)
	if p.client != "" {
		raw, err := file.SyscallConn()
		must(p.t, err)
		must(p.t, cluster.SetClientAddress(raw, ip(p.client)))
	}
	err := unix.Connect(fd, socketAddress(endpoint(to)))
	if errors.Is(err, unix.EINPROGRESS) {
		err = nil
	}
	s := socket{file, err}
	p.t.Cleanup(func() { s.Close() })
	return s
}

func socketAddress(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is6() {
		return &unix.SockaddrInet6{Addr: a.Addr().As16(), Port: int(a.Port())}
	}
	return &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
}

// The results that exchange returns if it gets no reply.
const (
	refused = "refused" // the client got a reset or an ICMP error, or has no route
	dropped = "dropped"
)

// exchange sends a message and returns the reply. If the message is expected to be dropped, it waits only briefly. On a
// slow machine, the test may then miss a late reply, but it never fails spuriously.
func (s socket) exchange(want string) string {
	timeout := 30 * time.Second
	if want == dropped {
		timeout = 40 * time.Millisecond
	}
	buf, n := make([]byte, 128), 0
	err := errors.Join(s.err, s.SetDeadline(time.Now().Add(timeout)))
	if err == nil {
		_, err = s.WriteString("?")
	}
	if err == nil {
		n, err = s.Read(buf)
	}
	switch {
	case err == nil:
		return string(buf[:n])
	case errors.Is(err, os.ErrDeadlineExceeded):
		return dropped
	case errors.Is(err, unix.ECONNREFUSED), errors.Is(err, unix.EHOSTUNREACH):
		return refused
	case errors.Is(err, unix.EPERM) && (want == dropped || want == refused): // a local filter dropped the UDP packet
		return want
	}
	return err.Error()
}

// expect checks the outcome of a new TCP connection and a new UDP flow.
func (p place) expect(to, want string) {
	p.t.Helper()
	p.expectOver("tcp", to, want)
	p.expectOver("udp", to, want)
}

func (p place) expectOver(protocol, to, want string) {
	p.t.Helper()
	s := p.connect(protocol, to)
	defer s.Close()
	if got := s.exchange(want); got != want {
		p.t.Fatalf("%s from %s to %s: got %q, want %q", protocol, p.name, to, got, want)
	}
}

// node is a simulated machine, each at a separate site. Node N has the address block 10.213.N.0/24. At every site, the
// machine has the address 192.168.1.10 and its router has 192.168.1.1.
type node struct {
	place
	*cluster.Network
	router place
	spec   cluster.Spec
	dir    string
	parent string // parent cgroup of the node's containers
	bridge *bridge.Bridge
	leases map[string]bridge.Lease
}

const machineAddress = "192.168.1.10"

func newNode(t testing.TB, number int) *node {
	t.Helper()
	isolatetest.NeedRoot(t)
	block := prefix(fmt.Sprintf("10.213.%d.0/24", number))
	n := &node{
		place: newPlace(t, "host"+strconv.Itoa(number)), router: newPlace(t, "router"), dir: t.TempDir(),
		parent: fmt.Sprintf("muster-cluster-test-%d-%d", os.Getpid(), number), leases: map[string]bridge.Lease{},
		spec: cluster.Spec{
			Address: block.Addr().Next(), Blocks: []netip.Prefix{block}, Machine: ip(machineAddress),
			TaskRanges: []netip.Prefix{prefix("10.213.0.0/16")}, VIPRanges: []netip.Prefix{prefix("10.214.0.0/16")},
		},
	}
	router, err := vnetns.GetFromPath(n.router.namespace)
	must(t, err)
	defer router.Close()
	n.do(func() error {
		pair := netlink.NewVeth(netlink.LinkAttrs{Name: "lan"})
		pair.PeerName, pair.PeerNamespace = "lan", netlink.NsFd(int(router))
		return errors.Join(netlink.LinkAdd(pair), configure("lan", machineAddress+"/24"),
			// By default, the kernel sends each client only one ICMP error per second. Lift that limit.
			os.WriteFile("/proc/sys/net/ipv4/icmp_ratemask", []byte("0"), 0))
	})
	n.router.do(func() error { return configure("lan", "192.168.1.1/24") })
	n.route("0.0.0.0/0", "192.168.1.1")
	t.Cleanup(func() { must(t, state.RemoveCgroups(n.parent, time.Now().Add(30*time.Second))) })
	n.restart()
	return n
}

// restart simulates a daemon restart by discarding the node's in-memory state.
func (n *node) restart() {
	n.bridge = bridge.New(bridge.Config{Name: "muster-test"}, n.leases, slog.New(slog.DiscardHandler))
	n.Network = cluster.New(n.bridge, n.dir, n.parent)
}

func (n *node) apply() {
	n.t.Helper()
	n.do(func() error { return n.Apply(n.spec) })
}

// newPair returns two configured nodes. Instead of running a real tunnel, the test copies packets between their tunnel
// devices.
func newPair(t testing.TB) (a, b *node) {
	t.Helper()
	a, b = newNode(t, 1), newNode(t, 2)
	ends := []*os.File{a.attach(), b.attach()}
	var wg sync.WaitGroup
	for i, from := range ends {
		wg.Go(func() {
			buf := make([]byte, 1<<16)
			for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
				ends[1-i].Write(buf[:n])
			}
		})
	}
	t.Cleanup(func() { ends[0].Close(); ends[1].Close(); wg.Wait() })
	return a, b
}

// attach configures the node and opens its tunnel device.
func (n *node) attach() *os.File {
	n.t.Helper()
	n.apply()
	var fd int
	n.do(func() error {
		request, err := unix.NewIfreq(cluster.Device)
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
		if fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return err
		}
		return unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	})
	n.awaitUp(cluster.Device)
	n.awaitUp("lan")
	return os.NewFile(uintptr(fd), cluster.Device)
}

// awaitUp waits until the kernel has noticed that a device has a carrier. Until then, the kernel discards the device's
// packets.
func (p place) awaitUp(device string) {
	p.t.Helper()
	p.do(func() error {
		for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			if link, err := netlink.LinkByName(device); err != nil || link.Attrs().OperState == netlink.OperUp {
				return err
			}
		}
		return fmt.Errorf("device %s did not come up", device)
	})
}

// container starts a container with an address in the cluster network. It serves port 80.
func (n *node) container(name string, hostPorts ...uint16) place {
	n.t.Helper()
	return n.start(n.bridge.LeaseRouted, name, hostPorts)
}

// subnetContainer starts a container whose address is in the bridge's private subnet, as in earlier releases.
func (n *node) subnetContainer(name string, hostPorts ...uint16) place {
	n.t.Helper()
	return n.start(n.bridge.Lease, name, hostPorts)
}

type leaseFunc func(id, link string, ports []bridge.Port) (bridge.Lease, error)

func (n *node) start(lease leaseFunc, name string, hostPorts []uint16) place {
	n.t.Helper()
	var ports []bridge.Port
	for _, host := range hostPorts {
		ports = append(ports,
			bridge.Port{Protocol: "tcp", Host: host, Container: 80},
			bridge.Port{Protocol: "udp", Host: host, Container: 80})
	}
	c := newPlace(n.t, name)
	n.do(func() (err error) {
		if n.leases[name], err = lease(name, "veth-"+name, ports); err != nil {
			return err
		}
		return n.bridge.Connect(name, c.namespace, "eth0")
	})
	n.awaitUp("veth-" + name)
	c.serve(":80")
	return c
}

// hostTask returns a container in the host's network.
func (n *node) hostTask(name string) place {
	n.t.Helper()
	root := unifiedHierarchy(n.t)
	isolatetest.SkipUnless(n.t, root != "", "cgroup v2")
	if n.Status().PortsOnly {
		n.t.Fatal("the node cannot match sockets by cgroup, which needs Linux 5.13 and nft_socket")
	}
	p := n.place
	p.name, p.cgroup = name, filepath.Join(root, n.parent, name)
	must(n.t, os.MkdirAll(p.cgroup, 0o755))
	n.do(n.RefreshCgroups)
	return p
}

// vip returns a virtual IP that forwards TCP and UDP port 8000 to the given backends.
func vip(address string, backends ...string) cluster.VIP {
	v := cluster.VIP{Address: ip(address)}
	for _, b := range backends {
		v.UDPBackends = append(v.UDPBackends, endpoint(b))
	}
	for _, p := range ports(8000) {
		v.Ports = append(v.Ports, cluster.VIPPort{Port: p, Backends: v.UDPBackends})
	}
	return v
}

func ports(number uint16) []cluster.Port {
	return []cluster.Port{{Protocol: "tcp", Number: number}, {Protocol: "udp", Number: number}}
}

// withAndWithoutBridgeNetfilter runs a test with and without bridge netfilter (br_netfilter), which Docker and
// Kubernetes enable. It changes the path that translated packets take between containers.
func withAndWithoutBridgeNetfilter(t *testing.T, test func(t *testing.T, a, b *node)) {
	const setting, ipv6Setting = "/proc/sys/net/bridge/bridge-nf-call-iptables", "/proc/sys/net/bridge/bridge-nf-call-ip6tables"
	for _, value := range []string{"0", "1"} {
		t.Run("br_netfilter="+value, func(t *testing.T) {
			a, b := newPair(t)
			for _, n := range []*node{a, b} {
				n.do(func() error {
					if _, err := os.Stat(setting); errors.Is(err, os.ErrNotExist) {
						return nil // br_netfilter is not loaded, so only one case can be tested
					}
					return errors.Join(os.WriteFile(setting, []byte(value), 0), os.WriteFile(ipv6Setting, []byte(value), 0))
				})
			}
			test(t, a, b)
		})
	}
}
