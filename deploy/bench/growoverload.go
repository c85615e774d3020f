package main

import (
	"context"
	"fmt"
	"time"

	"muster/deploy/bench/leadersim"
)

func overloadRow() row {
	return row{
		name: "grow/overload", unit: "s", goal: 150, better: lower, timeout: 30 * time.Minute, measure: growOverload,
	}
}

// growOverload measures the simulated time in which all sites re-register after an outage. No node may be marked
// unreachable, and no instance replaced. A second run checks that both happen if the leader does not hold outages.
func growOverload(ctx context.Context, _ *machine) (outcome, error) {
	held, err := startWorkload(ctx, "overload")
	if err != nil {
		return outcome{}, err
	}
	notHeld, err := startWorkload(ctx, "overload-not-held")
	if err != nil {
		return outcome{}, err
	}
	notes := []string{held.Load.String(), fmt.Sprint("without the rule, which must fail: ", notHeld.Load)}
	return outcome{
		samples: []float64{held.Load.Reconnected.Seconds()},
		notes:   append(notes, notHeld.Notes...),
		missed: held.Load.Unreachable != 0 || held.Load.Replaced != 0 ||
			notHeld.Load.Unreachable == 0 || notHeld.Load.Replaced == 0,
	}, nil
}

func overloadWorkload(noHold bool) func() (workloadResult, error) {
	return func() (out workloadResult, err error) {
		out.Load, err = leadersim.Overload{Sites: 10_000, Cores: 4, NoHold: noHold}.Run()
		if noHold && err != nil { // this run is meant to fail
			out.Notes, err = []string{err.Error()}, nil
		}
		return out, err
	}
}
