package workload

// Usage understates the need of a workload that waits for a CPU, or that rereads the files which its memory cannot hold.

// LostCPUs returns how much of an instance's waiting counts as demand. Waits are summed over all threads, so a queue of
// threads could otherwise justify any request.
func LostCPUs(used, waiting float64) float64 { return min(waiting, max(1, used)) }

// WaitedForCPUs reports whether the workload has wanted notably more CPU time than it got.
func (d Day) WaitedForCPUs() bool {
	return d.StarvedCPUs > 0 || d.ThrottledSeconds > d.CPUSeconds/100 ||
		d.WaitedSeconds > max(d.CPUSeconds/4, d.Seconds/20)
}

// CPUDemand returns the CPUs that the busiest instance would have used without waiting.
func (d Day) CPUDemand() float64 {
	mean := d.MeanCPUs()
	return max(d.BusyCPUs, mean+LostCPUs(mean, ratio(d.WaitedSeconds+d.ThrottledSeconds, d.Seconds)))
}

// ShortOfCPUs reports whether a request is too small for a workload that has waited.
func (d Day) ShortOfCPUs(request float64) bool {
	return d.WaitedForCPUs() && (request < d.CPUDemand() || request <= d.StarvedCPUs)
}

// ShortOfMem reports whether a request leaves no headroom above an amount that has proved too small.
func (d Day) ShortOfMem(request float64) bool {
	return request < memHeadroom*max(d.OOMLimit, d.RereadMem)
}

// Resize is like Recommend, but applies the formula to demand, and never lowers a request that the workload has waited
// for. Waiting alone raises no request beyond the workload's largest node, where it could no longer be placed.
func (d Day) Resize(request, target Resources) Resources {
	r := d.Recommend(target)
	if d.WaitedForCPUs() {
		wanted := Day{BusyCPUs: max(d.CPUDemand(), d.StarvedCPUs)}.Recommend(target)
		r.CPUs = max(request.CPUs, atMost(wanted.CPUs, d.NodeCPUs))
	}
	if d.RereadMem > 0 {
		wanted := Day{OOMLimit: d.RereadMem}.Recommend(target) // the need is unknown, as after an OOM kill
		r.Mem = max(request.Mem, r.Mem, atMost(wanted.Mem, d.NodeMem))
	}
	return r
}

// atMost ignores a capacity of 0, which means that no day has recorded one.
func atMost(amount, capacity float64) float64 {
	if capacity == 0 {
		return amount
	}
	return min(amount, capacity)
}
