package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
	"muster/isolate/network/netns"
	"muster/isolate/reconcile"
)

// leftovers lists muster's devices, tables and routes on a node.
func (n *node) leftovers() (out []string) {
	n.do(func() error {
		links, linksErr := netlink.LinkList()
		for _, l := range links {
			if strings.HasPrefix(l.Attrs().Name, "muster") {
				out = append(out, "device "+l.Attrs().Name)
			}
		}
		tables, tablesErr := (&nftables.Conn{}).ListTables()
		for _, t := range tables {
			out = append(out, "table "+t.Name)
		}
		routes, routesErr := netlink.RouteList(nil, netlink.FAMILY_V4)
		for _, r := range routes {
			if r.Protocol == bridge.RouteProtocol {
				out = append(out, "route "+r.Dst.String())
			}
		}
		return errors.Join(linksErr, tablesErr, routesErr)
	})
	return out
}

func flushRuleset() error {
	c := &nftables.Conn{}
	c.FlushRuleset()
	return c.Flush()
}

func onDevice(f func(netlink.Link) error) func() error {
	return func() error {
		link, err := netlink.LinkByName(cluster.Device)
		if err != nil {
			return err
		}
		return f(link)
	}
}

func TestChecksRepairDamage(t *testing.T) {
	a, b := newPair(t)
	client := a.container("client", 31000)
	b.container("db")
	a.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:80")}
	a.apply()
	want := a.leftovers()
	slices.Sort(want)
	for name, damage := range map[string]func() error{
		"flush ruleset": flushRuleset,
		"flush table": func() error {
			c := &nftables.Conn{}
			c.FlushTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: cluster.Device})
			return c.Flush()
		},
		"delete address": onDevice(func(l netlink.Link) error {
			return netlink.AddrDel(l, &netlink.Addr{IPNet: ipNet("10.213.1.1/32")})
		}),
		"set down": onDevice(netlink.LinkSetDown),
	} {
		a.do(damage)
		a.reconcile()
		a.awaitUp(cluster.Device)
		if got := slices.Sorted(slices.Values(a.leftovers())); !slices.Equal(got, want) {
			t.Fatalf("after %s: got %v, want %v", name, got, want)
		}
		client.expectOver("tcp", "10.214.0.1:8000", "db to 10.213.1.2")
		a.router.expect(machineAddress+":31000", "client to 192.168.1.1")
	}
}

// reconcile runs all checks once, and returns the entries that needed a repair.
func (n *node) reconcile() (repaired []reconcile.Name) {
	n.t.Helper()
	checks := n.Checks()
	maps.Copy(checks, n.bridge.Checks())
	for _, e := range reconcile.Entries {
		if check := checks[e.Name]; check != nil {
			n.do(func() error {
				return check(func(_ string, repair func() error) error {
					repaired = append(repaired, e.Name)
					return repair()
				})
			})
		}
	}
	return repaired
}

// Repeating Apply or the checks must change nothing. Any change would trigger the checks again, in an endless loop.
func TestRepeatedApplyChangesNothing(t *testing.T) {
	n := newNode(t, 1)
	n.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.2.2:80")}
	n.apply()
	n.container("c", 31000)
	for _, n.spec = range []cluster.Spec{n.spec, {}} {
		n.apply()
		var sockets []*os.File
		n.do(func() error {
			routes, routesErr := reconcile.Subscribe(unix.NETLINK_ROUTE, unix.RTMGRP_IPV4_IFADDR|unix.RTMGRP_IPV4_ROUTE)
			rules, rulesErr := reconcile.Subscribe(unix.NETLINK_NETFILTER, 1<<(unix.NFNLGRP_NFTABLES-1))
			sockets = []*os.File{routes, rules}
			return errors.Join(routesErr, rulesErr)
		})
		n.apply()
		if repaired := n.reconcile(); len(repaired) > 0 {
			t.Errorf("repaired %v on an intact machine", repaired)
		}
		for _, s := range sockets {
			// There is no need to wait: the kernel queues the notification of a change before it acknowledges the
			// change.
			_, _, err := unix.Recvfrom(int(s.Fd()), make([]byte, 1), unix.MSG_DONTWAIT)
			if !errors.Is(err, unix.EAGAIN) {
				t.Errorf("address %v: the kernel reported a change (%v)", n.spec.Address, err)
			}
			s.Close()
		}
	}
}

func TestClusterTrafficNeverTakesTheDefaultRoute(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	client := n.container("client")
	n.router.do(func() error { return configure("lo", "10.213.2.2/32") })
	n.router.serve("10.213.2.2:80")
	n.expect("10.213.2.2:80", dropped) // no tunnel process has the device open

	// A VPN client's policy routing overrides the main table.
	rule := netlink.NewRule()
	rule.Table, rule.Priority = 52, 100
	n.do(func() error {
		route := &netlink.Route{Dst: ipNet("0.0.0.0/0"), Gw: ip("192.168.1.1").AsSlice(), Table: rule.Table}
		return errors.Join(netlink.RouteAdd(route), netlink.RuleAdd(rule))
	})
	n.expect("10.213.2.2:80", dropped)
	n.do(func() error { return netlink.RuleDel(rule) })

	n.do(onDevice(netlink.LinkDel))
	n.do(flushRuleset)
	n.expect("10.213.2.2:80", refused)
	client.expectOver("udp", "10.213.2.2:80", dropped) // UDP ignores "host unreachable"
}

func TestSiteRoutesWin(t *testing.T) {
	for site, server := range map[string]string{
		"10.213.9.0/24": "10.213.9.9", "10.214.0.0/16": "10.214.9.9", "10.214.0.0/15": "10.214.9.9",
	} {
		a, b := newPair(t)
		client := a.container("client")
		b.container("db")
		a.router.do(func() error { return configure("lo", server+"/32") })
		a.router.serve(server + ":80")
		_, changed := a.needs()
		a.route(site, "192.168.1.1")
		a.apply()
		a.expect(server+":80", "router to "+machineAddress)
		client.expect(server+":80", "router to "+machineAddress)
		client.expect("10.213.2.2:80", "db to 10.213.1.2")
		if got := a.Status().Clashes; !slices.Equal(got, []netip.Prefix{prefix(site)}) {
			t.Errorf("clashes = %v, want %s", got, site)
		}
		<-changed
		if needs, _ := a.needs(); fmt.Sprint(needs.Routed) != "["+site+" 192.168.1.0/24]" {
			t.Errorf("routed networks = %v, want %s and the LAN", needs.Routed, site)
		}
	}
}

func (n *node) needs() (needs cluster.AddressRequirements, changed <-chan struct{}) {
	n.do(func() error {
		needs, changed = n.Requirements()
		return nil
	})
	return needs, changed
}

func TestNodeDoesNotTakeAnAddressOfItsSite(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	n.router.do(func() error { return configure("lan", "10.213.1.1/24") })
	n.router.serve(":80")
	n.do(func() error { return configure("lan", "10.213.1.50/24") })
	err := netns.Do(n.namespace, func() error { return n.Apply(n.spec) })
	const want = "10.213.1.1 is in 10.213.1.0/24"
	if err == nil || !strings.Contains(n.Status().Error, want) {
		t.Errorf("got %v and status %+v, want an error with %q", err, n.Status(), want)
	}
	n.expectOver("tcp", "10.213.1.1:80", "router to 10.213.1.50")
	if _, err := n.bridge.LeaseRouted("c", "veth-c", nil); !errors.Is(err, bridge.ErrNoFreeAddress) {
		t.Errorf("lease: got %v, want ErrFull", err)
	}
}

func TestAnotherBlockIsNeededBeforeTheFirstIsFull(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	leased := 0
	leaseUpTo := func(count int) (last bridge.Lease, err error) {
		for ; leased < count; leased++ {
			if last, err = n.bridge.LeaseRouted(fmt.Sprint(leased), fmt.Sprint("veth", leased), nil); err != nil {
				break
			}
		}
		return last, err
	}
	for _, c := range []struct{ leases, blocks int }{{0, 1}, {189, 1}, {190, 2}, {253, 2}} {
		_, err := leaseUpTo(c.leases)
		must(t, err)
		n.apply()
		if needs, _ := n.needs(); needs.Blocks != c.blocks {
			t.Errorf("%d containers need %d blocks, want %d", c.leases, needs.Blocks, c.blocks)
		}
	}
	if _, err := leaseUpTo(254); !errors.Is(err, bridge.ErrNoFreeAddress) {
		t.Fatalf("lease in a full block: got %v, want ErrFull", err)
	}
	n.spec.Blocks = []netip.Prefix{n.spec.Blocks[0], prefix("10.213.0.0/24")}
	n.apply()
	if l, err := leaseUpTo(254); err != nil || l.Address != prefix("10.213.0.2/32") || l.Gateway != n.spec.Address {
		t.Errorf("lease in the second block: got %+v, %v", l, err)
	}
}

func TestRemoveKeepsContainersWorking(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	web := n.container("web", 31000)
	n.router.serve(":80")
	n.serve("10.213.1.1:53")
	n.restart()
	n.do(func() error { return errors.Join(n.bridge.RemoveOrphans(), cluster.Remove(n.dir)) })
	old := n.subnetContainer("old")
	n.router.expect(machineAddress+":31000", "web to 192.168.1.1")
	web.expect("192.168.1.1:80", "router to "+machineAddress)
	web.expect("10.213.1.1:53", "host1 to 10.213.1.2")
	old.expect("10.213.1.2:80", "web to 172.30.0.2")
	n.do(func() error { return errors.Join(n.bridge.Release("web"), n.bridge.Release("old")) })
	if got := n.leftovers(); len(got) > 0 {
		t.Errorf("left behind: %v", got)
	}
}

func TestOnlyOneNodeClaimsTheNetwork(t *testing.T) {
	n := newNode(t, 1)
	n.apply()
	other := t.TempDir()
	claim := func(dir string) error { return netns.Do(n.namespace, func() error { return cluster.Claim(dir) }) }
	if err := claim(other); !errors.Is(err, cluster.ErrClaimed) || !strings.Contains(err.Error(), n.dir) {
		t.Errorf("second claim: got %v, want ErrClaimed with the owner's directory", err)
	}
	before := n.leftovers()
	n.do(func() error { return cluster.Remove(other) })
	if after := n.leftovers(); !slices.Equal(after, before) {
		t.Errorf("another node changed %v to %v", before, after)
	}
	must(t, claim(n.dir+"/."))
	must(t, os.Remove(n.dir))
	must(t, claim(other))
}

func TestInvalidSpecIsRejected(t *testing.T) {
	n := newNode(t, 1)
	for want, change := range map[string]func(*cluster.Spec){
		"0.0.0.0/0 is not":      func(s *cluster.Spec) { s.VIPRanges = []netip.Prefix{prefix("0.0.0.0/0")} },
		"fd00::/64 is not":      func(s *cluster.Spec) { s.Blocks = []netip.Prefix{prefix("fd00::/64")} },
		"10.0.0.1 is not in it": func(s *cluster.Spec) { s.Address = ip("10.0.0.1") },
	} {
		spec := n.spec
		change(&spec)
		err := netns.Do(n.namespace, func() error { return n.Apply(spec) })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// manyVIPs returns count virtual IPs with three backends each.
func manyVIPs(count int, backend string) (vips []cluster.VIP) {
	for i := range count {
		vips = append(vips, vip(fmt.Sprintf("10.214.%d.%d", i/256, i%256), backend, backend, backend))
	}
	return vips
}

func TestBackendChangeDoesNotRewriteTheTable(t *testing.T) {
	a, b := newPair(t)
	b.container("one")
	b.container("two")
	a.spec.VIPs = manyVIPs(1000, "10.213.2.2:80")
	a.apply()
	table := &nftables.Table{Family: nftables.TableFamilyIPv4, Name: cluster.Device}
	a.do(func() error { // add a marker chain, which disappears if the table is replaced
		c := &nftables.Conn{}
		c.AddChain(&nftables.Chain{Table: table, Name: "marker"})
		return c.Flush()
	})
	a.spec.VIPs = slices.Clone(a.spec.VIPs)
	a.spec.VIPs[999] = vip("10.214.3.231", "10.213.2.3:80")
	a.apply()
	a.expect("10.214.3.230:8000", "one to 10.213.1.1")
	a.expect("10.214.3.231:8000", "two to 10.213.1.1")
	a.do(func() error {
		_, err := (&nftables.Conn{}).ListChain(table, "marker")
		return err
	})
}

func BenchmarkApply(b *testing.B) {
	for _, count := range []int{1000, 10000} {
		n := newNode(b, 1)
		n.spec.VIPs = manyVIPs(count, "10.213.2.2:80")
		b.Run(fmt.Sprintf("load/vips=%d", count), func(b *testing.B) {
			for b.Loop() {
				n.restart()
				n.apply()
			}
		})
		b.Run(fmt.Sprintf("change/vips=%d", count), func(b *testing.B) {
			n.apply()
			for i := 0; b.Loop(); i++ {
				n.spec.VIPs = slices.Clone(n.spec.VIPs)
				n.spec.VIPs[0] = vip("10.214.0.0", fmt.Sprintf("10.213.2.%d:80", 2+i%2))
				n.apply()
			}
		})
	}
}
