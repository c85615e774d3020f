package engine

import (
	"bytes"
	"log/slog"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func loopbackSocket(t *testing.T) *socket {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(testTimeout)))
	s, err := newSocket(conn)
	must(t, err)
	return s
}

func TestBatchesKeepTheirBoundariesAndMergingStopsForQUIC(t *testing.T) {
	from, to := loopbackSocket(t), loopbackSocket(t)
	r := newReceiver(to, slog.New(slog.DiscardHandler))
	exchange := func(packets ...[]byte) {
		t.Helper()
		from.send(packets, to.local)
		for i, want := range packets {
			got, source, ok := r.next()
			for ; !ok; got, source, ok = r.next() {
				must(t, r.fill())
			}
			if !bytes.Equal(got, want) || source != from.local {
				t.Fatalf("packet %d: got %d bytes from %s, want %d from %s", i, len(got), source, len(want), from.local)
			}
		}
	}
	merging := func() (on int) {
		must(t, to.raw.Control(func(fd uintptr) {
			on, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO)
		}))
		return on
	}
	packet := func(first byte, size int) []byte { return bytes.Repeat([]byte{first}, size) }

	var packets [][]byte
	for _, size := range []int{100, 100, 40, 100, 200, 200, 32} {
		packets = append(packets, packet(4, size))
	}
	for range maxSegments + 5 {
		packets = append(packets, packet(4, 64))
	}
	before := merging()
	exchange(packets...)
	exchange(packet(0x40, 100)) // simulates a lone QUIC packet that arrives while the daemon is down
	if merging() != before {
		t.Error("UDP_GRO was turned off although no QUIC packet was merged")
	}
	exchange(packet(4, 100), packet(0x40, 100))
	if merging() != 0 {
		t.Error("UDP_GRO is still on after a QUIC packet was merged")
	}
}
