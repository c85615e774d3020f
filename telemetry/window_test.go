package telemetry

import (
	"testing"
	"time"
)

func TestMemoryPeakIncludesSpikesButNoFileCache(t *testing.T) {
	var w window
	for i, c := range []struct {
		name                                string
		workingSet, total, kernelPeak, want uint64
	}{
		{"a spike before the first sample", 5, 5, 100, 100},
		{"written files", 10, 500, 500, 100},
		{"deleted files", 10, 10, 500, 100},
		{"growth below the kernel's peak", 200, 200, 500, 200},
		{"a later spike", 10, 30, 820, 800},
	} {
		w.push(Sample{At: time.Unix(int64(i), 0), MemWorkingSet: c.workingSet, MemTotal: c.total, MemTotalPeak: c.kernelPeak}, time.Second)
		if u, _ := w.usage(); u.MemPeak != c.want {
			t.Errorf("after %s: got %d, want %d", c.name, u.MemPeak, c.want)
		}
	}
}

func TestSpikeIsSeenAfterFileCacheHasFilledTheLimit(t *testing.T) {
	const mib = 1 << 20
	before := Sample{MemWorkingSet: 10 * mib, MemTotal: 1000 * mib, MemTotalPeak: 1000 * mib}
	after := Sample{MemWorkingSet: 10 * mib, MemTotal: 310 * mib, MemTotalPeak: 1000 * mib}
	for faults, huge := range map[uint64]uint64{1 << 18: 0, 400: 400} {
		after.MemFaults, after.MemHugeFaults = faults, huge
		if got := peakBetween(before, after); got != 700*mib {
			t.Errorf("got %d MiB, want 700", got/mib)
		}
	}
}

func TestSpikeIsSeenIfFileCacheFollowsIt(t *testing.T) {
	if got := peakBetween(Sample{}, Sample{MemWorkingSet: 5, MemTotal: 90, MemTotalPeak: 100, MemFaults: 1}); got != 100 {
		t.Errorf("got %d, want 100", got)
	}
}

func TestWindowReleasesMemoryWhenPollsBecomeRare(t *testing.T) {
	var w window
	at := time.Unix(0, 0)
	for _, interval := range []time.Duration{time.Second, 5 * time.Second} {
		for range 20 {
			at = at.Add(interval)
			w.push(Sample{At: at}, 10*time.Second)
		}
		if u, _ := w.usage(); u.Rate.Window != 10*time.Second || cap(w.samples) > len(w.samples)+1 {
			t.Errorf("polls every %v: the window spans %v, with %d samples and space for %d",
				interval, u.Rate.Window, len(w.samples), cap(w.samples))
		}
	}
}
