package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeEntry is a setting that tests can break.
type fakeEntry struct {
	*Loop
	broken, reverted, readOnly atomic.Bool // reverted: another program undoes each repair
	checks, repairs            atomic.Int32
}

func (f *fakeEntry) check(fix Fix) error {
	if f.checks.Add(1); !f.broken.Load() {
		return nil
	}
	return fix("it is off", func() error {
		if f.repairs.Add(1); f.readOnly.Load() {
			return errors.New("read-only")
		}
		f.broken.Store(f.reverted.Load())
		f.notify(Network)
		return nil
	})
}

// faultAfter advances virtual time, and returns the fault, if any.
func (f *fakeEntry) faultAfter(d time.Duration) (what string) {
	synctest.Sleep(d)
	for _, fault := range f.Faults() {
		what += string(fault.Entry) + ": " + fault.What
	}
	return what
}

// withBrokenEntry runs a test with an entry that has just been broken, without an event.
func withBrokenEntry(t *testing.T, name Name, sources map[Events]Source, test func(*testing.T, *fakeEntry)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeEntry{}
		f.Loop = New(sources, slog.New(slog.DiscardHandler), Checks{name: f.check})
		go f.Run(t.Context())
		f.faultAfter(time.Second)
		f.broken.Store(true)
		test(t, f)
	})
}

func TestEventsAreBatchedAndAnIdleLoopChecksNothing(t *testing.T) {
	withBrokenEntry(t, Forwarding, nil, func(t *testing.T, f *fakeEntry) {
		for range 999 {
			f.notify(Network)
			time.Sleep(time.Millisecond)
		}
		if fault := f.faultAfter(time.Hour); fault != "" || f.repairs.Load() != 1 || f.checks.Load() > 7 {
			t.Errorf("fault %q after %d checks and %d repairs", fault, f.checks.Load(), f.repairs.Load())
		}
	})
}

func TestConflictIsThrottledAndReported(t *testing.T) {
	withBrokenEntry(t, Forwarding, nil, func(t *testing.T, f *fakeEntry) {
		f.reverted.Store(true)
		f.notify(Network)
		f.faultAfter(10 * time.Second)
		for range 500 {
			if got := f.faultAfter(100 * time.Millisecond); got != "forwarding: it is off: "+errConflict.Error() {
				t.Fatalf("fault = %q", got)
			}
		}
		if got := f.repairs.Load(); got < 20 || got > 22 {
			t.Errorf("%d repairs in a minute", got)
		}
		f.reverted.Store(false)
		if got := f.faultAfter(time.Minute); got != "" || f.broken.Load() {
			t.Errorf("after the conflict: fault %q, broken %v", got, f.broken.Load())
		}
	})
}

func TestFailedRepairIsReportedAndRetried(t *testing.T) {
	withBrokenEntry(t, Forwarding, nil, func(t *testing.T, f *fakeEntry) {
		f.readOnly.Store(true)
		for range 3 * repairBurst {
			f.notify(Network)
			if got := f.faultAfter(time.Second); !strings.HasSuffix(got, "the repair failed: read-only") {
				t.Fatalf("fault = %q", got)
			}
		}
		f.readOnly.Store(false)
		if got := f.faultAfter(maxRetry); got != "" {
			t.Errorf("fault = %q", got)
		}
	})
}

func TestEntryWithoutEventsIsPolledAndVerified(t *testing.T) {
	withBrokenEntry(t, NamespaceMounts, nil, func(t *testing.T, f *fakeEntry) {
		if f.Verify(t.Context()); f.broken.Swap(true) {
			t.Error("Verify did not repair the entry")
		}
		if f.faultAfter(pollInterval); f.broken.Load() {
			t.Error("polling did not repair the entry")
		}
	})
}

func TestSysctlIsRepairedWithinTenSeconds(t *testing.T) {
	withBrokenEntry(t, BridgeSysctls, nil, func(t *testing.T, f *fakeEntry) {
		for range 10 {
			if f.faultAfter(10*time.Second - maxPause); f.broken.Swap(true) {
				t.Fatal("the entry was not repaired")
			}
		}
	})
}

func TestFileEventIsRepeatedOnceForStartingContainers(t *testing.T) {
	withBrokenEntry(t, EtcFiles, nil, func(t *testing.T, f *fakeEntry) {
		if f.faultAfter(time.Minute); f.broken.Load() || f.checks.Load() != 2 {
			t.Errorf("broken %v after %d checks", f.broken.Load(), f.checks.Load())
		}
	})
}

func TestFailedSourceFallsBackToPolling(t *testing.T) {
	failing := map[Events]Source{Network: func(context.Context, func()) error { return errors.ErrUnsupported }}
	withBrokenEntry(t, Forwarding, failing, func(t *testing.T, f *fakeEntry) {
		if f.faultAfter(rewatchInterval); f.broken.Load() {
			t.Error("the entry was not repaired")
		}
	})
}

func TestBlockedCheckDoesNotStopOtherRepairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, server := &fakeEntry{}, make(chan error)
		f.broken.Store(true)
		f.Loop = New(nil, slog.New(slog.DiscardHandler),
			Checks{HiddenPaths: func(Fix) error { return <-server }, Forwarding: f.check})
		go f.Run(t.Context())
		if got := f.faultAfter(firstPassDelay + checkTimeout); got != "hidden-paths: "+errBlocked.Error() || f.broken.Load() {
			t.Errorf("fault %q, broken %v", got, f.broken.Load())
		}
		close(server)
		if got := f.faultAfter(maxRetry); got != "" {
			t.Errorf("fault = %q", got)
		}
	})
}

func TestManualListsEveryEntry(t *testing.T) {
	page, err := os.ReadFile("../../deploy/docs/networking/machine-changes.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range Entries {
		if !strings.Contains(string(page), "| `"+string(e.Name)+"` |") {
			t.Errorf("the manual lacks %s", e.Name)
		}
	}
}

func TestFirstPassWaitsUnlessItIsRequested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, began := &fakeEntry{}, time.Now()
		f.Loop = New(nil, slog.New(slog.DiscardHandler), Checks{Forwarding: f.check})
		go f.Run(t.Context())
		if f.faultAfter(0); f.checks.Load() != 0 {
			t.Error("the first pass has run immediately")
		}
		if f.Verify(t.Context()); f.checks.Load() != 1 || time.Since(began) > 0 {
			t.Errorf("Verify returned after %d checks and %v, want one check and no delay", f.checks.Load(), time.Since(began))
		}
	})
}
