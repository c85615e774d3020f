package sandbox

import (
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/limitation"
	"muster/node/agent/loop"
)

func TestSandboxesAreScannedOnceInARetentionPeriod(t *testing.T) {
	start := time.Now() // file timestamps use the real clock
	synctest.Test(t, func(t *testing.T) {
		log, l := slog.New(slog.DiscardHandler), loop.New()
		s := New(t.TempDir(), nil, limitation.DiskRules{}, log)
		var hours atomic.Int64
		var running []string
		rules := GCConfig{
			Delay: 10 * time.Hour, Headroom: new(0.0), Usage: func(string) (float64, error) { return 0, nil },
			Now: func() time.Time { return start.Add(time.Duration(hours.Load()) * time.Hour) },
		}
		c := NewCollector(l, s, rules.WithDefaults(), func() []string { return running }, log)
		go l.Run(t.Context())
		l.Post(c.Schedule)
		expectAt := func(hour int64, want GCStats) {
			t.Helper()
			hours.Store(hour)
			synctest.Sleep(time.Minute)
			if got := c.Stats(); got != want {
				t.Errorf("after %d hours: got %+v, want %+v", hour, got, want)
			}
		}
		expectAt(5, GCStats{}) // the first scan
		for _, name := range []string{"finished", "restarted", "unreported"} {
			if err := os.MkdirAll(s.StandalonePath(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if name != "unreported" { // only a scan finds it
				l.Post(func() { c.MarkUnused(s.StandalonePath(name)) })
			}
		}
		expectAt(6, GCStats{Pending: 2})
		l.Post(func() { running = []string{s.StandalonePath("restarted")} })
		expectAt(12, GCStats{Removed: 1})
		expectAt(15, GCStats{Removed: 2})
		if _, err := os.Stat(s.StandalonePath("restarted")); err != nil {
			t.Error(err)
		}
	})
}

func TestSandboxThatIsUsedAtEitherEndOfAScanIsKept(t *testing.T) {
	now := time.Now().Add(time.Hour)
	synctest.Test(t, func(t *testing.T) {
		log, l := slog.New(slog.DiscardHandler), loop.New()
		s := New(t.TempDir(), nil, limitation.DiskRules{}, log)
		paths := []string{s.StandalonePath("exiting"), s.StandalonePath("starting"), s.StandalonePath("unused")}
		for _, path := range paths {
			if err := os.MkdirAll(path, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		full := GCConfig{Now: func() time.Time { return now }, Usage: func(string) (float64, error) { return 1, nil }}
		queries := 0
		c := NewCollector(l, s, full.WithDefaults(), func() []string { queries++; return paths[queries-1 : queries] }, log)
		go l.Run(t.Context())
		if err := c.removeExpired(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i, path := range paths {
			if _, err := os.Stat(path); (err == nil) != (i < 2) {
				t.Errorf("stat %s: %v", path, err)
			}
		}
	})
}

func TestSweepKeepsReusedSandboxAndRetriesFailures(t *testing.T) {
	now := time.Now() // file timestamps use the real clock
	synctest.Test(t, func(t *testing.T) {
		log, l := slog.New(slog.DiscardHandler), loop.New()
		s := New(t.TempDir(), nil, limitation.DiskRules{}, log)
		reused := s.StandalonePath("reused")
		if err := os.MkdirAll(reused, 0o755); err != nil {
			t.Fatal(err)
		}
		rules := GCConfig{Usage: func(string) (float64, error) { return 0, nil }, Now: func() time.Time { return now }}
		c := NewCollector(l, s, rules.WithDefaults(), func() []string { return nil }, log)
		go l.Run(t.Context())
		expired := now.AddDate(-1, 0, 0)
		c.scanned, c.queue = now, []GCCandidate{{"invalid\x00name", expired}, {s.TopLevelPath(reused), expired}}
		for range 2 {
			if err := c.removeExpired(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := c.Stats(), (GCStats{Failed: 2, Pending: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
