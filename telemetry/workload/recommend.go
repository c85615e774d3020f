package workload

import "math"

// A task that exceeds its memory is killed, whereas one that exceeds its CPUs only competes for them. Memory therefore
// follows the peak. The need of a killed task is unknown, so it gets a larger step.
const (
	cpuHeadroom = 1.2
	memHeadroom = 1.25
	oomHeadroom = 2
)

// Resources holds CPUs, and memory in MiB.
type Resources struct {
	CPUs float64 `json:"cpus"`
	Mem  float64 `json:"mem"`
}

// Recommend sizes all instances for the busiest one. target holds the utilization that an autoscaler aims for, or zeros.
// A smaller request would only make it add instances.
func (d Day) Recommend(target Resources) Resources {
	cpus := max(d.BusyCPUs, d.MeanCPUs()) * max(cpuHeadroom, ratio(1, target.CPUs))
	mem := max(d.PeakMem*max(memHeadroom, ratio(1, target.Mem)), d.OOMLimit*oomHeadroom)
	return Resources{CPUs: max(math.Ceil(cpus*100), 1) / 100, Mem: max(math.Ceil(mem/16), 2) * 16}
}

// NeedsMoreMemory reports whether a recommendation from known is outdated by d. It does so long before d's peak has
// used up that recommendation's headroom.
func (d Day) NeedsMoreMemory(known Day) bool {
	return d.PeakMem > 1.05*known.PeakMem+1 || d.OOMLimit > known.OOMLimit || d.RereadMem > 1.05*known.RereadMem
}
