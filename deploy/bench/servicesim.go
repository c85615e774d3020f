package main

import (
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"muster/deploy/bench/sim"
)

func serviceRows() []row {
	return []row{
		{name: "service/deploy-1000", unit: "instances/s", goal: 33, better: higher, reference: reference{"Nomad raw_exec", 3.3}, root: true, measure: deploy1000},
		{name: "service/replace", unit: "s", goal: 1.5, better: lower, reference: reference{"Nomad", 19}, root: true, measure: replaceInstance},
		{name: "service/first-deployment", unit: "s", goal: 1, better: lower, root: true, measure: firstDeployment},
		{name: "service/stable-update-cost", unit: "s", goal: 11, better: lower, root: true, measure: stableUpdateCost},
		{name: "service/memory-1000", unit: "MB", goal: 60, better: lower, measure: workload("services-1000", 1)},
	}
}

// sizes holds the time (in ms) and memory (in MB) that a leader needs for a large number of services.
type sizes struct {
	deploy, deployCPU float64 // time from the first call until all instances are healthy, and the CPU time used
	again             float64 // time from a new leader's start until it knows all instances
	idleCPU           float64 // CPU time per idle second
	heapGrowth        float64 // heap growth due to the services, after an idle period and a garbage collection
}

// servicesAtSize runs the given number of services, with ten instances each, on the same number of simulated agents.
func servicesAtSize(services int) (out workloadResult, err error) {
	dir, err := os.MkdirTemp("", "muster-bench-services-")
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r, err := sim.Services{Services: services, Instances: 10, Agents: services, Dir: dir}.Start(context.Background())
	if err != nil {
		return out, err
	}
	defer r.Close()
	var s sizes
	before := keptMemory()
	if s.deploy, s.deployCPU, err = measureCost(r.Deploy); err != nil {
		return out, err
	}
	window, rest, err := measureCost(func() error { time.Sleep(10 * time.Second); return nil })
	if err != nil {
		return out, err
	}
	s.idleCPU = rest * 1e3 / window
	s.heapGrowth = keptMemory() - before - float64(r.AgentMemory())/1e6
	if s.again, _, err = measureCost(r.Lead); err != nil {
		return out, err
	}
	out.Samples = []float64{s.heapGrowth}
	out.Peak, err = peakMemory()
	out.Also = []figure{
		{"all healthy after", []float64{s.deploy}}, {"CPU time for that, including the agents:", []float64{s.deployCPU}}, {"a new leader knows all instances after", []float64{s.again}},
		{"CPU time per idle second:", []float64{s.idleCPU}},
	}
	return out, err
}

// measureCost returns the wall time and the CPU time of do, in ms.
func measureCost(do func() error) (took, cpu float64, err error) {
	before, err := ownCPU()
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	if err := do(); err != nil {
		return 0, 0, err
	}
	took = ms(time.Since(begin))
	after, err := ownCPU()
	return took, ms(after - before), err
}

// keptMemory returns the heap in use after a garbage collection, in MB.
func keptMemory() float64 {
	debug.FreeOSMemory()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / 1e6
}
