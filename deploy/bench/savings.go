package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"muster/telemetry/replay"
)

// sampleTraces is the directory of the traces included in the repository.
const sampleTraces = "telemetry/replay/testdata"

// placements is the number of different task-to-machine placements to replay.
const placements = 5

// savings replays the usage traces in the directory $TRACES. It measures what share of the allocated resources the
// learned estimator makes available for oversubscription, over all traces together.
func savings(ctx context.Context, _ *machine) (outcome, error) {
	traces, which, err := readTraces()
	if err != nil {
		return outcome{}, err
	}
	o := outcome{notes: []string{"traces: " + which}}
	var reports [placements]*replay.Report
	replays, ctx := errgroup.WithContext(ctx)
	replays.SetLimit(runtime.GOMAXPROCS(0))
	for seed := range reports {
		replays.Go(func() (err error) {
			cfg := replay.Config{}
			cfg.Placement.Seed = uint64(seed + 1)
			reports[seed], err = replay.Run(ctx, traces, cfg)
			return err
		})
	}
	if err := replays.Wait(); err != nil {
		return outcome{}, err
	}
	var rates []float64 // one rate per group of traces
	var names []string
	var tuned, hindsight float64
	for seed, report := range reports {
		o.samples = append(o.samples, report.Pooled.Learned().Savings.Value)
		tuned += report.Pooled.OverTuned.Value / placements
		hindsight += report.Pooled.OverHindsight.Value / placements
		for i, g := range report.Groups {
			if seed == 0 {
				names, rates = append(names, g.Title()), append(rates, 0)
			}
			rates[i] += g.Learned().Violations.Value / placements
		}
	}
	worst := 0.0
	for i, name := range names {
		worst = max(worst, rates[i]/0.01)
		names[i] = fmt.Sprintf("%s %.2f %%", name, 100*rates[i])
	}
	o.notes = append(o.notes, fmt.Sprintf("%+.1f points over the best tuned classical estimator (goal +6), %+.1f over the best in hindsight; violations %s, at most %.2f × the target of 1 %% (goal 1.2)",
		100*tuned, 100*hindsight, strings.Join(names, ", "), worst))
	return o, nil
}

// readTraces returns the usage traces in $TRACES, and a description of them.
func readTraces() ([]*replay.Trace, string, error) {
	dir := os.Getenv("TRACES")
	which := dir
	if dir == "" {
		dir, which = sampleTraces, "only the sample trace in the repository; set TRACES=DIR for others"
	}
	files, err := filepath.Glob(filepath.Join(dir, "*csv*"))
	if err != nil {
		return nil, "", err
	}
	if len(files) == 0 {
		return nil, "", cannot("no *csv* file in %s", dir)
	}
	traces, err := replay.Read(files)
	return traces, which, err
}
