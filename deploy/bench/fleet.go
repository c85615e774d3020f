package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"muster/deploy/bench/fleet"
)

// fleetRows returns the rows that measure clusters of real daemons. Rows of the same size share one cluster.
func fleetRows() []row {
	const small, medium, large = 25, 60, 250
	return []row{
		fleetSeries{medium, fleet.Idle, fleet.CPUPercent}.row("idle-cpu-60", "%", 0.21).versusNomad(0.3),
		fleetSeries{medium, fleet.Idle, fleet.MeanTraffic}.row("idle-traffic-60", "B/s", 660).versusNomad(660),
		fleetSeries{medium, fleet.Idle, fleet.Traffic}.row("worker-traffic-60", "B/s", 163).versusNomad(163),
		fleetSeries{medium, fleet.Restart, fleet.Seconds}.row("restart-60", "s", 12).versusNomad(6),
		fleetSeries{medium, fleet.Starve, fleet.Seconds}.row("starved-60", "s", 30),
		fleetSeries{large, fleet.Join, fleet.Seconds}.row("join-250", "s", 180),
		fleetSeries{large, fleet.Service, fleet.Seconds}.row("service-250", "s", 120),
		fleetSeries{large, fleet.Leader, fleet.Seconds}.row("leader-killed-250", "s", 5),
		fleetSeries{large, fleet.Restart, fleet.Seconds}.row("restart-250", "s", 90),
		fleetSeries{large, fleet.Idle, fleet.WorkerCPUPercent}.growthRow("cpu-growth", small, 1.3),
		fleetSeries{large, fleet.Idle, fleet.Traffic}.growthRow("traffic-growth", small, 1.3),
		fleetSeries{large, fleet.Idle, fleet.Traffic}.monthlyRow("traffic-month", 1),
		// These goals are the slowest times measured for a design in which all nodes are connected and send heartbeats
		// to each other, rounded up.
		deadRow(small, "dead-node", 3, fleet.NotAlive),
		deadRow(small, "dead-agent", 5, fleet.Inactive),
		deadRow(small, "dead-tasks", 77, fleet.Unreachable),
	}
}

// fleetSeries identifies a series of samples by the cluster size and the scenario phase that produce it.
type fleetSeries struct {
	nodes int
	phase fleet.Phase
	name  string
}

// fleetCluster identifies a test cluster, whose scenario is run once and shared by several benchmarks.
type fleetCluster struct {
	nodes int
	nomad bool
}

// fleetRun is the outcome of a scenario.
type fleetRun struct {
	results []fleet.Result
	err     error
}

// row returns a row that reports the median of the series.
func (s fleetSeries) row(name, unit string, goal float64) row {
	return row{
		name: "fleet/" + name, unit: unit, goal: goal, better: lower, root: true, timeout: time.Hour,
		series:  []fleetSeries{s},
		measure: func(ctx context.Context, m *machine) (outcome, error) { return s.measure(ctx, m, false) },
	}
}

// versusNomad makes Nomad the reference system of a benchmark that has a single series. Nomad is measured only if its
// binary is on the PATH.
func (r row) versusNomad(published float64) row {
	r.reference = reference{"Nomad", published}
	muster := r.measure
	r.measure = func(ctx context.Context, m *machine) (outcome, error) {
		o, err := muster(ctx, m)
		if _, missing := exec.LookPath("nomad"); err != nil || missing != nil {
			return o, err
		}
		nomad, err := r.series[0].measure(ctx, m, true)
		if err != nil {
			return o, fmt.Errorf("nomad: %w", err)
		}
		for _, note := range nomad.notes {
			o.note("Nomad: %s", note)
		}
		if !nomad.missed { // if Nomad timed out, its result must not relax muster's goal
			o.reference = median(nomad.samples)
		}
		return o, nil
	}
	return r
}

// growthRow returns a benchmark of how a measurement grows with cluster size. Its value is the median of the series
// divided by the median of the same series in a smaller cluster.
func (s fleetSeries) growthRow(name string, nodes int, goal float64) row {
	base := fleetSeries{nodes, s.phase, s.name}
	r := s.row(name, "×", goal)
	r.series = append(r.series, base)
	r.measure = func(ctx context.Context, m *machine) (o outcome, err error) {
		var medians []float64
		for _, series := range []fleetSeries{base, s} {
			one, err := series.measure(ctx, m, false)
			if err != nil {
				return o, err
			}
			medians = append(medians, median(one.samples))
			o.note("%s with %d nodes: %s", s.name, series.nodes, number(median(one.samples)))
		}
		o.samples = []float64{medians[1] / medians[0]}
		return o, nil
	}
	return r
}

// monthlyRow returns a benchmark that reports the highest sample of a traffic series, converted from bytes per second
// to GB per month.
func (s fleetSeries) monthlyRow(name string, goal float64) row {
	r := s.row(name, "GB", goal)
	r.worst = true
	r.measure = func(ctx context.Context, m *machine) (outcome, error) {
		o, err := s.measure(ctx, m, false)
		for i, rate := range o.samples {
			o.samples[i] = fleet.GBPerMonth(rate)
		}
		return o, err
	}
	return r
}

// deadRow returns a benchmark of how long the leader takes to react to a failed worker, up to the given stage. It
// reports the kind of fault that takes longest.
func deadRow(nodes int, name string, goal float64, stage fleet.Stage) row {
	r := fleetSeries{nodes: nodes, phase: fleet.Dead}.row(name, "s", goal)
	r.worst = true
	r.measure = func(ctx context.Context, m *machine) (o outcome, err error) {
		for _, fault := range fleet.Faults {
			one, err := fleetSeries{nodes, fleet.Dead, fleet.DeadSeries(fault, stage)}.measure(ctx, m, false)
			if err != nil {
				return o, err
			}
			o.samples = append(o.samples, one.samples...)
			o.missed = o.missed || one.missed
			o.note("%s: %s", fault, quantity(median(one.samples), "s"))
		}
		return o, nil
	}
	return r
}

// measure returns the samples of the series. The cluster's scenario runs on the first call, and later calls reuse the
// results.
func (s fleetSeries) measure(ctx context.Context, m *machine, nomad bool) (outcome, error) {
	cluster := fleetCluster{s.nodes, nomad}
	run, ok := m.fleets[cluster]
	if !ok {
		run.results, run.err = m.runFleet(ctx, cluster)
		if m.fleets == nil {
			m.fleets = map[fleetCluster]fleetRun{}
		}
		m.fleets[cluster] = run
	}
	return s.from(run)
}

// from extracts the series from a scenario's results. If a phase timed out or a task was killed, the goal counts as
// missed regardless of the samples.
func (s fleetSeries) from(run fleetRun) (outcome, error) {
	for i, r := range run.results {
		if r.Phase == s.phase && len(r.Series[s.name]) > 0 {
			o := outcome{samples: slices.Clone(r.Series[s.name]), notes: slices.Clone(r.Notes), missed: r.TimedOut}
			if killed := r.Series[fleet.TasksKilled]; len(killed) > 0 {
				o.note("tasks killed in each run: %v", killed)
				o.missed = o.missed || slices.Max(killed) > 0
			}
			if i < len(run.results)-1 {
				return o, nil // run.err, if any, belongs to a later phase
			}
			return o, run.err
		}
		if r.TimedOut {
			err := fmt.Errorf("not measured, because phase %s did not finish: %s", r.Phase, strings.Join(r.Notes, "; "))
			return outcome{}, errors.Join(err, run.err)
		}
	}
	if run.err != nil {
		return outcome{}, run.err
	}
	return outcome{}, fmt.Errorf("phase %s has no series %q", s.phase, s.name)
}

func (m *machine) runFleet(ctx context.Context, c fleetCluster) (_ []fleet.Result, err error) {
	cfg := fleet.Config{
		Binary: m.muster, Nomad: c.nomad, Nodes: c.nodes, Phases: c.phases(m.chosen), Progress: m.verbose,
	}
	if c.nomad {
		if cfg.Binary, err = exec.LookPath("nomad"); err != nil {
			return nil, err
		}
	} else if _, err := os.Stat(m.muster); err != nil {
		return nil, cannot("muster is not built: run make build (%v)", err)
	}
	return fleet.Run(ctx, cfg)
}

// phases returns the scenario phases that must run on this cluster for the selected benchmarks.
func (c fleetCluster) phases(chosen []row) []fleet.Phase {
	needed := map[fleet.Phase]bool{}
	for _, r := range chosen {
		for _, s := range r.series {
			if s.nodes == c.nodes && (!c.nomad || r.reference.of != "") {
				needed[s.phase] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(fleet.Phases), func(p fleet.Phase) bool { return !needed[p] })
}
