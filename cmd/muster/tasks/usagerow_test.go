package tasks

import (
	"slices"
	"testing"

	"muster/node/apitypes"
)

func TestUsageRowShowsClassAndMeasuredWaits(t *testing.T) {
	task := apitypes.TaskUsage{Batch: true, CPUs: .25, CPUsAllocated: .5, WaitSeconds: 42}
	for source, p99 := range map[string]string{"ebpf": "0.0ms", "cgroup": "-"} {
		row := usageRow(apitypes.UsageView{Source: source}, task)
		for _, want := range []string{"0.25 / 0.5 batch", "42.00s", p99} {
			if !slices.Contains(row, want) {
				t.Errorf("%s: row %q lacks %q", source, row, want)
			}
		}
	}
}
