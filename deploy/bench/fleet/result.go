package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Names of the series in a Result. The phase Dead has one series for each fault and stage; see DeadSeries.
const (
	Seconds          = "seconds"           // time until the cluster converged, one sample per run
	CPUPercent       = "cpu %"             // percent of one core, one sample per node
	WorkerCPUPercent = "worker cpu %"      // percent of one core, one sample per worker
	Traffic          = "worker IP bytes/s" // sent plus received, one sample per worker
	MeanTraffic      = "mean IP bytes/s"   // one sample: the traffic of the whole cluster, divided by its nodes
	TasksKilled      = "tasks killed"      // one sample per run
)

// Result is the outcome of one phase. If the cluster did not converge, the times in it are lower bounds.
type Result struct {
	Phase    Phase
	Series   map[string][]float64
	Notes    []string
	TimedOut bool
}

func (r *Result) add(series string, sample float64) {
	if r.Series == nil {
		r.Series = map[string][]float64{}
	}
	r.Series[series] = append(r.Series[series], sample)
}

func (r *Result) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// String formats the result with one line for each series and note.
func (r Result) String() string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(r.Series)) {
		s := r.Series[name]
		line := fmt.Sprintf("%s: %s: %.4g", r.Phase, name, Median(s))
		if len(s) > 1 {
			line += fmt.Sprintf(" (median of %d, %.4g to %.4g)", len(s), slices.Min(s), slices.Max(s))
		}
		lines = append(lines, line)
	}
	for _, note := range r.Notes {
		lines = append(lines, fmt.Sprintf("%s: %s", r.Phase, note))
	}
	return strings.Join(lines, "\n")
}

// Median returns the median of the samples, which must not be empty.
func Median(samples []float64) float64 {
	s := slices.Sorted(slices.Values(samples))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// GBPerMonth converts bytes per second to GB in 30 days.
func GBPerMonth(rate float64) float64 { return rate * 30 * 24 * 3600 / 1e9 }
