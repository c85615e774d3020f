package qos

import (
	"cmp"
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

// next returns the corrections after a window in which the given tasks were busy.
func (c corrections) next(busy []NonRevocable, window time.Duration) corrections {
	gain := window.Seconds() / max(correctionTime, 2*window).Seconds()
	next := make(corrections, len(busy))
	for id, share := range fairShares(busy, window) {
		next[id] = c[id]
		if share.fair > 0 {
			next[id] = min(max(c[id]+gain*(1-share.used/share.fair), -maxCorrection), maxCorrection)
		}
	}
	return next
}

// weight returns the weight of a task within the batch class.
func (c corrections) weight(t NonRevocable) float64 { return t.Request * math.Exp2(c[t.ID]) }

// isExhausted reports whether a task stays below its share even with about the highest weight.
func (c corrections) isExhausted(id string) bool { return c[id] > maxCorrection-1 }

type share struct{ used, fair float64 }

// fairShares divides the CPUs that the tasks have used in proportion to their requests. What a task could not have used
// goes to the others.
func fairShares(tasks []NonRevocable, window time.Duration) map[string]share {
	cpus, requests := 0., 0.
	for _, t := range tasks {
		cpus += t.CPUs
		requests += t.Request
	}
	leastDemandingFirst := slices.SortedFunc(slices.Values(tasks), func(a, b NonRevocable) int {
		return cmp.Compare(a.demand(window)/a.Request, b.demand(window)/b.Request)
	})

	shares := make(map[string]share, len(tasks))
	for _, t := range leastDemandingFirst {
		fair := min(t.demand(window), sanitize(cpus*t.Request/requests))
		shares[t.ID] = share{used: t.CPUs, fair: fair}
		cpus -= fair
		requests -= t.Request
	}
	return shares
}
