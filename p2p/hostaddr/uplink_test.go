package hostaddr

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	"muster/isolate/isolatetest"
)

func TestPrivateAddressesLeakOnlyThroughAPublicDefaultRoute(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	link := &netlink.Veth{Name: "eth0", PeerName: "peer"}
	if err := errors.Join(netlink.LinkAdd(link), netlink.LinkSetUp(link)); err != nil {
		t.Fatal(err)
	}
	useUplink := func(cidr, gateway string) {
		t.Helper()
		address, err := netlink.ParseAddr(cidr)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(netlink.AddrAdd(link, address), netlink.RouteReplace(&netlink.Route{Gw: net.ParseIP(gateway)})); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(situation, to string, want bool) {
		t.Helper()
		if got := LeaksToInternet(netip.MustParseAddr(to)); got != want {
			t.Errorf("%s: LeaksToInternet(%s) = %t, want %t", situation, to, got, want)
		}
	}

	expect("no route", "192.168.7.2", false)
	useUplink("10.0.0.5/24", "10.0.0.1")
	expect("behind a NAT", "192.168.7.2", false)

	useUplink("203.0.113.5/24", "203.0.113.1")
	expect("public node", "192.168.7.2", true)
	expect("public node", "100.64.3.4", true)
	expect("public destination", "198.51.100.7", false)
	expect("attached network", "10.0.0.9", false)

	_, site, err := net.ParseCIDR("192.168.7.0/24")
	if err != nil {
		t.Fatal(err)
	}
	if err := netlink.RouteAdd(&netlink.Route{Dst: site, Gw: net.ParseIP("203.0.113.1")}); err != nil {
		t.Fatal(err)
	}
	expect("specific route", "192.168.7.2", false)
}
