package telemetry

import (
	"os"
	"slices"
	"time"
)

// window holds the samples of one container, oldest first.
type window struct {
	added   time.Time
	samples []Sample
	memPeak uint64
	split   *split // nil unless other containers have been split from this one
	partOf  *split // nil unless this container is split from another
}

// latest returns the newest sample, or the zero Sample if there is none.
func (w *window) latest() Sample {
	if len(w.samples) == 0 {
		return Sample{}
	}
	return w.samples[len(w.samples)-1]
}

// push appends s and drops the samples that are older than the duration keep. The newest of these old samples is
// retained, so that the window always spans the full duration.
func (w *window) push(s Sample, keep time.Duration) {
	if n := len(w.samples); n > 0 && !s.At.After(w.samples[n-1].At) {
		return
	}
	w.memPeak = max(w.memPeak, peakBetween(w.latest(), s))
	for len(w.samples) > 1 && s.At.Sub(w.samples[1].At) >= keep {
		w.samples = slices.Delete(w.samples, 0, 1)
	}

	// A sample is large, and an idle container has few, so the capacity follows the length.
	if spare := cap(w.samples) - len(w.samples); spare == 0 || spare > maxSpareSamples {
		w.samples = append(make([]Sample, 0, len(w.samples)+1), w.samples...)
	}
	w.samples = append(w.samples, s)
}

// maxSpareSamples keeps the jitter of polls from reallocating a window.
const maxSpareSamples = 2

// peakBetween returns the highest working set between two samples. The kernel's peak includes the inactive file cache,
// with which any task that writes files reaches its limit, and it may be older than both samples. A spike is therefore
// assumed to be as large as both that peak and the page faults allow.
func peakBetween(before, after Sample) uint64 {
	cache := func(s Sample) uint64 { return subtract(s.MemTotal, s.MemWorkingSet) }
	page, faults := uint64(os.Getpagesize()), subtract(after.MemFaults, before.MemFaults)
	hugePage, hugeFaults := page*page/8, min(faults, subtract(after.MemHugeFaults, before.MemHugeFaults))
	spike := min(subtract(after.MemTotalPeak, min(cache(before), cache(after))),
		before.MemWorkingSet+faults*page+hugeFaults*hugePage)
	if after.MemTotalPeak > before.MemTotalPeak { // kernel memory and tmpfs need no faults
		spike = max(spike, subtract(after.MemTotalPeak, cache(after)))
	}
	return max(after.MemWorkingSet, spike)
}

// idleUntil reports whether the container was idle between its latest sample and s.
func (w *window) idleUntil(s Sample) bool {
	if len(w.samples) == 0 {
		return false
	}
	last := w.samples[len(w.samples)-1]
	return (s.CPU - last.CPU).Seconds() <= idleCPUs*s.At.Sub(last.At).Seconds()
}

func (w *window) usage() (Usage, bool) {
	if len(w.samples) == 0 {
		return Usage{}, false
	}
	first, last := w.samples[0], w.samples[len(w.samples)-1]
	u := Usage{Sample: last, Rate: ratesOf(first, last), Added: w.added, MemPeak: w.memPeak}
	if w.split != nil {
		u.Total = new(w.split.total)
	}
	return u, true
}
