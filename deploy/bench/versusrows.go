package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"time"

	"muster/deploy/bench/versus"
)

// versusRows returns the rows that measure another system in the same run. Only the ratio of their goal to their
// reference matters, because the measurement replaces the reference.
func versusRows() []row {
	start := &versusRun{locate: nomadBinary, run: versus.TaskStart}
	short := &versusRun{locate: nomadBinary, run: versus.ShortTasks}
	project := &versusRun{locate: dockerTools, run: versus.Project}
	nomad, swarm := reference{"Nomad raw_exec", 1}, reference{"Swarm", 3}
	return []row{
		{name: "nomad/submit-to-running", unit: "ms", goal: 0.1, better: lower, reference: nomad, root: true,
			measure: start.series(versus.Reported)},
		{name: "nomad/submit-to-process", unit: "ms", noGoal: true, better: lower, reference: nomad, root: true,
			measure: start.series(versus.Connected)},
		{name: "nomad/short-tasks", unit: "tasks/s", goal: 10, better: higher, reference: nomad, root: true,
			timeout: 30 * time.Minute, measure: short.series(versus.Rate)},
		{name: "swarm/up", unit: "s", goal: 1, better: lower, reference: swarm, root: true,
			timeout: 30 * time.Minute, measure: project.series(versus.Up)},
		{name: "swarm/scale-20", unit: "s", goal: 1, better: lower, reference: swarm, root: true,
			timeout: 30 * time.Minute, measure: project.series(versus.Scale)},
	}
}

func nomadBinary() (string, error) {
	binary, err := exec.LookPath("nomad")
	if err != nil {
		return "", cannot("nomad is not on the PATH: see deploy/docs/reference/benchmarks.md")
	}
	return binary, nil
}

// dockerTools returns the directory of Docker's binaries.
func dockerTools() (string, error) {
	for _, binary := range []string{"bin/docker/usr/sbin/dockerd", "bin/docker/iptables/bin/iptables"} {
		if _, err := exec.LookPath(binary); err != nil {
			return "", cannot("%s is missing: run deploy/e2e/testdata/install-docker.sh", binary)
		}
	}
	return filepath.Abs("bin/docker")
}

// versusRun is a comparison that runs once for all of its rows.
type versusRun struct {
	locate func() (string, error) // finds the other system
	run    func(ctx context.Context, muster, other string) (versus.Result, error)
	result versus.Result
	err    error
}

func (v *versusRun) series(s versus.Series) func(context.Context, *machine) (outcome, error) {
	return func(ctx context.Context, m *machine) (o outcome, err error) {
		var other string
		if !m.musterOnly {
			if other, err = v.locate(); err != nil {
				return o, err
			}
		}
		if v.result.Muster == nil && v.err == nil {
			v.result, v.err = v.run(ctx, m.muster, other)
		}
		o.samples = v.result.Muster[s]
		if samples := v.result.Other[s]; len(samples) > 0 {
			low, high := bounds(samples)
			o.reference = median(samples)
			o.note("%s: %s to %s in %d rounds", v.result.Version, number(low), number(high), len(samples))
		}
		return o, v.err
	}
}
