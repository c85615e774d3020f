package qos

import (
	"math"
	"time"
)

// The lag of the batch class is the CPU time that it is owed, divided by the rate at which it is entitled to CPU time.
const (
	minLag     = -200 * time.Millisecond // surplus from before a burst of the services that counts toward the request
	promoteLag = 200 * time.Millisecond  // the class stops yielding, and its weight equals its entitlement
	doubleLag  = 100 * time.Millisecond  // each further lag of this length doubles its weight
	maxLag     = 1500 * time.Millisecond
)

const (
	maxBoost = 64 // highest weight of the class, as a multiple of its entitlement

	// A task is entitled to slightly more than its request, which makes up for the time until its wait is noticed. It is
	// entitled to slightly less than it could use, because no weight removes the last percent of its waits.
	requestMargin, demandMargin = 1.03, .985

	// forgiveRate is how fast the lag falls, in seconds per second, if the tasks could not use the time that they are owed.
	forgiveRate = .25
)

// batchClass decides when the batch tasks stop yielding, and with which weights they share. The lag belongs to the
// class, so that a series of short tasks does not have to starve again for each of them.
type batchClass struct {
	lag      time.Duration
	promoted bool    // the class competes with the services by weight
	entitled float64 // CPUs, as of the last window in which a task wanted some

	bursts      burstAccount
	corrections corrections
	silent      map[string]time.Duration // how long each task has had no CPU time without being known to wait
}

// step accounts for one window, and returns the weights for the next one.
func (b *batchClass) step(l *Sample) BatchDecision {
	demand := demandOf(l)
	perCPU, contended := demand.entitlement(l), demand.canDisplace(l)

	var all, busy []NonRevocable
	entitled, starting := 0., false
	for _, t := range l.NonRevocable {
		if !t.Batch {
			continue
		}
		all = append(all, t)
		isBusy := t.isBusy(perCPU*t.Request, l.Window)
		if isBusy {
			busy = append(busy, t)
		}
		if isBusy || t.Starting {
			entitled += perCPU * t.Request
		}
		starting = starting || t.Starting
	}
	if entitled > 0 {
		b.entitled = entitled
	}

	b.corrections = b.corrections.next(busy, perCPU, l.Window)
	b.bursts.review(l, demand, busy)
	switch {
	case len(busy) > 0:
		b.addShortfall(l, demand, busy)
	case starting && !demand.leaves(l): // short tasks end before they are measured
	default:
		b.forgive(l.Window)
	}
	b.countSilence(all, l.Window)
	b.promoted = contended && (b.lag >= promoteLag || (b.promoted && b.lag > 0))
	if len(all) == 0 && !b.promoted {
		return BatchDecision{}
	}

	d := BatchDecision{
		Weights:  Weights{Tasks: map[string]float64{}},
		Fallback: Weights{Class: demand.fallbackWeight(l.Capacity), Tasks: map[string]float64{}},
		Urgent:   contended,
	}
	for _, t := range all {
		d.Weights.Tasks[t.ID] = b.corrections.weight(t)
		d.Fallback.Tasks[t.ID] = t.Request
	}
	if b.promoted {
		d.Weights.Class = b.entitled * min(math.Exp2(float64(b.lag-promoteLag)/float64(doubleLag)), maxBoost)
	}
	return d
}

// addShortfall adds to the lag by how much the busy tasks were below their entitlements. The lag is thus an integral, and
// settles at the weight that is needed, however the kernel places the threads.
func (b *batchClass) addShortfall(l *Sample, demand cpuDemand, busy []NonRevocable) {
	perCPU := demand.entitlement(l)
	var wanted, used, waiting float64
	var unrecorded time.Duration
	worst := math.Inf(-1)
	for _, t := range busy {
		wants := min(requestMargin*perCPU*t.Request, demandMargin*t.demand(l.Window))
		wanted += wants
		used += t.CPUs
		waiting += t.waiting(t.Waited, l.Window)
		if b.corrections.isExhausted(t.ID) { // the other tasks' surplus is of no use to it
			worst = max(worst, 1-t.CPUs/wants)
		}
		if t.CPUs < wants/2 { // the kernel records a wait only when it ends, so it may have begun in earlier windows
			unrecorded = max(unrecorded, min(b.silent[t.ID], t.Waited-l.Window))
		}
	}

	const negligibleWait = .005
	if waiting < negligibleWait*used { // all threads already have a CPU
		b.forgive(l.Window)
	}
	// If the requests cannot all be met, for example on one CPU to which both classes are bound, both fall short equally.
	shortfall := max(1-used/wanted, worst, -10) - demand.serviceShortfall(l)
	switch {
	case shortfall < 0:
		b.addLag(scaled(l.Window, shortfall), l.Window)
	case demand.canDisplace(l):
		b.addLag(scaled(l.Window+unrecorded, shortfall), l.Window)
	}
}

// addLag adds a window's shortfall, or subtracts its surplus. While the class yields, it can lend that time instead.
func (b *batchClass) addLag(shortfall, window time.Duration) {
	if shortfall > 0 && !b.promoted {
		shortfall = b.bursts.lend(shortfall)
	}
	lag := b.lag + shortfall + b.bursts.collect(window)
	b.bursts.deposit(max(minLag-lag, 0), window)
	// Before Linux 6.6, a task that has run at idle priority can wait for seconds, whatever its new weight.
	if lag > maxLag && b.bursts.earning > 0 {
		b.bursts.postpone(lag - maxLag)
	}
	b.lag = min(max(lag, minLag), maxLag)
}

func (b *batchClass) forgive(window time.Duration) {
	b.bursts.repay(scaled(window, forgiveRate))
	if b.lag > 0 {
		b.lag = max(b.lag-scaled(window, forgiveRate), 0)
	}
}

func (b *batchClass) countSilence(tasks []NonRevocable, window time.Duration) {
	silent := map[string]time.Duration{}
	for _, t := range tasks {
		if t.CPUs == 0 && !t.Stalled {
			silent[t.ID] = b.silent[t.ID] + window
		}
	}
	b.silent = silent
}
