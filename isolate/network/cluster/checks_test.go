package cluster_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

func (p place) setForwarding(device, value string) {
	p.do(func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/"+device+"/forwarding", []byte(value), 0) })
}

// addSecondNetwork connects the node to a server at 192.168.2.2:80, and makes it the router's gateway to that server.
func (n *node) addSecondNetwork() place {
	server := newPlace(n.t, "server")
	ns, err := vnetns.GetFromPath(server.namespace)
	must(n.t, err)
	defer ns.Close()
	pair := netlink.NewVeth(netlink.LinkAttrs{Name: "inner"})
	pair.PeerName, pair.PeerNamespace = "eth0", netlink.NsFd(ns)
	n.do(func() error { return errors.Join(netlink.LinkAdd(pair), configure("inner", "192.168.2.1/24")) })
	server.do(func() error { return configure("eth0", "192.168.2.2/24") })
	server.route("0.0.0.0/0", "192.168.2.1")
	server.serve("192.168.2.2:80")
	n.awaitUp("inner")
	n.router.route("192.168.2.0/24", machineAddress)
	return server
}

func TestForwardingDoesNotMakeTheMachineARouter(t *testing.T) {
	n := newNode(t, 1)
	n.setForwarding("all", "0")
	n.apply()
	web := n.container("web", 31000)
	n.addSecondNetwork()
	expectTransit := func(want string) {
		t.Helper()
		n.reconcile()
		web.expect("192.168.2.2:80", "server to 192.168.2.1")
		n.router.expect(machineAddress+":31000", "web to 192.168.1.1")
		n.router.expectOver("udp", "192.168.2.2:80", want)
	}
	expectTransit(dropped)
	n.do(flushRuleset)
	expectTransit(dropped)
	n.setForwarding("all", "1") // as Docker does
	expectTransit("server to 192.168.1.1")
	n.setForwarding("all", "0")
	expectTransit(dropped)
	n.do(func() error { return n.bridge.Release("web") })
	n.router.expectOver("udp", "192.168.2.2:80", dropped)
}

func TestForwardingStaysEnabledForAnotherNodeOnTheMachine(t *testing.T) {
	n := newNode(t, 1)
	n.setForwarding("all", "0")
	n.apply()
	n.container("web")
	var value []byte
	n.do(func() (err error) {
		other := &netlink.Bridge{Name: "muster-other"}
		if err = errors.Join(netlink.LinkAdd(other), n.bridge.Release("web")); err == nil {
			value, err = os.ReadFile("/proc/sys/net/ipv4/conf/lan/forwarding")
		}
		return err
	})
	if string(value) != "2\n" {
		t.Errorf("forwarding = %q, want 2", value)
	}
}

func TestSegmentSizeFitsTheRoute(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	n.container("web", 31000)
	n.do(func() error {
		lan, err := netlink.LinkByName("lan")
		if err != nil {
			return err
		}
		return netlink.RouteAdd(&netlink.Route{Dst: ipNet("192.168.1.1/32"), LinkIndex: lan.Attrs().Index, MTU: 1300})
	})
	s := n.router.connect("tcp", machineAddress+":31000")
	reply := s.exchange("")
	size, err := unix.GetsockoptInt(int(s.Fd()), unix.IPPROTO_TCP, unix.TCP_MAXSEG)
	if !strings.HasPrefix(reply, "web") || err != nil || size > 1260 || size < 1200 {
		t.Errorf("reply %q, segment size %d, %v", reply, size, err)
	}
}

func TestClusterRoutesWinOverASummaryRoute(t *testing.T) {
	a, b := newPair(t)
	client := a.container("client")
	b.container("db")
	for _, route := range []string{"10.0.0.0/8", "10.213.9.0/24"} {
		a.route(route, "192.168.1.1")
	}
	a.apply()
	a.reconcile()
	client.expect("10.213.2.2:80", "db to 10.213.1.2")
	if got := a.Status().Clashes; len(got) != 1 || got[0] != prefix("10.213.9.0/24") {
		t.Errorf("clashes = %v, want only the specific route", got)
	}
	if needs, _ := a.needs(); needs.Routed[0] != prefix("10.0.0.0/8") {
		t.Errorf("new ranges avoid only %v", needs.Routed)
	}
	before, _ := a.needs()
	a.restart()
	if after, _ := a.needs(); !slices.Equal(after.Local, before.Local) {
		t.Errorf("after a restart, the networks %v hide virtual IPs, want only %v", after.Local, before.Local)
	}
}
