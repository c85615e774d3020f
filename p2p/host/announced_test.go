package host

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnnouncedAddressesFollowTheRanking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listening, err := Multiaddrs([]string{"10.0.0.5:1", "127.0.0.1:1", "172.30.0.1:1", "192.168.1.10:1"},
			Transports{TCP: true})
		if err != nil {
			t.Fatal(err)
		}
		lan, other := netip.MustParseAddr("192.168.1.10"), netip.MustParseAddr("10.0.0.5")
		ranked := []netip.Addr{lan, other}
		r := addressRanker{log: slog.New(slog.DiscardHandler)}
		r.rank = func() ([]netip.Addr, error) { return ranked, err }
		expect := func(situation, want string) {
			t.Helper()
			if got := fmt.Sprint(r.announced(listening)); got != want {
				t.Errorf("%s: got %s, want %s", situation, got, want)
			}
		}
		expect("at first", "[/ip4/192.168.1.10/tcp/1 /ip4/10.0.0.5/tcp/1]")
		ranked = []netip.Addr{other, lan}
		time.Sleep(rankingTTL)
		expect("new default route", "[/ip4/10.0.0.5/tcp/1 /ip4/192.168.1.10/tcp/1]")
		ranked, err = nil, errors.New("interrupted")
		time.Sleep(rankingTTL)
		expect("ranking fails", "[/ip4/10.0.0.5/tcp/1 /ip4/192.168.1.10/tcp/1]")
	})
}
