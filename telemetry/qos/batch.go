package qos

import (
	"math"
	"time"
)

// A batch task's lag is the CPU time that it is owed, divided by the rate at which it is entitled to CPU time.
const (
	minLag     = -200 * time.Millisecond // surplus from before a burst of the services that counts toward the request
	promoteLag = 200 * time.Millisecond  // the batch class stops yielding, and the task's weight equals its entitlement
	doubleLag  = 100 * time.Millisecond  // each further lag of this length doubles the task's weight
	maxLag     = 2 * time.Second
)

const (
	maxBoost = 64 // highest weight of a batch task, as a multiple of its entitlement

	// minClassCPUs is what the class is entitled to however little its tasks request. With a hundredth of a CPU, a
	// container would need seconds to start.
	minClassCPUs = .2

	// A task is entitled to slightly more than its request, which makes up for the time until its wait is noticed. It is
	// entitled to slightly less than it could use, because no weight removes the last percent of its waits.
	requestMargin, demandMargin = 1.02, .985

	// forgiveRate is how fast the lag falls, in seconds per second, if a task could not use the time that it is owed.
	forgiveRate = .25
)

// batchClass tracks how far each batch task is behind its request, and decides when the class stops yielding.
type batchClass struct {
	tasks    map[string]batchTask
	promoted bool // the class competes with the services by weight
}

type batchTask struct {
	lag    time.Duration
	silent time.Duration // how long the task has had no CPU time without being known to wait
}

// cpuDemand sums up who wants a machine's CPUs in one window. Requests are scaled to the machine's real CPUs.
type cpuDemand struct {
	scale           float64 // real CPUs per advertised CPU, at most 1
	services        float64 // CPUs that the services used or waited for
	serviceRequests float64
	batchRequests   float64
}

func demandOf(l *Sample) cpuDemand {
	d := cpuDemand{scale: 1}
	if l.Advertised > l.Capacity {
		d.scale = l.Capacity / l.Advertised
	}
	for _, t := range l.NonRevocable {
		if t.Batch {
			d.batchRequests += d.scale * t.Request
			continue
		}
		d.services += t.demand(l.Window)
		d.serviceRequests += d.scale * t.Request
	}
	return d
}

// demand returns the CPUs that a task used or waited for.
func (t NonRevocable) demand(window time.Duration) float64 {
	return t.CPUs + t.waiting(t.Waited, window)
}

// waiting converts a wait to a number of CPUs. A stalled task has waited for at least one.
func (t NonRevocable) waiting(waited, window time.Duration) float64 {
	cpus := sanitize(waited.Seconds() / window.Seconds())
	if t.Stalled {
		return max(cpus, 1)
	}
	return cpus
}

// isBusy reports whether a task wants a substantial part of the given CPUs. One thread can use only one of them.
func (t NonRevocable) isBusy(cpus float64, window time.Duration) bool {
	return t.demand(window) > min(cpus, 1)/2
}

// entitlement returns the CPUs that a batch task is entitled to for each CPU of its request. If the machine's other
// processes leave too little for all requests, services and batch tasks bear the loss in proportion. Those processes can
// keep as much as one thread would get next to all containers.
func (d cpuDemand) entitlement(l *Sample) float64 {
	available := l.Capacity - min(l.System, l.Capacity/(l.Capacity+1))
	services := min(d.services, d.serviceRequests)
	if claimed := d.batchRequests + services; claimed > available {
		return d.scale * available / claimed
	}
	if least := min(minClassCPUs, l.Capacity/10, available-services); d.batchRequests > 0 && d.batchRequests < least {
		return d.scale * least / d.batchRequests
	}
	return d.scale
}

// canDisplace reports whether services or other processes are busy enough to keep a batch task from its request. If
// they are not, batch tasks can only be waiting for each other, and promoting them would delay the services for nothing.
func (d cpuDemand) canDisplace(l *Sample) bool {
	entitled := d.batchRequests * sanitize(d.entitlement(l)/d.scale)
	return max(d.services, l.System) > .5 || d.services+l.System > l.Capacity-.95*entitled
}

// step accounts for one window, and returns the weights for the next one.
func (b *batchClass) step(l *Sample) BatchDecision {
	demand := demandOf(l)
	perCPU, contended := demand.entitlement(l), demand.canDisplace(l)

	tasks := map[string]batchTask{}
	worst := minLag
	for _, t := range l.NonRevocable {
		if t.Batch {
			tasks[t.ID] = b.tasks[t.ID].advance(t, perCPU*t.Request, l.Window, contended)
			worst = max(worst, tasks[t.ID].lag)
		}
	}
	b.tasks = tasks
	b.promoted = contended && (worst >= promoteLag || (b.promoted && worst > 0))
	if len(tasks) == 0 {
		return BatchDecision{}
	}

	requests := make(map[string]float64, len(tasks))
	boosted := Weights{Tasks: make(map[string]float64, len(tasks))}
	for _, t := range l.NonRevocable {
		if t.Batch {
			requests[t.ID] = t.Request
			boosted.Tasks[t.ID] = perCPU * t.Request * tasks[t.ID].boost()
			boosted.Class += boosted.Tasks[t.ID]
		}
	}
	d := BatchDecision{
		Weights:   Weights{Tasks: requests},
		Fallback:  Weights{Class: demand.fallbackWeight(l.Capacity), Tasks: requests},
		Contended: contended,
	}
	if b.promoted {
		d.Weights = boosted
	}
	return d
}

// advance returns the task's state after a window in which it was entitled to the given CPUs.
func (b batchTask) advance(t NonRevocable, entitled float64, window time.Duration, contended bool) batchTask {
	next := batchTask{lag: b.lag}
	if t.CPUs == 0 && !t.Stalled {
		next.silent = b.silent + window
	}
	if entitled <= 0 || window <= 0 {
		return next
	}

	demand := t.demand(window)
	forgiven := time.Duration(forgiveRate * float64(window))
	if !t.isBusy(entitled, window) {
		next.lag = max(b.lag-forgiven, min(b.lag, 0))
		return next
	}
	const negligibleWait = .005
	if demand-t.CPUs < negligibleWait*demand { // all of its threads already have a CPU
		next.lag -= forgiven
	}

	wanted := min(requestMargin*entitled, demandMargin*demand)
	span := window
	if t.CPUs < wanted/2 { // the kernel records a wait only when it ends, so it may have begun in earlier windows
		span += min(b.silent, max(t.Waited-window, 0))
	}
	change := min((wanted-t.CPUs)/min(entitled, demand), 1) * span.Seconds()
	if change < 0 || contended {
		next.lag += time.Duration(max(change, -maxLag.Seconds()) * float64(time.Second))
	}
	next.lag = min(max(next.lag, minLag), maxLag)
	return next
}

// boost returns the task's weight in a promoted class, as a multiple of its entitlement. The lag is the integral of the
// task's shortfall, so it settles where the weight gives the task its entitlement, however its threads are placed.
func (b batchTask) boost() float64 {
	return min(math.Exp2(float64(b.lag-promoteLag)/float64(doubleLag)), maxBoost)
}

// fallbackWeight returns a fixed weight with which the classes share the CPUs by their requests. It is no higher than
// the batch tasks need, so that it does not starve the machine's other processes, such as a restarting daemon.
func (d cpuDemand) fallbackWeight(capacity float64) float64 {
	const maxRatio = 4.
	ratio := maxRatio
	if rest := capacity - d.batchRequests; rest > 0 {
		ratio = min(ratio, max(d.batchRequests/rest, 1))
	}
	if d.serviceRequests > 0 {
		ratio = min(ratio, d.batchRequests/d.serviceRequests)
	}
	return max(capacity*ratio, minTaskQuota)
}
