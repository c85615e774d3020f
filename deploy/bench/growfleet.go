package main

import (
	"context"
	"fmt"

	"muster/deploy/bench/leadersim"
)

// unitCostGoal is the factor by which the leader's cost per unit may grow when a workload grows tenfold.
const unitCostGoal = 1.5

// simulation is a workload of package leadersim. It runs at its size and at ten times that size.
type simulation struct {
	kind string
	size int
}

// simulationResult holds the cost of each phase at both sizes.
type simulationResult struct {
	small, large []leadersim.Cost
	err          error
}

// unitCost is one kind of cost per unit.
type unitCost struct {
	unit string
	of   func(leadersim.Cost) float64
}

func growFleetRows() (rows []row) {
	var (
		cpu       = unitCost{"ms of CPU time", leadersim.Cost.CPU}
		allocated = unitCost{"kB allocated", leadersim.Cost.Allocated}
		stored    = unitCost{"kB stored", leadersim.Cost.Stored}
		sent      = unitCost{"kB sent", leadersim.Cost.Sent}
		offers    = unitCost{"offers", leadersim.Cost.Offered}
		sites     = simulation{"fleet", 200}
	)
	for _, p := range leadersim.Phases {
		rows = append(rows, sites.ratioRow("grow/fleet-"+string(p), p, allocated, stored, sent))
	}
	return append(rows,
		sites.limitRow("grow/fleet-restart-offers", leadersim.Crash, 3, offers),
		sites.limitRow("grow/fleet-restart-memory", leadersim.Crash, 2000, allocated),
		sites.limitRow("grow/fleet-backup-stored", leadersim.Backup, 2, stored),
		simulation{"rollout", 1000}.ratioRow("grow/fleet-rollout", "", cpu),
		simulation{"items", 1000}.ratioRow("grow/job-items", "", cpu, stored),
		simulation{"runs", 1000}.ratioRow("grow/job-constrained", "", cpu, allocated, stored, sent),
		overloadRow(),
		millionRow(),
	)
}

// ratioRow reports the largest growth of any of the costs.
func (s simulation) ratioRow(name string, p leadersim.Phase, costs ...unitCost) row {
	measure := s.measure(p, func(o *outcome, small, large leadersim.Cost) {
		for _, c := range costs {
			o.addGrowth(c.of(small), c.of(large))
			o.notes = append(o.notes, fmt.Sprintf("%s: %s and %s %s per unit, for %d and %d",
				small.Phase, number(c.of(small)), number(c.of(large)), c.unit, s.size, 10*s.size))
		}
	})
	return row{name: name, unit: "×", goal: unitCostGoal, better: lower, worst: true, measure: measure}
}

// addGrowth records the ratio of two costs. A cost that appears only at the large size has no ratio, and misses the goal.
func (o *outcome) addGrowth(small, large float64) {
	if small > 0 {
		o.samples = append(o.samples, large/small)
	} else if large > 0 {
		o.missed = true
	}
}

// limitRow reports a cost at the size at which it is higher.
func (s simulation) limitRow(name string, p leadersim.Phase, limit float64, c unitCost) row {
	measure := s.measure(p, func(o *outcome, small, large leadersim.Cost) {
		o.samples = []float64{c.of(small), c.of(large)}
	})
	return row{name: name, unit: c.unit, goal: limit, better: lower, worst: true, measure: measure}
}

// measure calls add for one phase, or for each if p is empty. All rows of a simulation share one run.
func (s simulation) measure(
	p leadersim.Phase, add func(o *outcome, small, large leadersim.Cost),
) func(context.Context, *machine) (outcome, error) {
	return func(ctx context.Context, m *machine) (o outcome, err error) {
		r, done := m.simulations[s]
		if !done {
			r = s.runBothSizes(ctx)
			m.simulations[s] = r
		}
		for i, large := range r.large {
			if p == "" || p == large.Phase {
				add(&o, r.small[i], large)
			}
		}
		return o, r.err
	}
}

const simulationName = "leadersim %s %d"

func (s simulation) runBothSizes(ctx context.Context) simulationResult {
	small, err := startWorkload(ctx, fmt.Sprintf(simulationName, s.kind, s.size))
	if err != nil {
		return simulationResult{err: err}
	}
	large, err := startWorkload(ctx, fmt.Sprintf(simulationName, s.kind, 10*s.size))
	return simulationResult{small.Costs, large.Costs, err}
}

// simulationWorkload returns the workload with a name such as "leadersim fleet 200", or nil.
func simulationWorkload(name string) func() (workloadResult, error) {
	var s simulation
	if _, err := fmt.Sscanf(name, simulationName, &s.kind, &s.size); err != nil {
		return nil
	}
	return func() (out workloadResult, err error) {
		out.Costs = make([]leadersim.Cost, 1)
		switch s.kind {
		case "fleet":
			out.Costs, err = leadersim.Fleet{Sites: s.size, Services: 10, Phases: leadersim.Phases}.Run()
		case "rollout":
			out.Costs, err = leadersim.Fleet{Sites: s.size, Services: 1, Phases: []leadersim.Phase{leadersim.Update}}.Run()
		case "million":
			return millionWorkload(s.size)
		case "items":
			out.Costs[0], err = leadersim.JobItems(s.size)
		case "runs":
			out.Costs[0], err = leadersim.ConstrainedRuns(s.size)
		default:
			err = fmt.Errorf("unknown simulation %q", s.kind)
		}
		return out, err
	}
}
