package main

import (
	"context"
	"fmt"
	"time"
)

// rigTimeout limits a row that may have to build and run the rig. The phases have timeouts of their own.
const rigTimeout = time.Hour

// newRow returns a benchmark for one measurement of a run. Notes are selected as in outcome.
func (r *rigRun) newRow(name, measurement, unit string, goal float64, notes ...string) row {
	return row{
		name: "rig/" + name, unit: unit, goal: goal, better: lower, root: true, timeout: rigTimeout,
		measure: func(ctx context.Context, m *machine) (outcome, error) {
			return r.outcome(ctx, m, measurement, notes)
		},
	}
}

// newRatioRow returns a benchmark for the ratio of a measurement to the same one in another run.
func (r *rigRun) newRatioRow(name, measurement string, base *rigRun, goal float64, notes ...string) row {
	ratio := r.newRow(name, measurement, "×", goal)
	ratio.measure = func(ctx context.Context, m *machine) (outcome, error) {
		return r.relativeTo(ctx, m, base, measurement, notes)
	}
	return ratio
}

// rigCostRows returns the benchmarks of the leader's cost per instance, for two sizes of the cluster.
func rigCostRows() []row {
	small := &rigRun{nodes: 250, profiles: "cost-250", flags: []string{"-phases", "global,update"}}
	large := &rigRun{nodes: rigNodes, profiles: "cost-2000", flags: []string{"-phases", "global,update,small"}}
	costs := []struct {
		name, phase, quantity, unit string
		goal                        float64
	}{
		{"create", "global", "cpu", "ms", 1},
		{"create", "global", "allocated", "kB", 50},
		{"update", "update", "cpu", "ms", 1},
		{"update", "update", "allocated", "kB", 50},
	}

	var smallRows, largeRows []row
	for _, c := range costs {
		name := fmt.Sprintf("cost-%s-%s", c.name, c.quantity)
		measurement := fmt.Sprintf("%s/leader-%s-per-instance", c.phase, c.quantity)
		notes := []string{c.phase + "/time", c.phase + "/part-" + c.quantity}
		smallRows = append(smallRows, small.newRow(name+"-250", measurement, c.unit, c.goal, notes...))
		largeRows = append(largeRows,
			large.newRow(name+"-2000", measurement, c.unit, c.goal, notes...),
			large.newRatioRow(name+"-ratio", measurement, small, 1.25))
	}
	largeRows = append(largeRows,
		large.newRow("cost-small-services", "small/leader-cpu-per-instance", "ms", 1, "small/"))
	return append(smallRows, largeRows...)
}

// rigLoadRows returns the benchmarks of a rollout of 100,000 instances, and of one to 5,000 new workers.
func rigLoadRows() []row {
	load := &rigRun{nodes: rigNodes, profiles: "load", flags: []string{
		"-services", "50", "-replicated", "25", "-phases", "load,leader-killed", "-timeout", "15m",
	}}
	joined := &rigRun{nodes: 5000, flags: []string{"-phases", "service", "-timeout", "10m"}}

	rollout := load.newRow("load-time", "load/time", "s", 900)
	rollout.measure = func(ctx context.Context, m *machine) (outcome, error) {
		o, err := load.outcome(ctx, m, "load/time", []string{"load/"})
		for _, v := range load.measurements {
			if (v.Name == "load/elections" || v.Name == "load/replaced") && v.Value != 0 {
				o.missed = true
				o.notes = append(o.notes, fmt.Sprintf("%s is %.0f, but must be 0", v.Name, v.Value))
			}
		}
		return o, err
	}
	return []row{
		rollout,
		load.newRow("load-status", "load/status-slowest", "s", 2),
		load.newRow("load-restart", "load/restart-slowest", "s", 5),
		load.newRow("load-leader-memory", "load/leader-peak-memory", "MB", 4000),
		load.newRow("load-failover", "leader-killed/time", "s", 60, "leader-killed/"),
		joined.newRow("service-after-joins", "service/time", "s", 75, "join/", "service/"), // the rate of rig/service
	}
}
