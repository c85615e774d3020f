package main

import (
	"context"
	"fmt"
	"time"

	"muster/deploy/bench/sim"
)

// growth lists the cluster sizes for the scaling rows. The first is the baseline.
var growth = []sim.Growth{
	{Agents: 1000, Frameworks: 1000}, {Agents: 5000, Frameworks: 1000}, {Agents: 10_000, Frameworks: 1000}, {Agents: 50_000, Frameworks: 1000},
	{Agents: 1000, Frameworks: 6000}, {Agents: 50_000, Frameworks: 6000},
}

func growthName(w sim.Growth) string {
	return fmt.Sprintf("%dk agents, %dk frameworks", w.Agents/1000, w.Frameworks/1000)
}

// growthWorkloads returns the workloads of the scaling rows by name.
func growthWorkloads() map[string]func() (workloadResult, error) {
	out := map[string]func() (workloadResult, error){}
	for _, w := range growth {
		out["events: "+growthName(w)] = func() (workloadResult, error) { return growthEvents(w) }
		out["cycle: "+growthName(w)] = func() (workloadResult, error) {
			return growthCycle(sim.Decline{Agents: w.Agents, Frameworks: w.Frameworks})
		}
	}
	return out
}

// growthEvents measures the time in µs, the allocations and the allocated bytes of each kind of event.
func growthEvents(w sim.Growth) (workloadResult, error) {
	report, err := w.Run()
	if err != nil {
		return workloadResult{}, err
	}
	out := workloadResult{Samples: []float64{float64(report.Memory) / 1e6}}
	for _, e := range report.Events {
		took := make([]float64, len(e.Took))
		for i, d := range e.Took {
			took[i] = float64(d) / float64(time.Microsecond)
		}
		out.Also = append(out.Also, figure{e.Name, []float64{median(took), e.Allocations, e.Bytes}})
	}
	out.Peak, err = peakMemory()
	return out, err
}

// growthCycle measures an allocation cycle over all agents, in µs per agent.
func growthCycle(w sim.Decline) (workloadResult, error) {
	out, err := decline(w)
	for i := range out.Samples {
		out.Samples[i] *= 1e3 / float64(w.Agents)
	}
	out.Also = nil
	return out, err
}

// growEvents compares how long single events take in the largest and the smallest cluster. Each sample is the ratio of
// the two times for one kind of event. No ratio is computed for removing a framework or losing an agent, because these
// events inherently involve more work in a larger cluster.
func growEvents(ctx context.Context, _ *machine) (outcome, error) {
	var all outcome
	first := map[string]float64{}
	for i, w := range growth {
		t, err := startWorkload(ctx, "events: "+growthName(w))
		if err != nil {
			return outcome{}, err
		}
		note := fmt.Sprintf("%s: heap %s MB, peak %s MB", growthName(w), number(t.Samples[0]), number(t.Peak))
		for _, f := range t.Also {
			note += fmt.Sprintf("; %s %s µs, %s allocations, %s kB", f.Name, number(f.Samples[0]), number(f.Samples[1]), number(f.Samples[2]/1e3))
			if i == 0 {
				first[f.Name] = f.Samples[0]
			}
			if i == len(growth)-1 && f.Name != "framework removed" && f.Name != "agent lost" {
				all.samples = append(all.samples, f.Samples[0]/first[f.Name])
			}
		}
		all.notes = append(all.notes, note)
	}
	return all, nil
}

// growCycle compares the per-agent cost of an allocation cycle in the largest and the smallest cluster.
func growCycle(ctx context.Context, _ *machine) (outcome, error) {
	var all outcome
	first := 0.0
	for _, w := range growth {
		t, err := startWorkload(ctx, "cycle: "+growthName(w))
		if err != nil {
			return outcome{}, err
		}
		an := median(t.Samples)
		if first == 0 {
			first = an
		}
		all.samples = []float64{an / first}
		all.notes = append(all.notes, fmt.Sprintf("%s: %s ms, %s µs per agent, peak %s MB",
			growthName(w), number(an*float64(w.Agents)/1e3), number(an), number(t.Peak)))
	}
	return all, nil
}
