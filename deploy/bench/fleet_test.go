package main

import (
	"errors"
	"fmt"
	"testing"

	"muster/deploy/bench/fleet"
)

func TestFleetRunsOnlyThePhasesOfChosenRows(t *testing.T) {
	chosen, err := choose(rows(), []string{"fleet/starved-60 fleet/restart-60 fleet/cpu-growth"})
	if err != nil {
		t.Fatal(err)
	}
	for c, want := range map[fleetCluster]string{
		{60, false}: "[restart starve]", {60, true}: "[restart]", {25, false}: "[idle]", {250, false}: "[idle]",
	} {
		if got := fmt.Sprint(c.phases(chosen)); got != want {
			t.Errorf("%+v: got %s, want %s", c, got, want)
		}
	}
}

func TestFleetRowMissesAfterTimeoutOrKilledTask(t *testing.T) {
	finished := func(phase fleet.Phase, killed float64, timedOut bool) []fleet.Result {
		series := map[string][]float64{fleet.Seconds: {1}, fleet.TasksKilled: {killed}}
		return []fleet.Result{{Phase: phase, Series: series, TimedOut: timedOut}}
	}
	r := fleetSeries{9, fleet.Restart, fleet.Seconds}.row("restart", "s", 10)
	r.root = false
	for _, c := range []struct {
		name        string
		run         fleetRun
		met, failed bool
	}{
		{"converged", fleetRun{results: finished(fleet.Restart, 0, false)}, true, false},
		{"timed out", fleetRun{results: finished(fleet.Restart, 0, true)}, false, false},
		{"task killed", fleetRun{results: finished(fleet.Restart, 1, false)}, false, false},
		{"earlier phase timed out", fleetRun{results: finished(fleet.Join, 0, true)}, false, true},
		{"cleanup failed", fleetRun{finished(fleet.Restart, 0, false), errors.New("busy")}, false, true},
	} {
		got := measureOne(t.Context(), &machine{fleets: map[fleetCluster]fleetRun{{9, false}: c.run}}, r)
		if failed := got.err != nil; failed != c.failed || !failed && got.met() != c.met {
			t.Errorf("%s: met %v, error %v", c.name, got.met(), got.err)
		}
	}
}
