package main

import (
	"context"
	"time"

	"muster/deploy/bench/leadersim"
)

func overloadRow() row {
	return row{
		name: "grow/overload", unit: "s", goal: 150, better: lower, timeout: 30 * time.Minute, measure: growOverload,
	}
}

// growOverload measures the simulated time in which all sites re-register after an outage. No node may be marked
// unreachable, and no instance replaced.
func growOverload(ctx context.Context, _ *machine) (outcome, error) {
	held, err := startWorkload(ctx, "overload")
	if err != nil {
		return outcome{}, err
	}
	return outcome{
		samples: []float64{held.Load.Reconnected.Seconds()},
		notes:   []string{held.Load.String()},
		missed:  held.Load.Unreachable != 0 || held.Load.Replaced != 0,
	}, nil
}

func overloadWorkload() (workloadResult, error) {
	load, err := leadersim.Overload{Sites: 10_000, Cores: 4, FailFast: true}.Run()
	return workloadResult{Load: load}, err
}
