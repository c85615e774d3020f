package main

import (
	"context"
	"fmt"
	"time"
)

const sharingTimeout = 90 * time.Minute

// sharingRows returns the rows that compare a shared cluster with static partitions. All come from one run of package
// sharing.
func sharingRows() (rows []row) {
	var (
		output string
		err    error
	)
	run := benchmark{
		dir: "./deploy/bench/sharing", name: "BenchmarkSharing", time: "1x", count: 3,
		tags: "sharing", timeout: sharingTimeout, handlesInterrupt: true,
	}
	add := func(schedule, name string, goal float64, better string, metrics ...string) {
		rows = append(rows, row{
			name: "sharing/" + schedule + "-" + name, unit: "×", goal: goal, better: better,
			root: true, timeout: sharingTimeout,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				if output == "" && err == nil {
					if err = m.requireKubernetes(); err == nil {
						output, err = run.run(ctx)
					}
				}
				if err != nil {
					return outcome{}, err
				}
				return compareLayouts(output, run.name+"/"+schedule, better, metrics)
			},
		})
	}
	for _, s := range []struct {
		schedule string
		speedup  float64
	}{{"differing", 1.5}, {"busy", 0.95}} {
		add(s.schedule, "speedup", s.speedup, higher, "spark-s", "mapreduce-s")
		add(s.schedule, "kafka-p99", 1.25, lower, "kafka-ms")
		add(s.schedule, "web-p99", 1.25, lower, "web-ms")
	}
	return rows
}

// compareLayouts sums the durations in metrics for each round and layout. A sample is shared divided by static, or the
// inverse if higher is better.
func compareLayouts(output, name, better string, metrics []string) (o outcome, err error) {
	sums := map[string]map[int]float64{"static": {}, "shared": {}}
	for _, metric := range metrics {
		for _, layout := range []string{"static", "shared"} {
			values, err := benchmark{name: name, unit: layout + "-" + metric}.parseResults(output)
			if err != nil {
				return o, err
			}
			o.notes = append(o.notes, fmt.Sprintf("%s-%s: %.1f", layout, metric, values))
			for round, value := range values {
				sums[layout][round] += value
			}
		}
	}
	for round := range len(sums["static"]) {
		ratio := sums["shared"][round] / sums["static"][round]
		if better == higher {
			ratio = 1 / ratio
		}
		o.samples = append(o.samples, ratio)
	}
	return o, nil
}
