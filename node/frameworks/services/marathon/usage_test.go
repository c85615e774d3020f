package marathon

import (
	"slices"
	"testing"
	"time"
)

func TestUsageAveragesInstances(t *testing.T) {
	first := time.Unix(3000, 0).UTC()
	second := first.Add(UsageStep)
	tasks := []TaskUsage{
		{CPUs: 0.25, Mem: 50,
			History: []UsagePoint{{Time: first, CPUs: 1, Mem: 10}, {Time: second, CPUs: 1, Mem: 10}}},
		{CPUs: 0.75, Mem: 90, History: []UsagePoint{{Time: second, Mem: 30}}},
		{CPUs: 2, Mem: 10}, // still starting
	}
	u := summarizeUsage(4, tasks)
	if want := []UsagePoint{{first, 1, 10, 1}, {second, 0.5, 20, 2}}; !slices.Equal(u.History, want) {
		t.Errorf("got the history %v, want %v", u.History, want)
	}
}
