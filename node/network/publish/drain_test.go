package publish

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

type replacedSockets struct{ testSockets }

func (replacedSockets) IsReplaced() bool { return true }

func TestConnectionsOutliveOnlyAReplacement(t *testing.T) {
	const lifetime = time.Hour
	for name, c := range map[string]struct {
		sockets         sockets
		stopAfter, want time.Duration
	}{
		"replaced":             {replacedSockets{}, 2 * lifetime, lifetime},
		"replaced and stopped": {replacedSockets{}, lifetime / 2, lifetime / 2},
		"terminated":           {testSockets{}, 2 * lifetime, drainTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newForwarder(Config{Dir: t.TempDir()}, c.sockets, slog.New(slog.DiscardHandler))
			must(0, f.writeStatus())
			connection, abort := context.WithTimeout(t.Context(), lifetime)
			f.running.Go(func() { <-connection.Done() })
			defer time.AfterFunc(c.stopAfter, func() { must(0, Stop(t.Context(), f.cfg.Dir)) }).Stop()

			start := time.Now()
			f.drain(abort)
			if got := time.Since(start); got < c.want || got > c.want+stopPollInterval {
				t.Errorf("%s: the connection lasted %v, want %v", name, got, c.want)
			}
		})
	}
}
