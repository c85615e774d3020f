package engine

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"muster/p2p/tunnel"
)

func TestOnlyRelayedProbesReportUnknownSendersUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for from, want := range map[netip.AddrPort]int{viaDaemon: tunnel.MaxUnknown, netip.MustParseAddrPort("192.0.2.1:5055"): 0} {
			engine, packet := &Tunnel{started: time.Now()}, make([]byte, tunnel.MaxPacket)
			engine.members.Store(&members{})
			engine.daemon.queue.Store(tunnel.NewQueue(daemonQueue))
			for sender := range uint64(2 * tunnel.MaxUnknown) {
				binary.BigEndian.PutUint64(packet[1:], sender)
				engine.handleProbe(packet, from)
			}
			if got := len(engine.daemon.unknownSenders.seen); got != want {
				t.Errorf("probes from %v have caused %d reports, want %d", from, got, want)
			}
		}
	})
}

func TestAddressesOfAFewBlocksDoNotExhaustTheReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine := &Tunnel{started: time.Now()}
		engine.members.Store(&members{})
		engine.daemon.queue.Store(tunnel.NewQueue(daemonQueue))
		engine.GroupAddresses(func(ip netip.Addr) netip.Addr { return netip.PrefixFrom(ip, 24).Masked().Addr() })
		blocks := netip.MustParsePrefix("10.0.0.0/22")
		for ip := blocks.Addr(); blocks.Contains(ip); ip = ip.Next() {
			engine.routePacket(netip.Addr{}, ip, nil)
		}
		if got := len(engine.daemon.unknownAddresses.seen); got != 4 {
			t.Errorf("four blocks have caused %d reports", got)
		}
	})
}
