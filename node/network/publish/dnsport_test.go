package publish

import (
	"log/slog"
	"net/netip"
	"os/exec"
	"testing"

	"muster/isolate/isolatetest"
	"muster/node/netmap/route"
)

func TestDNSPortOpensOnlyOnTheMachinesAddresses(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	must(exec.Command("sh", "-ec", `ip link add muster1 type bridge
		ip address add 10.213.0.1/24 dev muster1; ip address add 192.0.2.1/32 dev lo`).Output())
	lan := netip.MustParseAddr("192.0.2.1")
	// With a machine, the service is in the host network.
	for to, want := range map[*target]int{{allowsDNSPort: true}: 1, {allowsDNSPort: true, machine: lan}: 0, {}: 0} {
		s := testSockets{map[string]string{}}
		f := newForwarder(Config{Dir: t.TempDir()}, s, slog.New(slog.DiscardHandler))
		to.service, to.port = "/dns", route.Published{Port: dnsPort, Target: dnsPort}
		f.wanted.Store(&map[socketKey]target{{port: dnsPort}: *to})
		f.updateSockets(t.Context())
		if len(s.opened) != want || want > 0 && s.opened["tcp 192.0.2.1:53"] == "" {
			t.Errorf("%+v: opened %v", *to, s.opened)
		}
		f.wanted.Store(new(map[socketKey]target))
		f.updateSockets(t.Context())
		f.running.Wait()
	}
}
