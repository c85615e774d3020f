package network

import (
	"testing"
	"time"

	"muster/node/network/ipam"
)

func TestIdleVIPExpires(t *testing.T) {
	w := newWorld(t)
	expect := func(want int) {
		t.Helper()
		w.builder.Recheck()
		w.update()
		if got := w.state.EntriesWithPrefix(ipam.Store, "vip/"); len(got) != want {
			t.Fatalf("got %q, want %d virtual IPs", got, want)
		}
	}
	for i, name := range []string{"old", "recent"} {
		_, err := w.builder.addresses.VIP(name)
		w.must(err)
		expect(i + 1)
		w.now = w.now.Add(idleVIPRetention/2 + time.Hour)
	}
	expect(1)
}
