package bridge_test

import (
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/bridge"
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
	var saved []bool
	update := func(id string, closed bool) {
		h.must(h.UpdateNoLinkLocal(id, closed, func(l bridge.Lease) error {
			saved = append(saved, l.NoLinkLocal)
			return nil
		}))
	}
	reconnect(true)
	update("open", true) // its lease is like one of 0.7.0
	expect(open, mock+":80", true)
	expect(team, "10.9.0.2:80", true)
	expect(team, mock+":53", true)
	expect(team, mock+":80", false)

	reconnect(false)
	expect(team, mock+":80", true)

	for _, closed := range []bool{false, true, false} {
		update("team", closed)
		expect(team, mock+":80", !closed)
	}
	if !slices.Equal(saved, []bool{true, false}) {
		t.Errorf("saved %v, want only the two changes", saved)
	}
}
