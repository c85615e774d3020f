package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"muster/deploy/bench/regress"
)

// binaryRows selects the rows that measure only the binary given by -muster.
const binaryRows = `run/accept-to-running run/tasks-1000 run/stand-1000 run/memory-per-task run/idle-* run/cli*
	run/start-to-first-task run/ingress* run/image-* run/volume-move run/transfer-*
	service/deploy-1000 service/replace service/first-deployment
	nomad/* swarm/* survive/* network/* fleet/* far/* measure/cpu-accuracy measure/p99-ratio`

// smallHeapRows is the prefix of the rows that are compared without garbage collection. One collection takes longer
// than their timed part, and whether it falls into that part depends on what the benchmark allocates at startup.
const smallHeapRows = "decide/quota-"

// compareWithRelease measures the chosen rows alternately with an earlier release.
func compareWithRelease(ctx context.Context, m *machine, release string) error {
	binaryOnly, err := choose(rows(), []string{binaryRows})
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "comparing %d of %d rows with %s\n", len(m.chosen), len(rows()), release)
	earlier, err := regress.Earlier(ctx, release, self)
	if err != nil {
		return err
	}
	current := regress.Version{Muster: m.muster, Bench: self}
	var results []regress.Result
	for _, r := range m.chosen {
		fmt.Fprintf(os.Stderr, "%-28s ", r.name)
		result := regress.Compare(ctx, regress.Row{
			Name: r.name, Unit: r.unit, HigherIsBetter: r.better == higher,
			BinaryOnly: slices.ContainsFunc(binaryOnly, func(b row) bool { return b.name == r.name }),
			WithoutGC:  strings.HasPrefix(r.name, smallHeapRows),
		}, earlier.Measure, current.Measure)
		fmt.Fprintln(os.Stderr, result.Summary())
		results = append(results, result)
	}
	return regress.Report(os.Stdout, results)
}
