package main

import (
	"context"
	"errors"
	"time"

	"muster/deploy/bench/leadersim"
)

func overloadRow() row {
	return row{
		name: "grow/overload", unit: "s", goal: 150, better: lower, timeout: 30 * time.Minute, measure: growOverload,
	}
}

// growOverload measures the simulated time in which all sites re-register after an outage. No node may be marked
// unreachable, and no instance replaced. A second run checks that nodes are marked if the leader does not hold outages.
func growOverload(ctx context.Context, _ *machine) (outcome, error) {
	held, err := startWorkload(ctx, "overload")
	if err != nil {
		return outcome{}, err
	}
	notHeld, err := startWorkload(ctx, "overload-not-held")
	if err != nil {
		return outcome{}, err
	}
	return outcome{
		samples: []float64{held.Load.Reconnected.Seconds()},
		notes:   append([]string{held.Load.String()}, notHeld.Notes...),
		missed:  held.Load.Unreachable != 0 || held.Load.Replaced != 0,
	}, nil
}

func overloadWorkload(noHold bool) func() (workloadResult, error) {
	return func() (out workloadResult, err error) {
		out.Load, err = leadersim.Overload{Sites: 10_000, Cores: 4, NoHold: noHold, FailFast: true}.Run()
		switch {
		case noHold && err == nil:
			return out, errors.New("no node was marked unreachable, so the workload does not need the rule for outages")
		case noHold && errors.Is(err, leadersim.ErrMarkedUnreachable):
			out.Notes, err = []string{"without the rule for outages, " + err.Error()}, nil
		}
		return out, err
	}
}
