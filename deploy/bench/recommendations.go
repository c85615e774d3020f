package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"muster/telemetry/estimate"
	"muster/telemetry/replay"
	history "muster/telemetry/workload"
)

const (
	stepsPerDay  = int(24 * time.Hour / history.Step)
	stepsPerWeek = 7 * stepsPerDay
)

// A sizingRule returns the request for a week of usage, in CPUs or MiB. Missing values are NaN.
type sizingRule func(k estimate.Kind, week []float64) float64

// recommendations sizes each task of the traces from its first week, and judges the result on the second. Its value is
// the share of the comparisons in which the other rule does not have both less slack and fewer overruns.
func recommendations(context.Context, *machine) (o outcome, _ error) {
	traces, which, err := readTraces()
	if err != nil {
		return o, err
	}
	var compared, unbeaten float64
	for _, trace := range traces {
		if trace.Step != history.Step || !slices.ContainsFunc(trace.Tasks, hasTwoWeeks) {
			continue
		}
		for _, k := range trace.Kinds {
			own, vpa, krr := judgeRule(trace, k, sizeByMuster), judgeRule(trace, k, sizeByVPA), judgeRule(trace, k, sizeByKRR)
			o.notes = append(o.notes, fmt.Sprintf("%s, %s: muster %v; VPA %v; KRR %v",
				trace.Name, []string{"CPU", "memory"}[k], own, vpa, krr))
			for _, other := range []sizingResult{vpa, krr} {
				if compared++; other.slack >= own.slack || other.overruns >= own.overruns {
					unbeaten++
				}
			}
		}
	}
	if compared == 0 {
		return o, cannot("no trace covers two weeks: %s", which)
	}
	o.samples = []float64{unbeaten / compared}
	return o, nil
}

func hasTwoWeeks(t replay.Task) bool { return t.Len() >= 2*stepsPerWeek }

// sizingResult holds shares of the requested resources, of the samples, and of the tasks.
type sizingResult struct{ slack, overruns, overrunTasks float64 }

func (r sizingResult) String() string {
	return fmt.Sprintf("%.1f%% slack, overruns in %.3f%% of samples and %.1f%% of tasks",
		100*r.slack, 100*r.overruns, 100*r.overrunTasks)
}

func judgeRule(trace *replay.Trace, k estimate.Kind, rule sizingRule) (r sizingResult) {
	var requested, samples, tasks float64
	for _, task := range trace.Tasks {
		var used []float64
		for _, v := range task.Used[k] {
			used = append(used, float64(v)/estimate.Amounts{1, 1 << 20}[k])
		}
		if len(used) < 2*stepsPerWeek || len(measuredValues(used[:stepsPerWeek])) == 0 {
			continue
		}
		request, before := rule(k, used[:stepsPerWeek]), r.overruns
		for _, v := range measuredValues(used[stepsPerWeek : 2*stepsPerWeek]) {
			requested, samples, r.slack = requested+request, samples+1, r.slack+max(0, request-v)
			if v > request {
				r.overruns++
			}
		}
		tasks, r.overrunTasks = tasks+1, r.overrunTasks+min(1, r.overruns-before)
	}
	return sizingResult{r.slack / requested, r.overruns / samples, r.overrunTasks / tasks}
}

func measuredValues(all []float64) []float64 { return slices.DeleteFunc(slices.Clone(all), math.IsNaN) }

func sizeByMuster(k estimate.Kind, week []float64) float64 {
	var days history.History
	var busy history.BusySteps
	for i, v := range week {
		if at := time.Unix(0, 0).Add(time.Duration(stepsPerDay+i) * history.Step); !math.IsNaN(v) {
			days.Add(history.Day{
				From: at.Unix(), To: at.Unix(), Seconds: 1, CPUSeconds: v, BusyCPUs: busy.Observe(at, v), PeakMem: v,
			})
		}
	}
	r := days.Summary().Recommend(history.Resources{})
	return estimate.Amounts{r.CPUs, r.Mem}[k]
}

// sizeByVPA applies the defaults of the Vertical Pod Autoscaler's recommender, without the rounding of its histograms:
// 115% of the 90th percentile of the CPU samples or of the daily memory peaks, with a half-life of one day.
func sizeByVPA(k estimate.Kind, week []float64) float64 {
	if k == estimate.CPU {
		return max(0.025, 1.15*decayedPercentile(week, 0.9, float64(stepsPerDay)))
	}
	var peaks []float64
	for day := range slices.Chunk(week, stepsPerDay) {
		peaks = append(peaks, slices.Max(append(measuredValues(day), 0)))
	}
	return max(250, 1.15*decayedPercentile(peaks, 0.9, 1))
}

// sizeByKRR applies the defaults of KRR's strategy "simple": the 95th percentile of CPU, and 115% of the memory peak.
func sizeByKRR(k estimate.Kind, week []float64) float64 {
	if k == estimate.CPU {
		return max(0.01, decayedPercentile(week, 0.95, math.Inf(1)))
	}
	return max(100, 1.15*slices.Max(measuredValues(week)))
}

// decayedPercentile gives a value half the weight of the one that follows halfLife positions later.
func decayedPercentile(values []float64, q, halfLife float64) float64 {
	type sample struct{ value, weight float64 }
	var samples []sample
	var missing float64
	for i, v := range values {
		if weight := math.Exp2(float64(i) / halfLife); !math.IsNaN(v) {
			samples, missing = append(samples, sample{v, weight}), missing+q*weight
		}
	}
	slices.SortFunc(samples, func(a, b sample) int { return cmp.Compare(a.value, b.value) })
	for len(samples) > 1 && samples[0].weight < missing {
		samples, missing = samples[1:], missing-samples[0].weight
	}
	return samples[0].value
}
