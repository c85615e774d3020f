package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
			t.Errorf("phases() for cluster %+v = %s, want %s", c, got, want)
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

func TestFleetGoalsFollowNomadAndTheSmallCluster(t *testing.T) {
	dir := t.TempDir()
	// The nomad binary must exist, but is never run.
	if err := os.WriteFile(filepath.Join(dir, "nomad"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	idle := func(cpu float64, traffic ...float64) fleetRun {
		series := map[string][]float64{fleet.CPUPercent: {cpu}, fleet.Traffic: traffic}
		return fleetRun{results: []fleet.Result{{Phase: fleet.Idle, Series: series}}}
	}
	m := &machine{fleets: map[fleetCluster]fleetRun{
		{60, false}: idle(0.15), {60, true}: idle(0.2), {25, false}: idle(0, 100), {250, false}: idle(0, 100, 150, 500),
	}}
	for name, want := range map[string]string{
		"fleet/idle-cpu-60":    "0.150 ≤ 0.14 % missed",
		"fleet/traffic-growth": "1.50 ≤ 1.3 × missed",
		"fleet/traffic-month":  "1.30 ≤ 1 GB missed",
	} {
		chosen, err := choose(rows(), []string{name})
		if err != nil {
			t.Fatal(err)
		}
		chosen[0].root = false
		r := measureOne(t.Context(), m, chosen[0])
		if got := number(r.value) + " " + r.shownGoal(); r.err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", name, got, r.err, want)
		}
	}
}
