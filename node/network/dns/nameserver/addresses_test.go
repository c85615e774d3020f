package nameserver

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"

	"muster/isolate/isolatetest"
)

func TestRunningTasksKeepTheirNameServer(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	const standard, lan, other, client = "127.0.0.153", "198.18.0.1", "127.0.0.2", "198.18.0.9"
	for _, address := range []string{lan, client} {
		loopback := &netlink.Device{Index: 1}
		if err := netlink.AddrAdd(loopback, &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(address))}); err != nil {
			t.Fatal(err)
		}
	}
	// One start of a daemon: its settings and containers, the address for new tasks, and all others that it serves.
	type start struct{ api, dns, containers, forTasks, others string }
	for name, starts := range map[string][]start{
		"dns is added and removed": {
			{"", "", "", standard, "127.0.0.1"}, {"", lan, "a", standard, "127.0.0.1 " + lan},
			{"", lan, "", standard, "127.0.0.1 " + lan}, {"", "", "b", standard, "127.0.0.1"},
		},
		"dns moves to another loopback address": {
			{"", "", "", standard, "127.0.0.1"}, {"", other, "a", other, standard},
			{"", other, "a b", other, standard}, {"", other, "b", other, ""},
		},
		"api moves":                      {{other, "", "", other, ""}, {"", "", "a", standard, "127.0.0.1 " + other}},
		"dns frees 127.0.0.1":            {{"", "", "", standard, "127.0.0.1"}, {"", standard, "a", standard, ""}},
		"dns moves without a record":     {{"", other, "a", other, standard}},
		"dns was set at the first start": {{"", lan, "", standard, "127.0.0.1 " + lan}, {"", "", "a", standard, "127.0.0.1"}},
	} {
		dir := t.TempDir()
		for i, c := range starts {
			cfg := Config{
				Address: localhost, Dir: dir, AddressFile: filepath.Join(dir, "addresses"),
				Containers: strings.Fields(c.containers),
			}
			if c.api != "" {
				cfg.Address = ip(c.api)
			}
			if c.dns != "" {
				cfg.Explicit = ip(c.dns)
			}
			s, stop := runServer(t, cfg, exampleRecords(1))
			if got := s.AddressFor(netip.Addr{}); got != ip(c.forTasks) {
				t.Errorf("%s, start %d: new tasks get %s, want %s", name, i, got, c.forTasks)
			}
			want := append(strings.Fields(c.others), c.forTasks)
			for _, at := range []string{standard, "127.0.0.1", other, lan} {
				if got := resolvesLeader(at, at); got != slices.Contains(want, at) {
					t.Errorf("%s, start %d: %s responds: %t", name, i, at, got)
				}
			}
			if got := resolvesLeader(client, lan); got != (c.dns == lan) {
				t.Errorf("%s, start %d: another machine gets a response: %t", name, i, got)
			}
			stop()
		}
	}
}

func resolvesLeader(from, server string) bool {
	c := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}}}
	m, _, err := c.Exchange(question("leader.mesos.", dns.TypeA), server+":53")
	return err == nil && summary(m) == "10.0.0.1"
}
