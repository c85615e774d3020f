package cluster_test

import (
	"os/exec"
	"strings"
	"testing"

	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
	"muster/isolate/reconcile"
)

// addIPv6 gives the node's site IPv6.
func (n *node) addIPv6() {
	n.do(func() error { return configure("lan", "2001:db8::10/64") })
	n.router.do(func() error { return configure("lan", "2001:db8::1/64") })
	n.shell("echo 0 >/proc/sys/net/ipv6/icmp/ratelimit; ip -6 route add default via 2001:db8::1")
	n.awaitUp("lan")
}

// shell runs a script, and returns its output.
func (p place) shell(script string) string {
	p.t.Helper()
	var out []byte
	var err error
	p.do(func() error {
		out, err = exec.CommandContext(p.t.Context(), "sh", "-ec", script).CombinedOutput()
		return nil
	})
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func containerIPv6(address string) string {
	return "[" + bridge.IPv6Address(ip(address)).String() + "]"
}

func TestContainersFollowTheMachineToIPv6(t *testing.T) {
	n := newNode(t, 1)
	n.spec.IPv6 = true
	n.apply()
	early := n.container("early")
	n.router.serve("[::]:80")
	const sysctls = "cd /proc/sys/net/ipv6/conf; cat all/forwarding default/forwarding lan/forwarding lan/accept_ra"
	before := n.shell(sysctls)
	if out := early.shell("ip -6 address show scope global") + n.nft("list tables ip6"); out != "" {
		t.Errorf("a machine without IPv6 has %s", out)
	}

	n.addIPv6()
	n.reconcile()
	late := n.container("late")
	expectIPv6 := func() {
		t.Helper()
		for _, c := range []place{early, late} {
			c.expect(ipv6.router+":80", reply("router", ipv6.machine))
		}
	}
	expectIPv6()
	if after := n.shell(sysctls); after != "2"+before[1:] {
		t.Errorf("the sysctls have changed from %q to %q", before, after)
	}
	for _, damage := range []string{
		"nft flush ruleset", "echo 0 >/proc/sys/net/ipv6/conf/all/forwarding", "ip link del veth-late",
		"ip link del muster-test", "echo 1 >/proc/sys/net/ipv6/conf/muster-test/disable_ipv6",
	} {
		n.shell(damage)
		n.reconcile()
		n.awaitUp("veth-late")
		n.awaitUp("muster-test")
		expectIPv6()
	}

	n.spec.IPv6 = false
	n.apply()
	if out := early.shell("ip -6 address show scope global") + n.nft("list tables ip6"); out != "" || n.shell(sysctls) != before {
		t.Errorf("turning IPv6 off has left %q and the sysctls %q", out, n.shell(sysctls))
	}
}

func TestIPv6ReachesNoTaskAndNoOtherNetwork(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, n, _ *node) {
		n.addIPv6()
		n.spec.IPv6 = true
		n.apply()
		n.dualStackContainer("db")
		client := n.container("client")
		n.router.serve("[::]:80")
		n.router.shell("ip -6 route add default via 2001:db8::10")
		for _, from := range []place{client, n.place, n.router} {
			from.expect(containerIPv6("10.213.1.2")+":80", dropped)
		}

		n.addSecondNetwork().shell("ip address add 2001:db8:2::2/64 dev eth0 nodad; ip -6 route add default via 2001:db8:2::1")
		n.do(func() error { return configure("inner", "2001:db8:2::1/64") })
		n.expectOver("tcp", "[2001:db8:2::2]:80", refused)
		n.router.expectOver("tcp", "[2001:db8:2::2]:80", dropped)
		n.shell("echo 1 >/proc/sys/net/ipv6/conf/all/forwarding") // as Docker does
		n.reconcile()
		n.router.expectOver("tcp", "[2001:db8:2::2]:80", refused)

		client.shell("ip address add " + strings.Trim(containerIPv6("10.213.1.2"), "[]") + " dev eth0 nodad")
		forger := client
		forger.bind = strings.Trim(containerIPv6("10.213.1.2"), "[]")
		forger.expect(ipv6.router+":80", dropped)
	})
}

func TestRestrictionsAndSeparationsCoverBothFamilies(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, n *node, f family) {
		internal, disconnected, other := n.container("internal"), n.container("none"), n.container("other")
		task := n.hostTask("task")
		task.serve(f.wildcard + ":81")
		task.serve(f.wildcard + ":82")
		n.serve(f.wildcard + ":22")
		n.router.serve(f.wildcard + ":80")
		n.spec.Restrictions = []cluster.Restriction{{Address: n.spec.Address, Container: "task", Ports: ports(81)}}
		n.spec.Separations = []cluster.Separation{
			{Address: ip("10.213.1.2"), Internal: true}, {Address: ip("10.213.1.3"), Disconnected: true},
		}
		n.apply()
		for _, from := range []place{other, n.router} {
			from.expect(f.machine+":81", dropped)
			from.expect(f.machine+":82", dropped)
		}
		n.expect(f.machine+":81", reply("task", f.machine))
		n.router.expect(f.machine+":22", reply("host1", f.router))
		other.expect(f.router+":80", reply("router", f.machine))
		internal.expect(f.router+":80", refused)
		disconnected.expect(f.router+":80", refused)
		disconnected.expect(f.machine+":22", refused)
	})
}

func TestVPNForAllTrafficDoesNotCaptureTheClusterNetwork(t *testing.T) {
	a, b := newPair(t)
	a.addIPv6()
	a.spec.IPv6 = true
	a.apply()
	client := a.container("client")
	b.container("db")
	a.router.serve("[::]:80")
	a.shell(`ip route add default via 192.168.1.1 table 52; ip rule add priority 5270 table 52
		ip -6 route add default via 2001:db8::1 table 52; ip -6 rule add priority 5270 table 52`)
	for _, want := range []int{1, 0} {
		if repaired := a.reconcile(); len(repaired) != want {
			t.Fatalf("repaired %v, want %d entries", repaired, want)
		}
		client.expect("10.213.2.2:80", "db to 10.213.1.2")
		client.expect(ipv6.router+":80", reply("router", ipv6.machine))
	}

	a.shell("ip rule add to 10.213.0.0/16 table 52")
	var err error
	a.do(func() error { err = a.Checks()[reconcile.RoutingPolicy](nil); return nil })
	if err == nil {
		t.Error("a rule that names the cluster's range is not reported")
	}
	a.do(func() error { return cluster.Remove(a.dir) })
	if rules := a.shell("ip rule; ip -6 rule"); strings.Contains(rules, "proto") {
		t.Errorf("rules are left:\n%s", rules)
	}
}
