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

func TestSandboxesAreScannedOnlyAfterAChangeOrWhenOneExpires(t *testing.T) {
	now := time.Now().Add(time.Hour) // file timestamps use the real clock
	synctest.Test(t, func(t *testing.T) {
		log, l := slog.New(slog.DiscardHandler), loop.New()
		s := New(t.TempDir(), nil, limitation.DiskRules{}, log)
		var diskUsage, queries atomic.Int64
		rules := GCConfig{
			Now:   func() time.Time { return now },
			Usage: func(string) (float64, error) { return float64(diskUsage.Load()), nil },
		}
		c := NewCollector(l, s, rules.WithDefaults(), func() []string { queries.Add(1); return nil }, log)
		go l.Run(t.Context())
		l.Post(c.Schedule)
		for i, name := range []string{"a", "b"} {
			if err := os.MkdirAll(s.StandalonePath(name), 0o755); err != nil {
				t.Fatal(err)
			}
			l.Post(func() { c.MarkUnused(s.StandalonePath(name)) })
			time.Sleep(time.Hour + time.Second)
			// A scan queries the used sandboxes twice.
			if scans, got := queries.Swap(0)/2, c.Stats(); scans != 1 || got != (GCStats{Pending: uint64(i + 1)}) {
				t.Errorf("got %+v after %d scans, want %d pending after one scan", got, scans, i+1)
			}
		}
		diskUsage.Store(1)
		time.Sleep(time.Minute)
		if got := c.Stats(); got != (GCStats{Removed: 2}) {
			t.Errorf("got %+v on a full disk, want 2 removed", got)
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
		if err := c.sweep(t.Context(), c.hasExpired); err != nil {
			t.Fatal(err)
		}
		for i, path := range paths {
			if _, err := os.Stat(path); (err == nil) != (i < 2) {
				t.Errorf("stat %s: %v", path, err)
			}
		}
	})
}
