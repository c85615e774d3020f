package bridge_test

import (
	"net"
	"testing"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/netns"
)

func TestLinkLocalAddressesAreClosedExceptForDNS(t *testing.T) {
	const mock = "169.254.7.7"
	h := newHost(t)
	address := &net.IPNet{IP: net.ParseIP(mock), Mask: net.CIDRMask(32, 32)}
	h.must(netns.Do(h.other, func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		return netlink.AddrAdd(lo, &netlink.Addr{IPNet: address})
	}))
	h.must(netlink.RouteAdd(&netlink.Route{Dst: address, Gw: net.ParseIP("10.9.0.2")}))
	h.serve(h.other, "mock", 80)
	h.serve(h.other, "mock", 53)

	open, team := h.container("open"), h.container("team")
	reconnect := func(closed bool) {
		h.leases["team"] = h.SetNoLinkLocal("team", closed)
		h.must(h.Connect("team", team, "eth0"))
	}
	expect := func(from, to string, connects bool) {
		t.Helper()
		if got, err := h.request(from, "tcp4", to); (err == nil) != connects {
			t.Errorf("%s to %s: got %q, %v", from, to, got, err)
		}
	}
	reconnect(true)
	expect(open, mock+":80", true)
	expect(team, "10.9.0.2:80", true)
	expect(team, mock+":53", true)
	expect(team, mock+":80", false)

	reconnect(false)
	expect(team, mock+":80", true)
}
