package bridge_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/network/bridge"
	"muster/isolate/network/conntrack"
	"muster/isolate/network/netns"
)

func TestMain(m *testing.M) {
	if code, ok := isolatetest.RunInNetworkNamespace(); ok {
		os.Exit(code)
	}
	goleak.VerifyTestMain(m)
}

// host is a bridge on this machine, with a simulated neighbouring machine.
type host struct {
	*bridge.Bridge
	t      *testing.T
	cfg    bridge.Config
	log    bytes.Buffer
	dir    string
	leases map[string]bridge.Lease
	other  string // network namespace of the neighbouring machine (10.9.0.2; this machine is 10.9.0.1)
}

func newHost(t *testing.T) *host {
	t.Helper()
	isolatetest.NeedRoot(t)
	h := &host{t: t, dir: t.TempDir(), cfg: bridge.Config{Name: "muster-test"}, leases: map[string]bridge.Lease{}}
	h.other = isolatetest.NewOtherHost(t).Namespace
	h.Bridge = h.open()
	t.Cleanup(h.clean)
	return h
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) open() *bridge.Bridge {
	return bridge.New(h.cfg, h.leases, slog.New(slog.NewTextHandler(&h.log, nil)))
}

// clean releases all leases and fails the test if anything is left.
func (h *host) clean() {
	for id := range h.leases {
		h.must(h.Release(id))
	}
	if got := h.kernel(); got != "" {
		h.t.Errorf("network state was left behind: %s", got)
	}
}

// kernel returns a description of the bridge network as it is currently configured in the kernel.
func (h *host) kernel() string {
	h.t.Helper()
	links, err := netlink.LinkList()
	h.must(err)
	tables, err := (&nftables.Conn{}).ListTables()
	h.must(err)
	var out []string
	for _, l := range links {
		if strings.HasPrefix(l.Attrs().Name, "muster") {
			out = append(out, "device "+l.Attrs().Name)
		}
	}
	for _, t := range tables {
		if strings.HasPrefix(t.Name, "muster") {
			out = append(out, "table "+t.Name)
		}
	}
	return strings.Join(out, ", ")
}

func (h *host) namespace(name string) string {
	h.t.Helper()
	path := filepath.Join(h.dir, name)
	h.must(netns.Create(path, func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		return netlink.LinkSetUp(lo)
	}))
	h.t.Cleanup(func() { h.must(netns.Release(path)) })
	return path
}

// container connects a new container and returns its namespace.
func (h *host) container(id string, ports ...bridge.Port) string {
	h.t.Helper()
	ns := h.namespace(id)
	lease, err := h.Lease(id, "musterx"+id, ports)
	h.must(err)
	h.leases[id] = lease
	h.must(h.Connect(id, ns, "eth0"))
	return ns
}

// serve runs TCP and UDP servers in a namespace. Each reply contains the given server name and the client's address.
func (h *host) serve(ns, who string, port uint16) {
	h.t.Helper()
	at := fmt.Sprintf("0.0.0.0:%d", port)
	var stream net.Listener
	var packets net.PacketConn
	h.must(netns.Do(ns, func() (err error) {
		if stream, err = net.Listen("tcp4", at); err == nil {
			packets, err = net.ListenPacket("udp4", at)
		}
		return err
	}))
	h.t.Cleanup(func() { stream.Close(); packets.Close() })
	answer := func(from net.Addr) []byte {
		host, _, _ := net.SplitHostPort(from.String())
		return []byte(who + " to " + host)
	}
	go func() {
		for {
			c, err := stream.Accept()
			if err != nil {
				return
			}
			c.Read(make([]byte, 1)) // closing with unread data would reset the connection
			c.Write(answer(c.RemoteAddr()))
			c.Close()
		}
	}()
	go func() {
		for buf := make([]byte, 16); ; {
			_, from, err := packets.ReadFrom(buf)
			if err != nil {
				return
			}
			packets.WriteTo(answer(from), from)
		}
	}()
}

// request sends a request from a namespace, or from the host if ns is "", and returns the reply.
func (h *host) request(ns, network, at string) (answer string, err error) {
	h.t.Helper()
	do := func() error {
		// The kernel may drop the first packet on a device that has just come up, and retransmits after a second.
		c, err := net.DialTimeout(network, at, 2*time.Second)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return err
		}
		if _, err := c.Write([]byte("?")); err != nil {
			return err
		}
		buf := make([]byte, 128)
		n, err := c.Read(buf)
		answer = string(buf[:n])
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return err
	}
	if ns == "" {
		return answer, do()
	}
	return answer, netns.Do(ns, do)
}

func TestUDPClientReachesAPortThatIsMappedLater(t *testing.T) {
	h := newHost(t)
	h.container("first") // starting a container adds the rules that enable connection tracking
	var client net.Conn
	h.must(netns.Do(h.other, func() (err error) {
		client, err = net.Dial("udp4", "10.9.0.1:31000")
		return err
	}))
	defer client.Close()
	exchange := func() (string, error) {
		h.must(client.SetDeadline(time.Now().Add(time.Minute)))
		_, err := client.Write([]byte("?"))
		h.must(err)
		buf := make([]byte, 128)
		n, err := client.Read(buf)
		return string(buf[:n]), err
	}
	if _, err := exchange(); !errors.Is(err, unix.ECONNREFUSED) {
		t.Fatalf("before the port is mapped: got %v, want ECONNREFUSED", err)
	}
	h.serve(h.container("web", bridge.Port{Protocol: "udp", Host: 31000, Container: 80}), "web", 80)
	if got, err := exchange(); err != nil || got != "web to 10.9.0.2" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestMappingAPortKeepsTheFlowsOfOtherPorts(t *testing.T) {
	h := newHost(t)
	h.container("first") // enables connection tracking
	if _, err := h.request("", "udp4", "10.9.0.1:31007"); !errors.Is(err, unix.ECONNREFUSED) {
		t.Fatalf("got %v, want ECONNREFUSED", err)
	}
	h.container("web", bridge.Port{Protocol: "udp", Host: 31000, Container: 80})
	kept := false
	h.must(conntrack.Each(unix.IPPROTO_UDP, func(f conntrack.Flow) { kept = kept || f.Destination.Port() == 31007 }))
	if !kept {
		t.Error("the flow to another port was deleted")
	}
}

func TestMappedPortIsReachableFromEverywhere(t *testing.T) {
	h := newHost(t)
	// A new namespace inherits this setting from the host's namespace.
	h.must(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0))
	web := h.container("web", bridge.Port{Protocol: "tcp", Host: 31000, Container: 80}, bridge.Port{Protocol: "udp", Host: 31000, Container: 80})
	peer := h.container("peer")
	h.serve(web, "web", 80)
	address := h.leases["web"].Address.Addr().String()
	gateway := h.leases["web"].Address.Masked().Addr().Next().String()
	for _, network := range []string{"tcp4", "udp4"} {
		for _, c := range []struct{ from, ns, at, seen string }{
			{"another host", h.other, "10.9.0.1:31000", "10.9.0.2"},
			{"the host via 127.0.0.1", "", "127.0.0.1:31000", gateway},
			{"the host via another loopback address", "", "127.0.0.7:31000", gateway},
			{"the host via its address", "", "10.9.0.1:31000", "10.9.0.1"},
			{"another container via the host", peer, "10.9.0.1:31000", gateway},
			{"another container via the gateway", peer, gateway + ":31000", gateway},
			{"another container directly", peer, address + ":80", h.leases["peer"].Address.Addr().String()},
			{"itself via the host", web, "10.9.0.1:31000", gateway},
			{"the host directly", "", address + ":80", gateway},
		} {
			got, err := h.request(c.ns, network, c.at)
			if want := "web to " + c.seen; err != nil || got != want {
				t.Errorf("%s from %s: %q, %v, want %q", network, c.from, got, err, want)
			}
		}
		if got, err := h.request("", network, "127.0.0.1:31001"); err == nil {
			t.Errorf("%s request to an unmapped port got response %q, want an error", network, got)
		}
	}
}

func TestOutboundTrafficIsMasqueraded(t *testing.T) {
	h := newHost(t)
	c := h.container("c")
	h.serve(h.other, "other", 7000)
	for _, network := range []string{"tcp4", "udp4"} {
		if got, err := h.request(c, network, "10.9.0.2:7000"); err != nil || got != "other to 10.9.0.1" {
			t.Errorf("%s: %q, %v", network, got, err)
		}
	}
	h.must(netns.Do(c, func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil && link.Attrs().MTU != 1400 {
			t.Errorf("MTU = %d, want 1400 like the outgoing interface", link.Attrs().MTU)
		}
		return err
	}))
}

func TestHostLoopbackIsUnreachableFromContainers(t *testing.T) {
	h := newHost(t)
	c := h.container("c")
	gateway := h.leases["c"].Address.Masked().Addr().Next()
	l, err := net.Listen("tcp4", "127.0.0.1:5050")
	h.must(err)
	defer l.Close()
	for _, at := range []string{"127.0.0.1:5050", gateway.String() + ":5050", "10.9.0.1:5050"} {
		if _, err := h.request(c, "tcp4", at); err == nil {
			t.Errorf("a container connected to %s, want the connection to fail", at)
		}
	}
	// Route loopback addresses through the bridge, as root in a container with extra capabilities could.
	h.must(netns.Do(c, func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		eth, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/eth0/route_localnet", []byte("1"), 0); err != nil {
			return err
		}
		loopback := netip.MustParsePrefix("127.0.0.0/8")
		dst := &net.IPNet{IP: loopback.Addr().AsSlice(), Mask: net.CIDRMask(8, 32)}
		return errors.Join(netlink.LinkSetDown(lo), netlink.RouteAdd(&netlink.Route{LinkIndex: eth.Attrs().Index, Dst: dst, Gw: gateway.AsSlice()}))
	}))
	if _, err := h.request(c, "tcp4", "127.0.0.1:5050"); err == nil {
		t.Error("a container reached the host's 127.0.0.1 through the bridge, want the connection to fail")
	}
}

func TestUnmappedPortsAreUnreachableFromOtherHosts(t *testing.T) {
	h := newHost(t)
	c := h.container("c")
	h.serve(c, "c", 80)
	subnet := h.leases["c"].Address
	h.must(netns.Do(h.other, func() error {
		link, err := netlink.LinkByName("cable")
		if err != nil {
			return err
		}
		dst := &net.IPNet{IP: subnet.Masked().Addr().AsSlice(), Mask: net.CIDRMask(subnet.Bits(), 32)}
		return netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: dst, Gw: net.IPv4(10, 9, 0, 1)})
	}))
	if got, err := h.request(h.other, "tcp4", subnet.Addr().String()+":80"); err == nil {
		t.Errorf("reached: %q", got)
	}
}

func TestConflictingHostPortsAreRejected(t *testing.T) {
	h := newHost(t)
	tcp := bridge.Port{Protocol: "tcp", Host: 31000, Container: 80}
	h.container("a", tcp)
	refused := func(b *bridge.Bridge, id, want string, ports ...bridge.Port) {
		t.Helper()
		_, err := b.Lease(id, "musterx"+id, ports)
		if err == nil {
			h.leases[id] = bridge.Lease{}
			err = b.Connect(id, h.namespace(id), "eth0")
		}
		if !errors.Is(err, bridge.ErrPortUnavailable) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", id, err, want)
		}
	}
	refused(h.Bridge, "b", "31000/tcp is already mapped to container a", tcp)
	refused(h.Bridge, "twice", "31001/tcp is mapped twice", bridge.Port{Protocol: "tcp", Host: 31001, Container: 1}, bridge.Port{Protocol: "tcp", Host: 31001, Container: 2})
	l, err := net.Listen("tcp4", "127.0.0.1:31002")
	h.must(err)
	defer l.Close()
	refused(h.Bridge, "c", "31002/tcp is used by a process", bridge.Port{Protocol: "tcp", Host: 31002, Container: 1})
	neighbour := bridge.New(bridge.Config{Name: "muster-next"}, nil, slog.New(slog.DiscardHandler))
	refused(neighbour, "d", "another node on this machine (bridge muster-test", tcp)
	h.must(neighbour.Release("d"))
	delete(h.leases, "d")
	h.container("e", bridge.Port{Protocol: "udp", Host: 31000, Container: 80}) // the same number with another protocol is a different port
}

func TestAddressesAreReusedAsLateAsPossible(t *testing.T) {
	h := newHost(t)
	h.cfg.Subnet = netip.MustParsePrefix("10.77.0.0/29") // leaves five container addresses, .2 to .6
	h.Bridge = h.open()
	take := func(id string) string {
		l, err := h.Lease(id, "musterx"+id, nil)
		h.must(err)
		h.leases[id] = l
		return l.Address.Addr().String()
	}
	for i, want := range []string{"10.77.0.2", "10.77.0.3", "10.77.0.4"} {
		if got := take(fmt.Sprint(i)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	h.must(h.Release("1"))
	delete(h.leases, "1")
	for i, want := range []string{"10.77.0.5", "10.77.0.6", "10.77.0.3"} {
		if got := take(fmt.Sprint(10 + i)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if _, err := h.Lease("more", "x", nil); !errors.Is(err, bridge.ErrNoFreeAddress) {
		t.Errorf("sixth lease in a subnet of five addresses: got %v, want ErrFull", err)
	}
	if again := take("0"); again != "10.77.0.2" {
		t.Errorf("a repeated lease for the same container returned %s, want 10.77.0.2", again)
	}
}

func TestSubnetsInUseAreNotChosen(t *testing.T) {
	h := newHost(t)
	h.cfg.Subnet = netip.MustParsePrefix("10.9.0.0/16")
	if _, err := h.open().Lease("a", "x", nil); !errors.Is(err, bridge.ErrSubnet) || !strings.Contains(err.Error(), "10.9.0.0/24") {
		t.Errorf("subnet that overlaps the host's network: got %v, want an error", err)
	}
	h.container("a")
	first := h.leases["a"].Address.Masked()
	other := bridge.New(bridge.Config{Name: "muster-next"}, nil, slog.New(slog.DiscardHandler))
	l, err := other.Lease("b", "musterxb", nil)
	h.must(err)
	defer other.Release("b")
	if l.Address.Masked().Overlaps(first) {
		t.Errorf("two nodes on one machine have overlapping subnets %s and %s", first, l.Address.Masked())
	}
}

func TestRestartAdoptsLeasesAndSweepsTheRest(t *testing.T) {
	h := newHost(t)
	web := h.container("web", bridge.Port{Protocol: "tcp", Host: 31000, Container: 80})
	h.container("lost")
	h.serve(web, "web", 80)
	delete(h.leases, "lost") // simulate a lease that was never persisted
	h.Bridge = h.open()
	h.must(h.RemoveOrphans())
	if got := h.kernel(); strings.Contains(got, "musterxlost") {
		t.Errorf("a stale device was not removed: %s", got)
	}
	// The rules are restored after other software flushes them.
	(&nftables.Conn{}).FlushRuleset()
	c := &nftables.Conn{}
	c.FlushRuleset()
	h.must(c.Flush())
	h.container("next")
	if got, err := h.request(h.other, "tcp4", "10.9.0.1:31000"); err != nil || !strings.HasPrefix(got, "web") {
		t.Errorf("%q, %v", got, err)
	}
	h.must(h.Release("next"))
	delete(h.leases, "next")
	h.leases = map[string]bridge.Lease{}
	h.Bridge = h.open()
	h.must(h.RemoveOrphans()) // the test's cleanup then checks that nothing is left
}

func TestForeignFirewallRulesAreLoggedNotChanged(t *testing.T) {
	h := newHost(t)
	c := &nftables.Conn{}
	table := c.AddTable(&nftables.Table{Name: "filter", Family: nftables.TableFamilyIPv4})
	drop := nftables.ChainPolicyDrop
	c.AddChain(&nftables.Chain{Table: table, Name: "FORWARD", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter, Policy: &drop})
	firewalld := c.AddTable(&nftables.Table{Name: "firewalld", Family: nftables.TableFamilyINet})
	forward := c.AddChain(&nftables.Chain{Table: firewalld, Name: "filter_FORWARD", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter})
	// Add firewalld's rules: `iifname "lo" accept` and `reject with icmpx admin-prohibited`.
	c.AddRule(&nftables.Rule{Table: firewalld, Chain: forward, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte("lo\x00")}, &expr.Verdict{Kind: expr.VerdictAccept}}})
	c.AddRule(&nftables.Rule{Table: firewalld, Chain: forward, Exprs: []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}})
	h.must(c.Flush())
	defer func() { c.DelTable(table); c.DelTable(firewalld); h.must(c.Flush()) }()
	h.container("a")
	for _, who := range []string{"ip filter FORWARD", "inet firewalld filter_FORWARD"} {
		if !strings.Contains(h.log.String(), who) {
			t.Errorf("the log does not mention %s: %s", who, h.log.String())
		}
	}
	chain, err := c.ListChain(table, "FORWARD")
	if err != nil || chain.Policy == nil || *chain.Policy != drop {
		t.Errorf("changed: %v, %v", chain, err)
	}
}

func TestCheckSubnetRejectsInvalidSubnets(t *testing.T) {
	for text, want := range map[string]string{
		"10.1.0.0/16": "", "10.1.0.1/16": "network address is 10.1.0.0/16", "fd00::/64": "not IPv4", "10.0.0.0/30": "length",
		"127.0.0.0/8": "not a unicast network", "224.0.0.0/8": "not a unicast network",
	} {
		err := bridge.CheckSubnet(netip.MustParsePrefix(text))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
