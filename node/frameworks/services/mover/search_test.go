package mover

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

func TestUnreadableStoreHoldsOnlyServicesWithOnLoss(t *testing.T) {
	for onLoss, want := range map[string]int{"": 0, "wait": 1, "restore": 1} {
		synctest.Test(t, func(t *testing.T) {
			a := must(must(app.Parse([]byte(`{"id":"/db","cmd":"serve",
				"backup":{"schedule":"* * * * *","to":"/backups","onLoss":"` + onLoss + `"},
				"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))).New())
			stored := map[string][]byte{"service/db": must(json.Marshal(map[string]any{"app": a, "same": true}))}
			s, began := must(services.New([32]byte{}, stored, placement.Policy{})), time.Now()
			w := New(Config{
				Do:   func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) },
				Peer: func(string) string { return "peer" }, Term: func() uint64 { return 1 },
				Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("unreachable") },
				Log:  slog.New(slog.DiscardHandler),
			})
			for s.Tick(began); len(s.BackupSearches()) > 0 && time.Since(began) < time.Hour; {
				w.runSearch(t.Context(), s.BackupSearches()[0])
			}
			if got := len(s.BackupSearches()); got != want || time.Since(began) < searchTimeout {
				t.Errorf("onLoss %q: %d searches are left after %v, want %d", onLoss, got, time.Since(began), want)
			}
		})
	}
}
