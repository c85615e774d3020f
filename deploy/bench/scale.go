package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"muster/deploy/bench/sim"
)

// failover measures how long 40,000 agents take to re-register with a new leader.
func failover() (workloadResult, error) {
	w := sim.Failover{Agents: 40_000, Tasks: 10, Frameworks: 100}
	took, err := w.Run()
	if err != nil {
		return workloadResult{}, err
	}
	out := workloadResult{Samples: []float64{took.Seconds()}}
	if out.Peak, err = peakMemory(); err != nil { // read now to exclude the extra run below
		return workloadResult{}, err
	}
	w.CompletedTasks = 100
	if took, err = w.Run(); err != nil {
		return workloadResult{}, err
	}
	out.Also = []figure{{"with 100 completed tasks per agent:", []float64{took.Seconds() * 1e3}}}
	return out, nil
}

// admission measures the registration of 10,000 new agents, in agents per second.
func admission() (workloadResult, error) {
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return workloadResult{}, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), rowTimeout)
	defer cancel()
	const agents = 10_000
	took, err := sim.Admission{Agents: agents, Dir: dir}.Run(ctx)
	if err != nil {
		return workloadResult{}, err
	}
	peak, err := peakMemory()
	return workloadResult{Samples: []float64{agents / took.Seconds()}, Peak: peak}, err
}

// state measures how long it takes to read the full state of 40,000 agents with 10 tasks each. It reports the slowest
// read. That is the first read in a format, for which everything must be encoded. Reads are spaced out so that the node
// does not throttle them.
func state() (workloadResult, error) {
	s, err := sim.State{Agents: 40_000, Tasks: 10, Frameworks: 100, Interval: time.Second}.Start()
	if err != nil {
		return workloadResult{}, err
	}
	const times = 3
	slowest := time.Duration(0)
	var out workloadResult
	for _, r := range sim.Reads {
		f := figure{Name: r.Name}
		for i := range times {
			took, size, err := s.Read(r)
			if err != nil {
				return workloadResult{}, err
			}
			if i == 0 {
				f.Name = fmt.Sprintf("%s (%d MB)", r.Name, size/1e6)
				out.Also = append(out.Also, figure{"first " + r.Name, []float64{took.Seconds() * 1e3}})
			} else {
				f.Samples = append(f.Samples, took.Seconds()*1e3)
			}
			slowest = max(slowest, took)
		}
		out.Also = append(out.Also, f)
	}
	out.Samples = []float64{slowest.Seconds()}
	out.Peak, err = peakMemory()
	return out, err
}

// interference measures whether state reads slow down scheduling. It compares the p99 time to reoffer declined
// resources with and without a client that reads the state of 10,000 agents in a loop.
func interference() (workloadResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), rowTimeout)
	defer cancel()
	report, err := sim.Interference{Agents: 10_000, Tasks: 10, Frameworks: 100, Duration: 30 * time.Second}.Run(ctx)
	if err != nil {
		return workloadResult{}, err
	}
	// Compute the quantile for each measurement interval, and take the median of the results. This discards the one or
	// two intervals that a garbage collection skews, which happens with or without readers.
	usual := func(turns [][]time.Duration, q float64) float64 {
		var each []float64
		for _, turn := range turns {
			ms := make([]float64, len(turn))
			for i, d := range turn {
				ms[i] = d.Seconds() * 1e3
			}
			each = append(each, quantile(ms, q))
		}
		return median(each)
	}
	alone, read := usual(report.Baseline, 0.99), usual(report.Read, 0.99)
	peak, err := peakMemory()
	return workloadResult{
		Samples: []float64{read / alone}, Peak: peak,
		Also: []figure{
			{"99th percentile without a reader", []float64{alone}}, {"with a reader", []float64{read}},
			{"median without a reader", []float64{usual(report.Baseline, 0.5)}}, {"median with a reader", []float64{usual(report.Read, 0.5)}},
			{"a read", []float64{report.Duration.Seconds() * 1e3 / float64(max(report.Reads, 1))}},
		},
	}, err
}
