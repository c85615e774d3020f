package cluster_test

import (
	"net/netip"
	"testing"

	"muster/isolate/network/bridge"
	"muster/isolate/network/cluster"
	"muster/offers/extension/allowlist"
)

func TestEnclosedContainerReachesOnlyItsNeighbors(t *testing.T) {
	withAndWithoutBridgeNetfilter(t, func(t *testing.T, a, b *node) {
		db := a.container("db")
		a.container("near")
		other := a.container("other")
		b.container("far")
		b.container("outsider")
		a.spec.Separations = []cluster.Separation{{
			Address: ip("10.213.1.2"), Internal: true, Enclosed: true,
			Neighbors: []netip.Addr{ip("10.213.1.3"), ip("10.213.2.2")},
		}}
		a.apply()
		db.expect("10.213.1.3:80", "near to 10.213.1.2")
		db.expect("10.213.2.2:80", "far to 10.213.1.2")
		db.expect("10.213.1.4:80", dropped)
		db.expect("10.213.2.3:80", dropped)
		other.expect("10.213.1.2:80", "db to 10.213.1.4") // only a Restriction limits its clients
	})
}

func TestMetadataServiceIsClosedOverIPv6(t *testing.T) {
	listed := allowlist.LinkLocal
	t.Cleanup(func() { allowlist.LinkLocal = listed })
	allowlist.LinkLocal = []netip.Prefix{prefix("2001:db8::1/128")} // the router is a mock of the service

	n := newNode(t, 1)
	n.addIPv6()
	n.spec.IPv6 = true
	n.apply()
	n.router.serve(":80")
	n.router.serve("[::]:80")
	open, team := n.container("open"), n.container("team")
	n.bridge.SetNoLinkLocal("team", false) // makes the lease updatable
	team.expect(ipv6.router+":80", reply("router", ipv6.machine))

	n.do(func() error { return n.bridge.UpdateNoLinkLocal("team", true, func(bridge.Lease) error { return nil }) })
	open.expect(ipv6.router+":80", reply("router", ipv6.machine))
	team.expect(ipv4.router+":80", reply("router", ipv4.machine))
	team.expect(ipv6.router+":80", dropped)
}
