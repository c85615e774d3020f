package workload

import "slices"

const secondsPerDay = 24 * 60 * 60

// Day is a workload's usage during one day in UTC. All amounts only grow during the day, so of two versions of a Day
// the larger amount is the newer one. Its JSON form is stored.
type Day struct {
	From int64 `json:"from"` // first and last measurement, in Unix seconds
	To   int64 `json:"to"`

	// Sums over all instances.
	Seconds             float64 `json:"seconds,omitempty"` // run time
	CPUSeconds          float64 `json:"cpuSeconds,omitempty"`
	MemSeconds          float64 `json:"memSeconds,omitempty"`    // working set × time
	WaitedSeconds       float64 `json:"waitedSeconds,omitempty"` // for CPUs that others held
	ThrottledSeconds    float64 `json:"throttledSeconds,omitempty"`
	RevocableCPUSeconds float64 `json:"revocableCpuSeconds,omitempty"`
	OOMKills            float64 `json:"oomKills,omitempty"`
	Evictions           float64 `json:"evictions,omitempty"`
	LostCPUSeconds      float64 `json:"lostCpuSeconds,omitempty"` // all CPU time of evicted batch tasks

	// Highest values of any one instance.
	BusyCPUs float64 `json:"busyCpus,omitempty"` // reached for an hour in total, with the time lost in Contention
	PeakCPUs float64 `json:"peakCpus,omitempty"` // mean over one Step
	PeakMem  float64 `json:"peakMem,omitempty"`  // since the instance started, so the need at startup never expires
	OOMLimit float64 `json:"oomLimit,omitempty"` // the memory limit that caused an OOM kill

	// Also highest values. A stored day may lack them.
	StarvedCPUs float64 `json:"starvedCpus,omitempty"` // the request with which it had Contention
	CappedCPUs  float64 `json:"cappedCpus,omitempty"`  // the request, if the node also made it the limit
	RereadMem   float64 `json:"rereadMem,omitempty"`   // the memory with which it kept rereading files
	NodeCPUs    float64 `json:"nodeCpus,omitempty"`    // the capacity of its node
	NodeMem     float64 `json:"nodeMem,omitempty"`
}

func (d *Day) number() int64 { return d.From / secondsPerDay }

func (d *Day) sums() [9]*float64 {
	return [...]*float64{
		&d.Seconds, &d.CPUSeconds, &d.MemSeconds, &d.WaitedSeconds, &d.ThrottledSeconds, &d.RevocableCPUSeconds,
		&d.OOMKills, &d.Evictions, &d.LostCPUSeconds,
	}
}

func (d *Day) peaks() [9]*float64 {
	return [...]*float64{
		&d.BusyCPUs, &d.PeakCPUs, &d.PeakMem, &d.OOMLimit, &d.StarvedCPUs, &d.CappedCPUs, &d.RereadMem, &d.NodeCPUs,
		&d.NodeMem,
	}
}

func (d *Day) add(o Day) {
	if d.From == 0 || o.From < d.From {
		d.From = o.From
	}
	d.To = max(d.To, o.To)
	sums, peaks := o.sums(), o.peaks()
	for i, sum := range d.sums() {
		*sum += *sums[i]
	}
	for i, peak := range d.peaks() {
		*peak = max(*peak, *peaks[i])
	}
}

// Valid reports whether d lies within one day, and has amounts that can be added up.
func (d Day) Valid() bool {
	sums, peaks := d.sums(), d.peaks()
	return d.From > 0 && d.From <= d.To && d.To/secondsPerDay == d.number() &&
		!slices.ContainsFunc(append(sums[:], peaks[:]...), func(v *float64) bool { return !(*v >= 0 && *v < 1e15) })
}

// MeanCPUs returns the mean usage of a running instance.
func (d Day) MeanCPUs() float64 { return ratio(d.CPUSeconds, d.Seconds) }

// MeanMem returns the mean working set of a running instance.
func (d Day) MeanMem() float64 { return ratio(d.MemSeconds, d.Seconds) }

func ratio(a, b float64) float64 {
	if b <= 0 {
		return 0
	}
	return a / b
}
