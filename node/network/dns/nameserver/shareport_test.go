package nameserver

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"muster/isolate/isolatetest"
	"muster/isolate/network/steer"
)

func TestSharedPortKeepsTheServersAddresses(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	cfg := Config{Address: localhost, ResolvConf: resolvConf(t, "127.0.0.153"), Dir: t.TempDir()}
	cfg.Steer = func(port uint16) (Steering, error) { return steer.Open(port) }
	s, stop := runServer(t, cfg, exampleRecords(1))
	if err := s.SharePort(); err != nil {
		t.Fatal(err)
	}
	streams, err := reuseAddress.Listen(t.Context(), "tcp4", ":53")
	if err != nil {
		t.Fatal(err)
	}
	defer streams.Close()
	for _, address := range []string{":53", "127.0.0.153:53"} {
		packets, err := reuseAddress.ListenPacket(t.Context(), "udp4", address)
		if err != nil {
			t.Fatal(err)
		}
		defer packets.Close()
	}
	check := func(s *Server) {
		t.Helper()
		for _, at := range []netip.Addr{defaultAddress, s.AddressFor(netip.MustParseAddr("127.0.0.9"))} {
			for _, network := range []string{"udp", "tcp"} {
				if got := summary(send(t, network, at, question("leader.mesos.", dns.TypeA))); got != "10.0.0.1" {
					t.Errorf("%s %s: got %s, want 10.0.0.1", network, at, got)
				}
			}
		}
	}
	check(s)
	stop()
	restarted, _ := runServer(t, cfg, exampleRecords(1))
	check(restarted)
}
