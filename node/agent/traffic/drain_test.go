package traffic

import (
	"net/netip"
	"testing"
	"time"

	"muster/isolate/network/ports"
)

func TestDrainDuration(t *testing.T) {
	const s, tick, limit = time.Second, 100 * time.Millisecond, time.Minute
	type socket = ports.Socket
	count := func(now time.Duration) uint64 { return 1 + uint64(now/tick) }
	for name, c := range map[string]struct {
		want time.Duration
		at   func(now time.Duration) socket
	}{
		"idle": {s, func(now time.Duration) socket {
			return socket{Sent: 9, Received: 9, SinceSent: now + 5*s, SinceReceived: now + 5*s}
		}},
		"unused": {s, func(now time.Duration) socket { return socket{SinceSent: now + 5*s} }},
		"idle after the client sent last": {s, func(now time.Duration) socket {
			return socket{Sent: 9, Received: 9, SinceSent: now + 31*s, SinceReceived: now + 30*s}
		}},
		"slow first request": {limit, func(now time.Duration) socket {
			return socket{Received: 9, SinceSent: now, SinceReceived: now}
		}},
		"slow later request": {responseTimeout, func(now time.Duration) socket {
			return socket{Sent: 9, Received: 9, SinceSent: now + s, SinceReceived: now}
		}},
		"upload": {limit, func(now time.Duration) socket {
			return socket{Sent: 9, Received: 9 * count(now), SinceSent: now + s}
		}},
		"download": {limit, func(now time.Duration) socket {
			return socket{Sent: count(now), Received: 9, SinceSent: now % s, SinceReceived: now}
		}},
		"download with flow control": {limit, func(now time.Duration) socket {
			return socket{Sent: 16384 * count(now), Received: 26 * count(now)}
		}},
		"stalled download": {responseTimeout, func(now time.Duration) socket {
			return socket{Sent: 9, Received: 9, Unacknowledged: 9, SinceSent: now, SinceReceived: now}
		}},
		"queries with gaps": {s + 2*tick, func(now time.Duration) socket {
			return socket{Sent: 900 * count(now), Received: 90 * count(now)}
		}},
		"queries without gaps": {s + tick + gapTimeout, func(now time.Duration) socket {
			return socket{Sent: 900 * count(now), Received: 90 * count(now), SinceSent: tick}
		}},
		"clients that keep connecting": {rotationTimeout + gapTimeout, func(now time.Duration) socket {
			return socket{Remote: netip.AddrPortFrom(netip.Addr{}, uint16(count(now))), Received: 9}
		}},
	} {
		var d Drain
		var now time.Duration
		for ; now < limit; now += tick {
			connection := c.at(now)
			connection.State = ports.Connected
			if d.Done(now, []socket{{State: ports.Listener}, connection}, true) {
				break
			}
		}
		if now != c.want {
			t.Errorf("%s: done after %v, want %v", name, now, c.want)
		}
	}
}

func TestDrainWaitsForTheLeader(t *testing.T) {
	d := Drain{UDP: true}
	if d.Done(2*time.Second, nil, false) || !d.Done(3*time.Second, nil, true) {
		t.Error("the quiet period did not begin with the leader's acknowledgement")
	}
}
