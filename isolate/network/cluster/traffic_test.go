package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/cluster"
	"muster/isolate/runc/state"
)

func TestContainersKeepTheirAddressesAcrossNodes(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		old := a.subnetContainer("old", 31001)
		web, peer, db := a.container("web", 31000), a.container("peer"), b.container("db")
		a.router.serve(":80")

		web.expect("10.213.2.2:80", "db to 10.213.1.2")
		db.expect("10.213.1.3:80", "peer to 10.213.2.2")
		peer.expect("10.213.1.2:80", "web to 10.213.1.3")
		web.expect("192.168.1.1:80", "router to 192.168.1.10")
		a.expect("10.213.1.2:80", "web to 10.213.1.1")
		a.expect("10.213.2.2:80", "db to 10.213.1.1")
		a.expect("10.213.1.99:80", refused)

		// A mapped host port is reachable from every kind of client.
		a.router.expect("192.168.1.10:31000", "web to 192.168.1.1")
		db.expect("10.213.1.1:31000", "web to 10.213.2.2")
		peer.expect("192.168.1.10:31000", "web to 10.213.1.3")
		web.expect("192.168.1.10:31000", "web to 172.30.0.1")
		a.expect("127.0.0.1:31000", "web to 10.213.1.1")

		// If a container has an address in the bridge's private subnet, other nodes see its connections as coming from
		// its node's address.
		old.expect("10.213.2.2:80", "db to 10.213.1.1")
		old.expect("10.213.1.2:80", "web to 172.30.0.2")
		db.expect("10.213.1.1:31001", "old to 10.213.2.2")
		web.expect("172.30.0.2:80", "old to 10.213.1.2")

		web.do(func() error {
			routes, err := netlink.RouteGet(ip("10.213.2.2").AsSlice())
			if err == nil && routes[0].MTU != 1280 {
				t.Errorf("the route to the cluster has MTU %d, want 1280", routes[0].MTU)
			}
			return err
		})
	})
}

func TestTunnelExposesOnlyTasks(t *testing.T) {
	a, b := newPair(t)
	client, local := a.container("client"), b.container("local")
	b.serve(":22")
	b.serve("10.213.2.1:53")
	b.router.serve(":80")
	client.expect("10.213.2.1:22", refused) // no task has created the parent cgroup yet

	task, shim := b.hostTask("task"), b.hostTask(".shims")
	task.serve(machineAddress + ":40001")
	task.serve(":40002")
	task.serve("10.213.2.1:40003")
	shim.serve(":40004")
	for _, port := range []string{"40001", "40003"} {
		client.expect("10.213.2.1:"+port, "task to 10.213.1.2")
		local.expect("10.213.2.1:"+port, "task to 10.213.2.2")
	}
	client.expect("10.213.2.1:40002", "task to 10.213.1.2")
	b.expectOver("tcp", "10.213.2.1:40001", "task to 10.213.2.1")
	for _, port := range []string{"22", "53", "40004", "40005"} {
		client.expect("10.213.2.1:"+port, refused)
	}
	local.expect("10.213.2.1:53", "host2 to 10.213.2.2")
	b.expect("10.213.2.1:53", "host2 to 10.213.2.1")

	// A task's outgoing connections use the node's cluster address, even if the task binds to the machine's address.
	task.bind = machineAddress
	task.expect("10.213.1.2:80", "client to 10.213.2.1")
	task.expect("10.213.2.2:80", "local to 10.213.2.1")

	// The local network of the other site stays unreachable, even if a route to it is added.
	a.do(func() error {
		link, err := netlink.LinkByName(cluster.Device)
		if err != nil {
			return err
		}
		return netlink.RouteAdd(&netlink.Route{Dst: ipNet("192.168.1.1/32"), LinkIndex: link.Attrs().Index})
	})
	a.expect("192.168.1.1:80", dropped)

	// A machine on the local network cannot use the node as a router into the cluster network.
	b.router.route("10.213.0.0/16", machineAddress)
	b.router.expect("10.213.1.2:80", dropped)
	b.router.expect("10.213.2.2:80", dropped)
}

// A server that closes first leaves a TIME_WAIT socket, which hides its listener from the rules.
func TestClientCanReuseItsPortForHostTasks(t *testing.T) {
	a, b := newPair(t)
	client, task := a.container("client"), b.hostTask("task")
	for i, bound := range []string{"", machineAddress, "10.213.2.1"} {
		port := fmt.Sprint(":", 40001+i)
		var listener net.Listener
		task.do(func() (err error) {
			listener, err = net.Listen("tcp4", bound+port)
			return err
		})
		defer listener.Close()
		for attempt := range 4 {
			outgoing, err := client.dialFromPort(20001+i, "10.213.2.1"+port)
			if err != nil {
				t.Errorf("connection %d to a task that listens on %s: %v", attempt+1, bound+port, err)
				break
			}
			incoming, err := listener.Accept()
			must(t, err)
			must(t, incoming.Close())
			_, err = io.ReadAll(outgoing)
			must(t, errors.Join(err, outgoing.Close()))
		}
	}
}

// dialFromPort connects from a fixed local port. It waits until the previous connection has released the port.
func (p place) dialFromPort(port int, to string) (conn net.Conn, err error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: 30 * time.Second}
	for deadline := time.Now().Add(dialer.Timeout); ; time.Sleep(time.Millisecond) {
		p.do(func() error {
			conn, err = dialer.Dial("tcp4", to)
			return nil
		})
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return conn, err
		}
	}
}

func TestTunnelExposesListedPortsIfSocketsCannotBeMatched(t *testing.T) {
	a, b := newPair(t)
	b.DisableSocketMatching()
	b.spec.TaskPorts = ports(31000)
	b.apply()
	b.serve(":31000")
	b.serve(":22")
	a.expectOver("tcp", "10.213.2.1:31000", "host2 to 10.213.1.1")
	a.expectOver("udp", "10.213.2.1:31000", "host2 to "+machineAddress)
	a.expect("10.213.2.1:22", refused)
	if !b.Status().PortsOnly {
		t.Errorf("status %+v does not report the limitation", b.Status())
	}
}

func TestNodeAddressWorksIfTheMachineAddressIsNotLocal(t *testing.T) {
	a, b := newPair(t)
	b.spec.Machine = ip("203.0.113.7") // the public address of a cloud machine
	b.apply()
	b.hostTask("task").serve(":31000")
	a.expect("10.213.2.1:31000", "task to 10.213.1.1")
}

func TestContainerCannotUseAnotherAddress(t *testing.T) {
	a, b := newPair(t)
	b.container("db")
	victim := a.container("victim")
	for _, c := range []place{a.container("routed"), a.subnetContainer("old")} {
		honest, forger := c, c
		honest.bind, forger.bind = a.leases[c.name].Address.Addr().String(), "10.213.1.2"
		honest.expectOver("tcp", "10.213.2.2:81", refused) // resolves the gateway's MAC address
		c.do(func() error { return configure("eth0", "10.213.1.2/32") })
		forger.expect("10.213.2.2:80", dropped)
		// One round trip ensures that the forged packets were processed.
		honest.expectOver("tcp", "10.213.2.2:81", refused)
	}
	b.do(func() error {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
		for _, f := range flows {
			if f.Forward.SrcIP.String() == "10.213.1.2" {
				t.Errorf("a packet with a forged address arrived: %v", f)
			}
		}
		return err
	})
	victim.expect("10.213.2.2:80", "db to 10.213.1.2")
}

func TestContainersCannotBypassTheHost(t *testing.T) {
	a, _ := newPair(t)
	a.container("server")
	for _, client := range []place{a.container("routed"), a.subnetContainer("old")} {
		// Repeat the request, because the host would send an ICMP redirect in response to the first.
		for range 2 {
			client.expect("10.213.1.2:80", "server to "+a.leases[client.name].Address.Addr().String())
		}
		client.do(func() error {
			link, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			return netlink.RouteAdd(&netlink.Route{Dst: ipNet("10.213.1.2/32"), LinkIndex: link.Attrs().Index})
		})
		client.expect("10.213.1.2:80", dropped)
	}
}

func TestVIPsLeadToEveryKindOfBackend(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		old, client := a.subnetContainer("old", 31001), a.container("client")
		a.container("near")
		b.container("far")
		b.hostTask("task2").serve(machineAddress + ":31000")
		a.router.serve(":31000") // a task on a node outside the cluster network
		const own, node, gateway = "10.213.1.2", "10.213.1.1", "172.30.0.1"
		cases := []struct{ vip, backend, name, clientSeen, oldSeen, hostSeen string }{
			{"10.214.0.1", "10.213.2.2:80", "far", own, node, node},
			{"10.214.0.2", "10.213.1.3:80", "near", own, gateway, node},
			{"10.214.0.3", "10.213.1.2:80", "client", gateway, gateway, node},
			{"10.214.0.4", "10.213.2.1:31000", "task2", own, node, node},
			{"10.214.0.6", "10.213.1.1:31001", "old", own, gateway, node},
			{"10.214.0.7", "192.168.1.1:31000", "router", machineAddress, machineAddress, machineAddress},
			{"198.51.100.1", "10.213.2.2:80", "far", own, node, node},
		}
		for _, c := range cases {
			a.spec.VIPs = append(a.spec.VIPs, vip(c.vip, c.backend))
		}
		a.apply()
		for _, c := range cases {
			client.expect(c.vip+":8000", c.name+" to "+c.clientSeen)
			old.expect(c.vip+":8000", c.name+" to "+c.oldSeen)
			a.expect(c.vip+":8000", c.name+" to "+c.hostSeen)
		}
	})
}

func TestLocalClientsReachHostTasksHoweverTheyBind(t *testing.T) {
	a, _ := newPair(t)
	old, client, task := a.subnetContainer("old"), a.container("client"), a.hostTask("task")
	task.serve(machineAddress + ":31000")
	task.serve(":31001")
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.1.1:31000"), vip("10.214.0.2", "10.213.1.1:31001")}
	a.apply()
	for from, own := range map[place]string{old: "172.30.0.2", client: "10.213.1.2", a.place: "10.213.1.1"} {
		for _, at := range []string{"10.214.0.1:8000", "10.214.0.2:8000", "10.213.1.1:31000", "10.213.1.1:31001"} {
			from.expectOver("tcp", at, "task to "+own)
			if got := from.connect("udp", at).exchange(""); got != "task to "+own && got != "task to "+machineAddress {
				t.Fatalf("udp from %s to %s: got %q", from.name, at, got)
			}
		}
	}
}

func TestVIPPortsWithoutBackendsAreRefused(t *testing.T) {
	a, b := newPair(t)
	client := a.container("client")
	b.container("db").serve(":8000")
	a.hostTask("task").serve(machineAddress + ":5432")
	a.router.serve(":80")
	a.router.serve(":8000")
	db, local := vip("10.214.0.2"), vip("10.214.0.3")
	db.OtherPorts, local.OtherPorts = []netip.Addr{ip("10.213.2.2")}, []netip.Addr{ip("10.213.1.1")}
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:80"), db, local, vip("192.168.1.1")}
	a.apply()
	for from, seen := range map[place]string{client: "10.213.1.2", a.place: "10.213.1.1"} {
		from.expect("10.214.0.1:80", refused)
		from.expect("10.214.0.2:8000", refused)
		from.expect("10.214.0.2:80", "db to "+seen)
		from.expectOver("tcp", "10.214.0.3:5432", "task to "+seen)
		from.expect("10.214.9.9:80", refused)
		from.expect("192.168.1.1:8000", refused)
		// Outside the VIP ranges, only the listed ports are virtual.
		from.expect("192.168.1.1:80", "router to "+machineAddress)
	}
}

func TestBackendChangesAffectOnlyNewConnections(t *testing.T) {
	a, b := newPair(t)
	b.container("one")
	b.container("two")
	const one, two, at = "10.213.2.2:80", "10.213.2.3:80", "10.214.0.1:8000"
	set := func(v cluster.VIP) {
		a.spec.VIPs = []cluster.VIP{v}
		a.apply()
	}
	expect := func(s socket, name string) {
		t.Helper()
		if got := s.exchange(""); got != name+" to 10.213.1.1" {
			t.Fatalf("got %q, want a reply from %s", got, name)
		}
	}
	set(vip("10.214.0.1", one))
	tcp, udp := a.connect("tcp", at), a.connect("udp", at)
	expect(tcp, "one")
	expect(udp, "one")

	set(vip("10.214.0.1", one, two))
	seen := map[string]bool{}
	for i := 0; len(seen) < 2; i++ {
		if seen[a.connect("tcp", at).exchange("")] = true; i == 100 {
			t.Fatalf("100 connections reached only %v", seen)
		}
	}

	draining := vip("10.214.0.1", two)
	draining.UDPBackends = []netip.AddrPort{endpoint(one), endpoint(two)}
	set(draining)
	a.expect(at, "two to 10.213.1.1")
	expect(udp, "one")

	set(vip("10.214.0.1", two))
	expect(tcp, "one")
	expect(udp, "two")

	// A backend may also be removed while the daemon is down.
	a.restart()
	set(vip("10.214.0.1", one))
	expect(tcp, "one")
	expect(udp, "one")
}

func TestTaskInASiblingCgroupIsExposedAndRestricted(t *testing.T) {
	t.Run("revocable", func(t *testing.T) { testTaskInSibling(t, state.RevocableCgroup) })
	t.Run("batch", func(t *testing.T) { testTaskInSibling(t, state.BatchCgroup) })
}

func testTaskInSibling(t *testing.T, siblingOf func(string) string) {
	a, b := newPair(t)
	friend, other := a.container("friend"), a.container("other")
	parent := siblingOf(b.parent)
	t.Cleanup(func() { must(t, state.RemoveCgroups(parent, time.Now().Add(30*time.Second))) })
	task := b.hostTask(filepath.Join("..", filepath.Base(parent), "task"))
	task.name = "task"
	task.serve(machineAddress + ":5432")
	b.spec.Restrictions = []cluster.Restriction{
		{Address: b.spec.Address, Ports: ports(31002), Sources: []netip.Addr{ip("10.213.1.2")}, Container: "task"},
	}
	b.apply()
	friend.expect("10.213.2.1:5432", "task to 10.213.1.2")
	other.expectOver("tcp", "10.213.2.1:5432", dropped)
}

func TestRestrictionsApplyToEveryAddressOfATask(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		farFriend, farOther := a.container("friend"), a.container("other")
		nearFriend, nearOther := b.container("friend"), b.container("other")
		b.container("db", 31000)
		b.subnetContainer("old", 31001)
		task := b.hostTask("task")
		task.serve(machineAddress + ":31002")
		task.serve(machineAddress + ":5432")
		friends := []netip.Addr{ip("10.213.1.2"), ip("10.213.2.2")}
		b.spec.Restrictions = []cluster.Restriction{
			{Address: ip("10.213.2.4"), Sources: friends},
			{Address: b.spec.Address, Ports: ports(31001), Sources: friends},
			{Address: b.spec.Address, Ports: ports(31002), Sources: friends, Container: "task"},
		}
		a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.4:80")}
		b.spec.VIPs = a.spec.VIPs
		a.apply()
		b.apply()
		for at, name := range map[string]string{
			"10.214.0.1:8000": "db", "10.213.2.4:80": "db", "10.213.2.1:31000": "db",
			"10.213.2.1:31001": "old", "10.213.2.1:31002": "task", "10.213.2.1:5432": "task",
		} {
			farFriend.expect(at, name+" to 10.213.1.2")
			nearFriend.expect(at, name+" to 10.213.2.2")
			farOther.expectOver("udp", at, dropped)
			nearOther.expectOver("tcp", at, dropped)
		}
		for _, port := range []string{":31000", ":31002"} {
			nearOther.expectOver("tcp", machineAddress+port, dropped)
			b.router.expectOver("tcp", machineAddress+port, dropped)
		}
		task.expectOver("tcp", "10.214.0.1:8000", dropped)
		b.expect("10.213.2.4:80", "db to 10.213.2.1") // the daemon's health checks are still allowed
	})
}

func TestRestrictionOfAnotherMachineAppliesAtTheClient(t *testing.T) {
	a, _ := newPair(t)
	friend, other, task := a.container("friend"), a.container("other"), a.hostTask("task")
	a.router.serve(":31000")
	a.router.serve(":31001")
	a.spec.Restrictions = []cluster.Restriction{
		{Remote: true, Address: ip("192.168.1.1"), Ports: ports(31000), Sources: []netip.Addr{ip("10.213.1.2")}},
	}
	a.apply()
	friend.expect("192.168.1.1:31000", "router to "+machineAddress)
	other.expect("192.168.1.1:31000", dropped)
	task.expect("192.168.1.1:31000", dropped)
	other.expect("192.168.1.1:31001", "router to "+machineAddress)
}

func TestClientThatIsAllowedLaterConnectsByRetransmission(t *testing.T) {
	a, b := newPair(t)
	client := a.container("client")
	b.container("db")
	old, task := b.subnetContainer("old"), b.hostTask("task")
	b.spec.Restrictions = []cluster.Restriction{{Address: ip("10.213.2.2")}}
	b.apply()
	s := client.connect("tcp", "10.213.2.2:80")
	if got := s.exchange(dropped); got != dropped {
		t.Fatalf("before the client is allowed: got %q", got)
	}
	b.spec.Restrictions = []cluster.Restriction{
		{Address: ip("10.213.2.2"), Sources: []netip.Addr{ip("10.213.1.2"), b.spec.Address}},
	}
	b.apply()
	if got := s.exchange(""); got != "db to 10.213.1.2" {
		t.Errorf("after the client is allowed: got %q", got)
	}
	old.expect("10.213.2.2:80", "db to 172.30.0.2")
	task.expect("10.213.2.2:80", "db to 10.213.2.1")
}

func TestSiteCannotForgeClusterAddresses(t *testing.T) {
	a, _ := newPair(t)
	a.container("db", 31000)
	a.router.expect(machineAddress+":31000", "db to 192.168.1.1")
	a.router.do(func() error { return configure("lan", "10.213.2.2/32") })
	forger := a.router
	forger.bind = "10.213.2.2"
	forger.expect(machineAddress+":31000", dropped)
	a.router.expect(machineAddress+":31000", "db to 192.168.1.1")
	a.do(func() error {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
		for _, f := range flows {
			if f.Forward.SrcIP.String() == forger.bind {
				err = errors.Join(err, fmt.Errorf("a packet with a forged address was accepted: %v", f))
			}
		}
		return err
	})
}
