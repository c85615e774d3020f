package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"

	"muster/deploy/bench/sim"
)

// tenfoldGoal is the factor by which CPU time may grow when the number of services, instances, jobs or DNS records
// grows tenfold.
const tenfoldGoal = 15

// tenfoldRuns is the number of runs at each size. The run with the lowest CPU time counts, because interference from
// other processes can only increase that time.
const tenfoldRuns = 3

// tenfoldRow compares the cost of each phase of a workload at a base size and at ten times that size.
func tenfoldRow(kind string, size int) row {
	measure := func(ctx context.Context, _ *machine) (out outcome, err error) {
		small, err := cheapestPhases(ctx, kind, size)
		if err != nil {
			return out, err
		}
		large, err := cheapestPhases(ctx, kind, 10*size)
		if err != nil {
			return out, err
		}
		for i, phase := range small {
			out.addRatio(phase.Name, size, phase.Samples[0], large[i].Samples[0])
		}
		return out, nil
	}
	return row{name: "grow/" + kind, unit: "×", goal: tenfoldGoal, better: lower, worst: true, measure: measure}
}

func cheapestPhases(ctx context.Context, kind string, size int) (phases []figure, err error) {
	for range tenfoldRuns {
		t, err := startWorkload(ctx, fmt.Sprintf("tenfold %s %d", kind, size))
		if err != nil {
			return nil, err
		}
		if phases == nil {
			phases = t.Also
		}
		for i, phase := range t.Also {
			phases[i].Samples[0] = min(phases[i].Samples[0], phase.Samples[0])
		}
	}
	return phases, nil
}

// tenfoldWorkload returns the workload with a name such as "tenfold jobs 500", or nil.
func tenfoldWorkload(name string) func() (workloadResult, error) {
	var kind string
	var size int
	if _, err := fmt.Sscanf(name, "tenfold %s %d", &kind, &size); err != nil {
		return nil
	}
	const tasksPerAgent = 10
	w := sim.Services{Agents: max(size/tasksPerAgent, 1), SpareTasks: tasksPerAgent}
	switch kind {
	case "services":
		w.Services, w.Instances = size, 1
		return func() (workloadResult, error) { return measurePhases(w, servicePhases) }
	case "instances":
		w.Services, w.Instances = 1, size
		return func() (workloadResult, error) { return measurePhases(w, servicePhases) }
	case "jobs":
		return func() (workloadResult, error) {
			return measurePhases(w, func(r *sim.ServicesRun) []phase {
				return []phase{
					{"create and run", func() error { return r.RunJobs(size) }},
					{"new leader", r.Lead},
					{"list", readPaths(r, "/v1/jobs?embed=history&embed=schedules&embed=activeRuns")},
				}
			})
		}
	}
	return nil
}

type phase struct {
	name string
	run  func() error
}

func servicePhases(r *sim.ServicesRun) []phase {
	return []phase{
		{"create", r.Deploy}, {"update", r.Update}, {"new leader", r.Lead},
		{"list", readPaths(r, "/v2/apps?embed=apps.tasks", "/v2/groups", "/v2/tasks", "/v2/queue")},
	}
}

// readPaths requests API paths several times, because a single request at the small size is too fast to measure.
func readPaths(r *sim.ServicesRun, paths ...string) func() error {
	return func() error {
		for i := range 5 * len(paths) {
			if _, err := r.Read(paths[i%len(paths)]); err != nil {
				return err
			}
		}
		return nil
	}
}

// measurePhases returns the CPU time of each phase in ms, including that of the simulated agents.
func measurePhases(w sim.Services, phases func(*sim.ServicesRun) []phase) (out workloadResult, err error) {
	if w.Dir, err = os.MkdirTemp("", "muster-bench-tenfold-"); err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(w.Dir)) }()
	r, err := w.Start(context.Background())
	if err != nil {
		return out, err
	}
	defer r.Close()
	for _, p := range phases(r) {
		runtime.GC() // collect the previous phase's garbage
		_, cpu, err := measureCost(p.run)
		if err != nil {
			return out, fmt.Errorf("%s: %w", p.name, err)
		}
		out.Also = append(out.Also, figure{p.name, []float64{cpu}})
	}
	return out, nil
}

// scalingRow compares the cases of a Go benchmark at a base size and at ten times that size. b.name is a format string
// that takes the case and the size.
func scalingRow(name string, b benchmark, size int, cases ...string) row {
	b.scale, b.count, b.oneCore = 1e-6, tenfoldRuns, true
	measure := func(ctx context.Context, m *machine) (out outcome, err error) {
		for _, c := range cases {
			var cpu [2]float64
			for i, n := range []int{size, 10 * size} {
				sized := b
				sized.name = fmt.Sprintf(b.name, c, n)
				o, err := sized.measure(ctx, m)
				if err != nil {
					return out, err
				}
				cpu[i] = slices.Min(o.samples)
			}
			out.addRatio(c, size, cpu[0], cpu[1])
		}
		return out, nil
	}
	return row{name: name, unit: "×", goal: tenfoldGoal, better: lower, worst: true, measure: measure}
}

// addRatio records the ratio between two times in ms, which were measured at the base size and at ten times that size.
func (o *outcome) addRatio(name string, size int, small, large float64) {
	o.samples = append(o.samples, large/small)
	o.notes = append(o.notes, fmt.Sprintf("%s: %s ms for %d, %s ms for %d (%s×)",
		name, number(small), size, number(large), 10*size, number(large/small)))
}
