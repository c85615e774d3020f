package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"muster/deploy/bench/leadersim"
)

// The size of Nomad's run with a million containers.
const (
	millionAgents   = 5000
	millionServices = 200
)

// millionMemory is the size in bytes near which the process collects garbage more often. That lowers the rate.
const millionMemory = 18e9

func millionRow() row {
	return row{
		name: "grow/million", unit: "instances/s", goal: 3000, better: higher, timeout: time.Hour, measure: growMillion,
	}
}

// growMillion measures how fast a leader with one core starts a million instances.
func growMillion(ctx context.Context, _ *machine) (outcome, error) {
	r, err := startWorkload(ctx, fmt.Sprintf(simulationName, "million", millionAgents))
	if err != nil {
		return outcome{}, err
	}

	c := r.Costs[0]
	times := fmt.Sprintf("garbage collection %.0f s, simulated agents and measurement %.0f s",
		c.Collector.Seconds(), c.Harness.Seconds())
	memory := "peak memory " + quantity(r.Peak, "MB") + ", live heap " + quantity(r.Samples[0], "MB")
	return outcome{samples: []float64{c.Rate()}, notes: []string{c.String(), times, memory}}, nil
}

// millionWorkload starts each service on each agent. Its sample is the live heap in MB.
func millionWorkload(agents int) (out workloadResult, err error) {
	debug.SetMemoryLimit(millionMemory)
	fleet := leadersim.Fleet{Sites: agents, Services: millionServices, Stateless: true}
	fleet.After = func(leadersim.Cost) {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		out.Samples = []float64{float64(stats.HeapAlloc) / 1e6}
	}
	out.Costs, err = fleet.Run()
	if err != nil {
		return out, err
	}
	out.Peak, err = peakMemory()
	return out, err
}
