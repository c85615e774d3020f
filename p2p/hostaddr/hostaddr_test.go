package hostaddr

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	"muster/isolate/isolatetest"
)

func TestRankedPrefersTheLANToContainerBridges(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	add := func(link netlink.Link, cidrs ...string) netlink.Link {
		t.Helper()
		must(netlink.LinkAdd(link))
		must(netlink.LinkSetUp(link))
		for _, cidr := range cidrs {
			addr, err := netlink.ParseAddr(cidr)
			must(err)
			must(netlink.AddrAdd(link, addr))
		}
		return link
	}
	bridge := func(name string) netlink.Link { return &netlink.Bridge{Name: name} }
	ethernet := func(name string) netlink.Link {
		return &netlink.Veth{Name: name, PeerName: name + "-peer"}
	}
	route := func(via string, metric int) {
		t.Helper()
		must(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(via), Priority: metric}))
	}
	expect := func(situation, want string) {
		t.Helper()
		if got, err := Ranked(); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v; want %s", situation, got, err, want)
		}
	}

	add(ethernet("muster0"), "10.213.0.1/16")
	add(bridge("muster-abcd2345"), "172.30.0.1/20", "10.213.0.1/32")
	expect("only a container bridge and the tunnel", "[172.30.0.1]")
	for ip, want := range map[string]bool{"10.213.0.1": true, "10.213.7.2": true, "172.30.0.1": false, "10.214.0.1": false} {
		if got := InClusterNetwork(netip.MustParseAddr(ip)); got != want {
			t.Errorf("InClusterNetwork(%s) = %t, want %t", ip, got, want)
		}
	}

	for i, name := range []string{"docker0", "br-0123456789ab", "cni0", "cni-podman0", "virbr0", "lxdbr0"} {
		add(bridge(name), fmt.Sprintf("10.%d.0.1/16", i+20))
	}
	add(bridge("custom"), "10.9.0.1/24")
	add(ethernet("eth0"), "10.0.0.5/24")
	add(ethernet("eth1"), "2001:db8::10/64", "172.16.0.9/32", "192.168.1.10/24")
	expect("no default route", "[10.0.0.5 172.16.0.9 192.168.1.10 2001:db8::10 10.9.0.1]")

	route("192.168.1.1", 100)
	expect("default route", "[192.168.1.10 172.16.0.9 10.0.0.5 2001:db8::10 10.9.0.1]")

	add(bridge("br0"), "192.168.2.10/24")
	route("192.168.2.1", 50)
	expect("better default route on a bridge", "[192.168.2.10 192.168.1.10 172.16.0.9 10.0.0.5 2001:db8::10 10.9.0.1]")
}
