package main

import (
	"context"

	"muster/deploy/bench/versus"
	"muster/deploy/release"
)

// composeRows returns the rows that measure the cost of deploying a project as a release.
func composeRows() []row {
	update := &versusRun{locate: func() (string, error) { return "", nil }, run: versus.RollingUpdate}
	return []row{
		{name: "compose/first-up", unit: "s", goal: 1, better: lower, reference: reference{"last release", 1},
			root: true, measure: firstUp},
		{name: "compose/requests", unit: "×", goal: 1, better: lower, root: true, measure: upRequests},
		{name: "compose/update-20", unit: "s", goal: 1, better: lower, reference: reference{"service", 1},
			root: true, measure: update.series(versus.Update)},
	}
}

func firstUp(ctx context.Context, m *machine) (outcome, error) {
	lastRelease := func() (string, error) {
		binary, err := release.Binary(ctx, ".")
		if err != nil {
			return "", cannot("%v", err)
		}
		return binary, nil
	}
	run := &versusRun{locate: lastRelease, run: versus.FirstUp}
	return run.series(versus.Up)(ctx, m)
}

// upRequests compares the numbers of requests after the uploads, for a large and a small project.
func upRequests(ctx context.Context, m *machine) (o outcome, err error) {
	sizes := []int{3, 30}
	all, err := versus.UpRequests(ctx, m.muster, sizes...)
	if err != nil {
		return o, err
	}
	for i, r := range all {
		o.note("%d services: %d requests after the uploads, and %d polls of the ports; %d before",
			sizes[i], len(r.After), len(r.Polls), len(r.Before))
	}
	o.samples = []float64{float64(len(all[1].After)) / float64(len(all[0].After))}
	return o, nil
}
