package telemetry

import (
	"slices"
	"testing"
	"time"
)

func TestSeriesCombinesRunningAndTerminatedTasks(t *testing.T) {
	h, start := NewHistory(0, nil), time.Unix(3000, 0)
	h.Observe(start, "old", Reading{Task: "web", CPUs: 1, Mem: 10})
	h.SetActive(nil)
	for s := range 3 {
		at := start.Add(StepLen + time.Duration(s)*RecentResolution)
		h.Observe(at, "a", Reading{Task: "web", CPUs: 2, Mem: 20})
		h.Observe(at, "b", Reading{Task: "web", CPUs: 4, Mem: 40})
		h.Observe(at, "c", Reading{Task: "db", CPUs: 8, Mem: 80})
	}
	got := h.Series(func(u Reading) bool { return u.Task == "web" }, true)
	if want := []Point{{3000, 1, 1, 10, 1, 10}, {3300, 2, 6, 60, 4, 40}}; !slices.Equal(got.Day, want) {
		t.Errorf("got day %v, want %v", got.Day, want)
	}
	if want := []Point{{3300, 2, 6, 60, 4, 40}, {3302, 2, 6, 60, 4, 40}}; !slices.Equal(got.Recent, want) {
		t.Errorf("got recent %v, want %v", got.Recent, want)
	}
}
