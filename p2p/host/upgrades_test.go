package host

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	ma "github.com/multiformats/go-multiaddr"
)

func TestIncomingUpgradesTakeTurnsAndVotersDoNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpgrades(func(turn time.Duration) time.Duration { return turn })
		u.prioritize([]ma.Multiaddr{ma.StringCast("/ip4/10.0.0.1/tcp/5055")})
		// wait starts an upgrade that never finishes, and returns how long it was queued.
		wait := func(ip string) time.Duration {
			began := time.Now()
			if _, err := u.admit(t.Context(), &net.TCPAddr{IP: net.ParseIP(ip)}); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		for i := range maxInboundUpgrades {
			if took := wait("10.0.0.2"); took != 0 {
				t.Fatalf("connection upgrade %d waited for %s, want no wait", i, took)
			}
		}
		if took := wait("10.0.0.1"); took != 0 {
			t.Errorf("a voter's connection upgrade waited for %s, want no wait", took)
		}
		if took := wait("10.0.0.2"); took != upgradeTurn {
			t.Errorf("a worker's connection upgrade waited for %s behind stalled upgrades, want one time slice", took)
		}
	})
}
