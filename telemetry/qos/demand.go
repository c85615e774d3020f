package qos

import "time"

// minClassCPUs is what the batch class is entitled to however little its tasks request. With a hundredth of a CPU, a
// container would need seconds to start.
const minClassCPUs = .2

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
	return cpus > 0 && t.demand(window) > min(cpus, 1)/2
}

// cpuDemand sums up who wants a machine's CPUs in one window. Requests are scaled to the machine's real CPUs.
type cpuDemand struct {
	scale           float64 // real CPUs per advertised CPU, at most 1
	services        float64 // CPUs that the services used or waited for
	serviceClaims   float64 // the part of that which is within each service's request
	serviceRequests float64
	batchRequests   float64
}

func demandOf(l *Sample) cpuDemand {
	d := cpuDemand{scale: 1}
	if l.Advertised > l.Capacity {
		d.scale = l.Capacity / l.Advertised
	}
	for _, t := range l.NonRevocable {
		request := d.scale * t.Request
		if t.Batch {
			d.batchRequests += request
			continue
		}
		d.services += t.demand(l.Window)
		d.serviceClaims += min(t.demand(l.Window), request)
		d.serviceRequests += request
	}
	return d
}

// entitlement returns the CPUs that a batch task is entitled to for each CPU of its request. If the machine's other
// processes leave too little for all requests, services and batch tasks bear the loss in proportion. Those processes can
// keep as much as one thread would get next to all containers.
func (d cpuDemand) entitlement(l *Sample) float64 {
	available := l.Capacity - min(l.System, l.Capacity/(l.Capacity+1))
	if claimed := d.batchRequests + d.serviceClaims; claimed > available {
		return d.scale * available / claimed
	}
	least := min(minClassCPUs, l.Capacity/10, available-d.serviceClaims)
	if d.batchRequests > 0 && d.batchRequests < least {
		return d.scale * least / d.batchRequests
	}
	return d.scale
}

// leaves reports whether services and other processes leave the batch tasks that want CPUs their entitlements.
func (d cpuDemand) leaves(l *Sample) bool {
	perCPU, entitled := d.entitlement(l), 0.
	for _, t := range l.NonRevocable {
		if t.Batch && (t.Starting || t.isBusy(perCPU*t.Request, l.Window)) {
			entitled += perCPU * t.Request
		}
	}
	return d.services+l.System <= l.Capacity-.95*entitled
}

// canDisplace reports whether services or other processes are busy enough to keep a batch task from its request, on the
// whole machine or on the CPU that it is bound to. If they are not, a promotion would delay the services for nothing.
func (d cpuDemand) canDisplace(l *Sample) bool {
	return !d.leaves(l) || max(d.services, l.System) > .5
}

// serviceShortfall returns the fraction by which the busy services are below their requests.
func (d cpuDemand) serviceShortfall(l *Sample) float64 {
	perCPU := min(d.scale, d.entitlement(l))
	claimed, used := 0., 0.
	for _, t := range l.NonRevocable {
		if !t.Batch && t.isBusy(perCPU*t.Request, l.Window) {
			claimed += min(t.demand(l.Window), perCPU*t.Request)
			used += t.CPUs
		}
	}
	return sanitize(1 - used/claimed)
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
	return capacity * ratio
}
