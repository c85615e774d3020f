package workload

import (
	"slices"
	"time"
)

// Step is the interval over which CPU usage is averaged for Day.BusyCPUs and Day.PeakCPUs.
const Step = 5 * time.Minute

const stepsPerHour = int(time.Hour / Step)

// BusySteps finds the CPU usage that a workload reaches for an hour of a day, which is about the 96th percentile.
// Unlike a percentile, it never falls during the day. Its JSON form is stored.
type BusySteps struct {
	Start   int64     `json:"start"`   // of the current step, in Unix seconds
	Current float64   `json:"current"` // highest value in that step
	Highest []float64 `json:"highest"` // of the day's earlier steps, in ascending order
}

// Observe records an instance's CPU demand so far in the current step, divided by Step. It returns Day.BusyCPUs.
func (b *BusySteps) Observe(now time.Time, cpus float64) float64 {
	if start := now.Truncate(Step).Unix(); start/secondsPerDay != b.Start/secondsPerDay {
		*b = BusySteps{Start: start}
	} else if start != b.Start {
		highest := append(b.Highest, b.Current)
		slices.Sort(highest)
		*b = BusySteps{Start: start, Highest: highest[max(0, len(highest)-stepsPerHour):]}
	}
	if b.Current = max(b.Current, cpus); len(b.Highest) < stepsPerHour {
		return 0
	}
	return b.Highest[0]
}
