package recorder

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"muster/node/frameworks/savings"
	"muster/telemetry/workload"
)

type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(workload.Day) float64
}

func newMetric(name, help string, value func(workload.Day) float64) metric {
	m := metric{prometheus.NewDesc("muster_workload_"+name, help, []string{"workload"}, nil), prometheus.GaugeValue, value}
	if strings.HasSuffix(name, "_total") {
		m.kind = prometheus.CounterValue
	}
	return m
}

// The metrics cover this node's instances on the current day. Prometheus treats midnight as a reset of the counters.
var metrics = []metric{
	newMetric("run_seconds_total", "Run time of the instances.", func(d workload.Day) float64 { return d.Seconds }),
	newMetric("cpu_seconds_total", "CPU time.", func(d workload.Day) float64 { return d.CPUSeconds }),
	newMetric("cpu_waited_seconds_total", "Time spent waiting for CPUs that others held.",
		func(d workload.Day) float64 { return d.WaitedSeconds }),
	newMetric("cpu_throttled_seconds_total", "Time spent throttled by a CPU limit.",
		func(d workload.Day) float64 { return d.ThrottledSeconds }),
	newMetric("memory_byte_seconds_total", "Working set multiplied by time; its rate is the working set.",
		func(d workload.Day) float64 { return d.MemSeconds * mib }),
	newMetric("memory_peak_bytes", "Highest working set of an instance.",
		func(d workload.Day) float64 { return d.PeakMem * mib }),
	newMetric("oom_kills_total", "Processes killed for lack of memory.", func(d workload.Day) float64 { return d.OOMKills }),
}

// Describe implements prometheus.Collector. It sends nothing, because a node may have no workloads.
func (*Recorder) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector, for the workloads that ran here in the last hour.
func (r *Recorder) Collect(out chan<- prometheus.Metric) {
	recent := r.Report(time.Now().Add(-time.Hour).Unix()).Days
	delete(recent, savings.OtherFrameworks)
	for id, days := range recent {
		for _, m := range DayMetrics(id, days[len(days)-1]) {
			out <- m
		}
	}
}

// DayMetrics returns the metrics of one day of a workload.
func DayMetrics(id string, day workload.Day) (out []prometheus.Metric) {
	for _, m := range metrics {
		out = append(out, prometheus.MustNewConstMetric(m.desc, m.kind, m.value(day), id))
	}
	return out
}
