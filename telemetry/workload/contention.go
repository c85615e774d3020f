package workload

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// An instance is short of CPU time if it loses much of it in each of the intervals of one minute. A burst at startup
// therefore does not count, and neither does a nearly idle task whose few turns are late.
const (
	ContentionInterval  = 15 * time.Second
	contentionIntervals = 4

	minLostShare = 0.2  // of the time for which it was ready to run
	minLostCPUs  = 0.05 // seconds per second
)

// Contention describes how an instance has lost CPU time.
type Contention struct {
	Throttled bool    `json:"throttled,omitempty"` // by its own limit; otherwise it waited for others
	Share     float64 `json:"share"`               // of the time for which it was ready to run

	Behind      string  `json:"behind,omitempty"`      // the largest cause of its waits
	BehindShare float64 `json:"behindShare,omitempty"` // of all causes
}

// ContentionDetector watches one instance. The zero value is ready for use.
type ContentionDetector struct {
	usage  Day // of the current interval
	causes map[string]time.Duration
	streak int // consecutive intervals with contention
	latest Contention
}

// Add records usage, and behind whom the instance waited meanwhile.
func (c *ContentionDetector) Add(usage Day, causes map[string]time.Duration) {
	for name, waited := range causes {
		if c.causes == nil {
			c.causes = map[string]time.Duration{}
		}
		c.causes[name] += waited
	}
	if c.usage.add(usage); c.usage.Seconds < ContentionInterval.Seconds() {
		return
	}
	if latest, found := c.evaluate(); found {
		*c = ContentionDetector{streak: c.streak + 1, latest: latest}
	} else {
		*c = ContentionDetector{}
	}
}

// Current returns the contention in the latest interval, and whether it has lasted long enough to be reported.
func (c *ContentionDetector) Current() (Contention, bool) {
	return c.latest, c.streak >= contentionIntervals
}

func (c *ContentionDetector) evaluate() (_ Contention, found bool) {
	u, threshold := c.usage, 1.0
	if c.streak >= contentionIntervals {
		threshold = 0.5 // so that a reported problem does not flap
	}
	if len(c.causes) == 0 {
		u.WaitedSeconds = 0 // without eBPF, it includes the waits for the instance's own threads
	}
	lost := max(u.ThrottledSeconds, u.WaitedSeconds)
	out := Contention{Throttled: u.ThrottledSeconds >= u.WaitedSeconds, Share: ratio(lost, lost+u.CPUSeconds)}
	if !out.Throttled {
		out.Behind, out.BehindShare = largest(c.causes)
	}
	return out, out.Share >= threshold*minLostShare && lost/u.Seconds >= threshold*minLostCPUs
}

func largest(causes map[string]time.Duration) (name string, share float64) {
	var total time.Duration
	for _, waited := range causes {
		total += waited
	}
	name = slices.MaxFunc(slices.Sorted(maps.Keys(causes)), func(a, b string) int { return cmp.Compare(causes[a], causes[b]) })
	return name, ratio(causes[name].Seconds(), total.Seconds())
}
