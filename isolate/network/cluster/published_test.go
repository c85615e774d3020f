package cluster_test

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/network/cluster"
)

// family describes the site of a node in one address family.
type family struct{ table, machine, router, site, wildcard string }

var (
	ipv4 = family{"ip", machineAddress, "192.168.1.1", "192.168.1.0/24", ""}
	ipv6 = family{"ip6", "[2001:db8::10]", "[2001:db8::1]", "[2001:db8::/64]", "[::]"}
)

// reply is what a server answers to a client at one of the family's addresses.
func reply(server, client string) string {
	return server + " to " + endpoint(client+":1").Addr().String()
}

// inBothFamilies runs a test on a dual-stack node, with and without bridge netfilter.
func inBothFamilies(t *testing.T, test func(t *testing.T, n *node, f family)) {
	for _, f := range []family{ipv4, ipv6} {
		t.Run(f.table, func(t *testing.T) {
			withAndWithoutBridgeNetfilter(t, func(t *testing.T, n, _ *node) {
				n.addIPv6()
				n.spec.IPv6 = true
				n.apply()
				test(t, n, f)
			})
		})
	}
}

// publish forwards a TCP and UDP port. draining may be empty.
func (n *node) publish(port, end uint16, draining string, backends ...string) {
	n.spec.Forwards = slices.DeleteFunc(slices.Clone(n.spec.Forwards), func(f cluster.Forward) bool { return f.Number == port })
	for _, p := range ports(port) {
		f := cluster.Forward{Port: p, End: end, YieldsToFirewall: true}
		for _, b := range backends {
			f.Backends = append(f.Backends, endpoint(b))
		}
		if f.Running = slices.Clone(f.Backends); draining != "" {
			f.Running = append(f.Running, endpoint(draining))
		}
		n.spec.Forwards = append(n.spec.Forwards, f)
	}
	n.apply()
}

// serveAsForwarder stands in for the forwarder, whose replies have the name of the node.
func (n *node) serveAsForwarder(at string) {
	for _, s := range n.serve(at) {
		raw, err := s.SyscallConn()
		must(n.t, err)
		must(n.t, cluster.MarkForwarder(raw))
	}
}

// dualStackContainer starts a container that serves port 80 in both families.
func (n *node) dualStackContainer(name string) place {
	c := n.container(name)
	c.serve("[::]:80")
	return c
}

func TestKernelForwardsPublishedPortsOfOutsideClients(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		n.dualStackContainer("web")
		neighbor := n.container("neighbor")
		n.serveAsForwarder(f.wildcard + ":8080")
		n.serve(f.wildcard + ":8081")
		n.spec.Restrictions = []cluster.Restriction{{Address: ip("10.213.1.2")}}
		for _, port := range []uint16{8080, 8081} {
			n.publish(port, 0, "", "10.213.1.2:80")
		}
		n.router.expect(f.machine+":8080", reply("web", f.router))
		n.router.expect(f.machine+":8081", reply("host1", f.router)) // another program has the port
		n.expect(f.machine+":8080", reply("host1", f.machine))
		if got := neighbor.connect("tcp", f.machine+":8080").exchange(""); got[:5] != "host1" {
			t.Errorf("a container got %q, want the forwarder", got)
		}

		n.nft("add table inet other; add chain inet other input { type filter hook input priority 0; }; " +
			"add rule inet other input tcp dport 8080 drop")
		n.reconcile()
		n.router.expectOver("tcp", f.machine+":8080", dropped)
		n.router.expectOver("udp", f.machine+":8080", reply("host1", f.router))
		n.nft("delete table inet other; flush chain " + f.table + " muster0 forward_ports")
		n.reconcile()
		n.router.expect(f.machine+":8080", reply("web", f.router))
		if repaired := n.reconcile(); len(repaired) > 0 {
			t.Errorf("repaired %v on an intact machine", repaired)
		}
	})
}

func TestRangeKeepsTheClientsPort(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		n.DisableSocketMatching() // nft finds cgroups only on machines without cgroup v1
		media := n.container("media")
		var server net.PacketConn
		media.do(func() (err error) { server, err = net.ListenPacket("udp", ":65535"); return err })
		defer server.Close()
		go func() {
			if _, from, err := server.ReadFrom(make([]byte, 1)); err == nil {
				server.WriteTo([]byte(from.String()), from)
			}
		}()
		n.publish(49152, 65535, "", "10.213.1.2:0")
		n.publish(8080, 0, "", "10.213.1.2:80", "10.213.1.1:81")
		client := n.router.connect("udp", f.machine+":65535")
		if got, want := client.exchange(""), fmt.Sprint(f.router, ":", client.localPort(t)); got != want {
			t.Errorf("the server saw %q, want %q", got, want)
		}
		n.router.expect(f.machine+":49151", refused)
		n.nft("flush ruleset\n" + n.nft("list ruleset"))
	})
}

func TestInputRulesApplyToARange(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		n.DisableSocketMatching() // nft finds cgroups only on machines without cgroup v1
		media, neighbor := n.container("media"), n.container("neighbor")
		media.serve(f.wildcard + ":9000")
		media.serve(f.wildcard + ":9001")
		n.serve(f.wildcard + ":9002")
		n.publish(9000, 9009, "", "10.213.1.2:0")
		n.nft("add table inet other; add chain inet other input { type filter hook input priority 500; }; " +
			"add rule inet other input th dport 9001 reject")
		n.reconcile()

		n.router.expectOver("udp", f.machine+":9000", dropped) // the packet that the input rules have seen
		n.router.expect(f.machine+":9000", reply("media", f.router))
		for range 2 {
			n.router.expect(f.machine+":9001", refused)
		}
		n.router.expect(f.machine+":9002", reply("host1", f.router)) // another program has the port
		if f == ipv4 {                                               // containers never reach each other over IPv6
			neighbor.expect(f.machine+":9000", reply("media", "10.213.1.3"))
		}
		n.nft("flush ruleset\n" + n.nft("list ruleset"))
	})
}

func (s socket) localPort(t *testing.T) (port int) {
	raw, err := s.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) {
		switch a, _ := unix.Getsockname(int(fd)); a := a.(type) {
		case *unix.SockaddrInet4:
			port = a.Port
		case *unix.SockaddrInet6:
			port = a.Port
		}
	}))
	return port
}

func TestPublishedFlowsStayWithADrainingInstanceUntilItStops(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		n.dualStackContainer("old")
		n.dualStackContainer("new")
		n.serveAsForwarder(f.wildcard + ":8080")
		at := f.machine + ":8080"
		expect := func(s socket, server string) {
			t.Helper()
			if got, want := s.exchange(""), reply(server, f.router); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		flow := n.router.connect("udp", at)
		expect(flow, "host1")
		n.publish(8080, 0, "", "10.213.1.2:80")
		stream := n.router.connect("tcp", at)
		for range 2 {
			expect(flow, "old")
			expect(stream, "old")
			n.publish(8080, 0, "10.213.1.2:80", "10.213.1.3:80")
			n.router.expect(at, reply("new", f.router))
		}
		n.publish(8080, 0, "", "10.213.1.3:80")
		expect(flow, "new")
		n.do(func() error { return n.bridge.Release("new") })
		n.reconcile()
		expect(flow, "host1")
		expect(stream, "old")
	})
}

// WireGuard, SIP and ICE servers send to their peers from the published port.
func TestPeerOfAStoppedInstanceReachesItsSuccessor(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		old, successor := n.container("old"), n.container("new")
		successor.serve(f.wildcard + ":8080")
		n.publish(8080, 8081, "", "10.213.1.2:0")
		peer := n.router.connect("udp", f.machine+":8080")
		old.do(func() error {
			to := net.UDPAddrFromAddrPort(endpoint(fmt.Sprint(f.router, ":", peer.localPort(t))))
			server, err := net.DialUDP("udp", &net.UDPAddr{Port: 8080}, to)
			if err == nil {
				defer server.Close()
				_, err = server.Write([]byte("hello"))
			}
			return err
		})
		must(t, peer.SetDeadline(time.Now().Add(time.Minute)))
		_, err := peer.Read(make([]byte, 5))
		must(t, err)

		n.publish(8080, 8081, "", "10.213.1.3:0")
		n.do(func() error { return n.bridge.Release("old") })
		if got, want := peer.exchange(""), reply("new", f.router); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestPublishedPortOfATaskInTheHostNetwork(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		n.hostTask("task").serve(f.wildcard + ":81")
		n.serveAsForwarder(f.wildcard + ":8080")
		n.spec.Restrictions = []cluster.Restriction{{Address: n.spec.Address, Container: "task", Ports: ports(81)}}
		n.publish(8080, 0, "", "10.213.1.1:81")
		n.router.expectOver("tcp", f.machine+":8080", reply("task", f.router))
		n.router.expectOver("udp", f.machine+":8080", reply(map[family]string{ipv4: "task", ipv6: "host1"}[f], f.router))
		n.router.expect(f.machine+":81", dropped)
	})
}

func TestIPv6ClientsOfAnIPv4ServerAreLeftToTheForwarder(t *testing.T) {
	n := newNode(t, 1)
	n.addIPv6()
	n.spec.IPv6 = true
	n.apply()
	web := n.container("web")
	n.serveAsForwarder("[::]:8080")
	n.publish(8080, 0, "", "10.213.1.2:80")
	n.router.expect(ipv6.machine+":8080", reply("host1", ipv6.router))
	web.serve("[::]:80")
	n.reconcile()
	n.router.expectOver("tcp", ipv6.machine+":8080", reply("web", ipv6.router))
	if n.publish(8080, 0, "", "10.213.1.2:81"); !n.Status().Provisional {
		t.Error("the rules are final, although the server does not listen yet")
	}
}
