package main

import (
	"context"
	"fmt"
)

const latencyRounds = 18

// A classesRun is one run of a benchmark in package classes, which several rows share.
type classesRun struct {
	name   string
	count  int
	output string
	err    error
}

// samples returns the values of a metric of a sub-benchmark. The first call runs the benchmark.
func (r *classesRun) samples(ctx context.Context, sub, unit string) ([]float64, error) {
	if r.output == "" && r.err == nil {
		r.output, r.err = benchmark{
			dir: "./deploy/bench/classes", name: r.name, time: "1x", count: r.count, tags: "classes", handlesInterrupt: true,
		}.run(ctx)
	}
	if r.err != nil {
		return nil, r.err
	}
	return benchmark{name: r.name + "/" + sub, unit: unit}.parseResults(r.output)
}

// medians returns the median of each metric of a sub-benchmark, formatted for a note.
func (r *classesRun) medians(ctx context.Context, sub string, units ...string) (formatted []any, err error) {
	for _, unit := range units {
		samples, err := r.samples(ctx, sub, unit)
		if err != nil {
			return nil, err
		}
		formatted = append(formatted, number(median(samples)))
	}
	return formatted, nil
}

// classesRows returns the rows that measure services next to batch jobs.
func classesRows() (rows []row) {
	for _, deployment := range []struct{ prefix, benchmark string }{
		{"classes/", "BenchmarkServices"}, {"classes/compose-", "BenchmarkCompose"},
	} {
		run := &classesRun{name: deployment.benchmark, count: latencyRounds}
		for _, server := range []string{"nginx", "redis", "postgres"} {
			rows = append(rows, row{
				name: deployment.prefix + server + "-p99", unit: "×", goal: 1.25, better: lower, root: true,
				measure: func(ctx context.Context, _ *machine) (outcome, error) { return run.latency(ctx, server) },
			})
		}
		rows = append(rows, row{
			name: deployment.prefix + "busy", unit: "%", goal: 90, better: higher, root: true, measure: run.utilization,
		})
	}

	run := &classesRun{name: "BenchmarkShares", count: 1}
	return append(rows,
		row{name: "classes/job-request", unit: "×", goal: 0.95, better: higher, root: true, worst: true, measure: run.requests},
		row{name: "classes/job-ratio", unit: "%", goal: 10, better: lower, root: true, worst: true, measure: run.ratioErrors},
	)
}

func (r *classesRun) latency(ctx context.Context, server string) (outcome, error) {
	samples, err := r.samples(ctx, "round", server+"-ratio")
	if err != nil {
		return outcome{}, err
	}
	medians, err := r.medians(ctx, "round", server+"-alone-ms", server+"-shared-ms", server+"-service-class-ratio")
	note := fmt.Sprintf("p99 without jobs %s ms, with jobs %s ms; with jobs of the class service %s×", medians...)
	return outcome{samples: samples, notes: []string{note}}, err
}

func (r *classesRun) utilization(ctx context.Context, _ *machine) (outcome, error) {
	samples, err := r.samples(ctx, "round", "busy-%")
	if err != nil {
		return outcome{}, err
	}
	medians, err := r.medians(ctx, "round", "jobs-%")
	return outcome{samples: samples, notes: []string{fmt.Sprintf("the jobs use %s%% of the CPUs", medians...)}}, err
}

func (r *classesRun) requests(ctx context.Context, _ *machine) (o outcome, err error) {
	for _, scenario := range []string{"single", "multi", "mixed"} {
		samples, err := r.samples(ctx, scenario, "used/requested")
		if err != nil {
			return o, err
		}
		medians, err := r.medians(ctx, scenario, "used/requested", "service-cpus")
		if err != nil {
			return o, err
		}
		o.samples = append(o.samples, samples...)
		o.notes = append(o.notes, scenario+fmt.Sprintf(": %s×, while the service uses %s CPUs", medians...))
	}
	return o, nil
}

func (r *classesRun) ratioErrors(ctx context.Context, _ *machine) (o outcome, err error) {
	for _, c := range []struct{ scenario, service string }{{"single", "busy"}, {"multi", "busy"}, {"multi", "idle"}} {
		samples, err := r.samples(ctx, c.scenario, c.service+"-error-%")
		if err != nil {
			return o, err
		}
		o.samples = append(o.samples, samples...)
		o.notes = append(o.notes, fmt.Sprintf("%s, next to the %s service: %s%%", c.scenario, c.service, number(median(samples))))
	}
	return o, nil
}
