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
