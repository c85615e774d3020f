package main

import (
	"context"
	"time"

	"muster/deploy/bench/far"
)

// farRows returns the rows that measure the CLI at a round trip of 50 ms.
func farRows() []row {
	single := func(measure func(context.Context, string, int) (far.Result, error), size int) measureFunc {
		return func(ctx context.Context, m *machine) (outcome, error) {
			return farOutcome(measure(ctx, m.muster, size))
		}
	}
	followTraffic, followCPU := farPair(func(ctx context.Context, muster string) (far.Result, far.Result, error) {
		return far.IdleFollow(ctx, muster, 50, 20*time.Second)
	})
	literal, alternation := farPair(func(ctx context.Context, muster string) (far.Result, far.Result, error) {
		return far.Grep(ctx, muster, 192e6)
	})
	secretWrite := func(ctx context.Context, m *machine) (outcome, error) {
		return farOutcome(far.SecretWrite(ctx, m.muster, 100, 1000, 10_000))
	}
	powerLoss := func(ctx context.Context, m *machine) (outcome, error) {
		return farOutcome(far.PowerLoss(ctx, m.muster))
	}

	rows := []row{
		{name: "far/service-logs", unit: "×", goal: 1.25, measure: single(far.ServiceLogs, 20e6)},
		{name: "far/job-logs", unit: "s", goal: 1, measure: single(far.JobLogs, 200)},
		{name: "far/apply", unit: "×", goal: 1.25, measure: single(far.Apply, 200)},
		{name: "far/follow-traffic", unit: "kB/s", goal: 1, measure: followTraffic},
		{name: "far/follow-cpu", unit: "%", goal: 1, measure: followCPU},
		{name: "far/task-cp", unit: "×", goal: 2, measure: single(far.CopyFiles, 50_000)},
		{name: "far/secret-write", unit: "×", goal: 1.25, worst: true, measure: secretWrite},
		{name: "far/power-loss", unit: "s", goal: 10, worst: true, measure: powerLoss},
		{name: "far/grep-literal", unit: "×", goal: 3, measure: literal},
		{name: "far/grep-alternation", unit: "×", goal: 10, measure: alternation},
	}
	for i := range rows {
		rows[i].better = lower
		rows[i].root = true
	}
	return rows
}

type measureFunc = func(context.Context, *machine) (outcome, error)

func farOutcome(r far.Result, err error) (outcome, error) {
	return outcome{samples: r.Samples, notes: r.Notes}, err
}

// farPair returns the functions of two rows that share one run.
func farPair(run func(context.Context, string) (far.Result, far.Result, error)) (first, second measureFunc) {
	var results [2]far.Result
	var err error
	hasRun := false
	measure := func(i int) measureFunc {
		return func(ctx context.Context, m *machine) (outcome, error) {
			if !hasRun {
				hasRun = true
				results[0], results[1], err = run(ctx, m.muster)
			}
			return farOutcome(results[i], err)
		}
	}
	return measure(0), measure(1)
}
