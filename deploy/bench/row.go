package main

import (
	"context"
	"slices"
	"time"
)

const (
	lower  = "lower"
	higher = "higher"
)

// row is one benchmark, which is shown as a row of the results table. Its values, goal and reference have the same
// unit.
type row struct {
	name      string
	unit      string
	goal      float64
	better    string // lower or higher
	reference reference
	root      bool          // needs root, for containers or eBPF
	noGoal    bool          // the value is only reported, and goal is 0
	worst     bool          // report the worst sample instead of the median
	timeout   time.Duration // timeout [10m]
	series    []fleetSeries // the fleet measurements that the row uses
	measure   func(ctx context.Context, m *machine) (outcome, error)
}

// reference is the result that another system, or an earlier version of muster, achieves for the same workload. If that
// result is a range, the value least favourable to muster is used.
type reference struct {
	of    string // name of the system; "" if there is no reference
	value float64
}

// outcome is the raw result of measuring a row.
type outcome struct {
	samples   []float64
	notes     []string // additional observations, such as memory usage
	reference float64  // reference value measured on this machine; 0 uses the published value
	missed    bool     // forces the goal to count as missed; a note gives the reason
}

// result is a row with its value, or the error that prevented measuring it.
type result struct {
	row
	value, low, high float64
	runs             int
	notes            []string
	missed           bool
	err              error
}

// met reports whether the value meets the goal.
func (r result) met() bool {
	if r.missed {
		return false
	}
	if r.noGoal {
		return true
	}
	if r.better == lower {
		return r.value <= r.goal
	}
	return r.value >= r.goal
}

// ratio returns how many times better the value is than the reference, or 0 without a reference.
func (r result) ratio() float64 {
	switch {
	case r.reference.of == "" || r.value <= 0:
		return 0
	case r.better == lower:
		return r.reference.value / r.value
	default:
		return r.value / r.reference.value
	}
}

// withLocalReference returns the row with a reference value that was measured on this machine. The goal is scaled by
// the same factor as the reference.
func (r row) withLocalReference(measured float64) row {
	if measured > 0 {
		r.goal = rounded(r.goal*measured/r.reference.value, 3)
		r.reference = reference{r.reference.of + " here", rounded(measured, 3)}
	}
	return r
}

func failures(results []result) int {
	n := 0
	for _, r := range results {
		if r.err != nil && !isLeftOut(r) {
			n++
		}
	}
	return n
}

func median(samples []float64) float64 { return quantile(samples, 0.5) }

// quantile returns the q-quantile, interpolated between the two nearest samples.
func quantile(samples []float64, q float64) float64 {
	s := slices.Sorted(slices.Values(samples))
	at := q * float64(len(s)-1)
	i := int(at)
	if i+1 >= len(s) {
		return s[len(s)-1]
	}
	return s[i] + (at-float64(i))*(s[i+1]-s[i])
}

func bounds(samples []float64) (low, high float64) { return slices.Min(samples), slices.Max(samples) }

// extreme returns the worst sample.
func extreme(samples []float64, better string) float64 {
	if better == lower {
		return slices.Max(samples)
	}
	return slices.Min(samples)
}
