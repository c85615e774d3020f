package qos

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// maxCorrection is how many times a batch task's weight can be doubled or halved, relative to its request.
	maxCorrection = 4
	// correctionTime is the time without any CPU time that doubles a task's weight. It is at least two windows, or the
	// weights would oscillate.
	correctionTime = 150 * time.Millisecond
)

// corrections holds the binary logarithm of each busy batch task's weight relative to its request, by ID.
//
// Weights alone do not make tasks share by their requests. The kernel applies them on each CPU separately, and its load
// balancer cannot see them below an idle cgroup. A correction is the integral of a task's deviation from its share, so it
// settles at the weight that is needed.
type corrections map[string]float64

// next returns the corrections after a window in which the given tasks were busy. They are entitled to perCPU times their
// requests. Starting tasks do not count, because their usage is unknown.
func (c corrections) next(busy []NonRevocable, perCPU float64, window time.Duration) corrections {
	measured := slices.DeleteFunc(slices.Clone(busy), func(t NonRevocable) bool { return t.Starting })
	fair := fairShares(measured, window)
	// A task that exceeds its share even with about the lowest weight has CPUs that the others cannot reach.
	competing := slices.DeleteFunc(slices.Clone(measured), func(t NonRevocable) bool {
		return c[t.ID] < 1-maxCorrection && t.CPUs > fair[t.ID]
	})
	maps.Copy(fair, fairShares(competing, window))

	gain := window.Seconds() / max(correctionTime, 2*window).Seconds()
	next := make(corrections, len(measured))
	lowest, highest := math.Inf(1), math.Inf(-1)
	for _, t := range measured {
		// If the class got far less than its entitlement, it was chance which of its tasks ran.
		deviation := (fair[t.ID] - t.CPUs) / max(fair[t.ID], min(perCPU*t.Request, 1))
		next[t.ID] = max(c[t.ID]+gain*deviation, -maxCorrection)
		lowest, highest = min(lowest, next[t.ID]), max(highest, next[t.ID])
	}
	// Without centering, the tasks that come and go would push the others to a limit. At the upper limit, all move down,
	// so that they keep their differences next to a task that has a CPU to itself.
	center := max((lowest+highest)/2, highest-maxCorrection)
	for id, correction := range next {
		next[id] = max(correction-center, -maxCorrection)
	}
	return next
}

// weight returns the weight of a task within the batch class.
func (c corrections) weight(t NonRevocable) float64 { return t.Request * math.Exp2(c[t.ID]) }

// isExhausted reports whether a task stays below its share even with about the highest weight.
func (c corrections) isExhausted(id string) bool { return c[id] > maxCorrection-1 }

// fairShares divides the CPUs that the tasks have used in proportion to their requests. What a task could not have used
// goes to the others.
func fairShares(tasks []NonRevocable, window time.Duration) map[string]float64 {
	cpus, requests := 0., 0.
	for _, t := range tasks {
		cpus += t.CPUs
		requests += t.Request
	}
	leastDemandingFirst := slices.SortedFunc(slices.Values(tasks), func(a, b NonRevocable) int {
		return cmp.Compare(a.demand(window)/a.Request, b.demand(window)/b.Request)
	})

	shares := make(map[string]float64, len(tasks))
	for _, t := range leastDemandingFirst {
		fair := min(t.demand(window), sanitize(cpus*t.Request/requests))
		shares[t.ID] = fair
		cpus -= fair
		requests -= t.Request
	}
	return shares
}
