package savings

import "muster/telemetry/workload"

// Evictions is the cost of the evictions in the retained history.
type Evictions struct {
	Count int `json:"count"`
	// LostCPUHours is the CPU time that evicted batch tasks had used. It includes work that they saved in checkpoints.
	LostCPUHours float64 `json:"lostCpuHours"`
}

func (e Evictions) plus(s workload.Summary) Evictions {
	return Evictions{e.Count + int(s.Evictions), e.LostCPUHours + s.LostCPUSeconds/3600}
}
