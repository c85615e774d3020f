package alerts

import (
	"maps"
	"slices"
	"testing"

	"muster/deploy/faults/schedule"
)

// scenarioFaults lists the faults that each scenario injects. Those of ../volumes are among them: crash is Kill,
// partition is Partition, full is FillDisk, and power is Blackout.
var scenarioFaults = map[string][]schedule.Kind{
	"nodes":     {schedule.Upgrade, schedule.FillDisk, schedule.Kill, schedule.Freeze, schedule.Partition},
	"links":     {schedule.DropInbound, schedule.DropOutbound, schedule.Blackout},
	"network":   {schedule.Readdress, schedule.PartitionPair},
	"machines":  {schedule.Drift},
	"disasters": {schedule.KillAll, schedule.Restore},
	"workloads": nil,
}

// This test has no build tag, so that CI notices a new kind of fault.
func TestEveryFaultHasAScenario(t *testing.T) {
	covered := slices.Concat(slices.Collect(maps.Values(scenarioFaults))...)
	for _, kind := range schedule.All {
		if !slices.Contains(covered, kind) {
			t.Errorf("no scenario injects %v", kind)
		}
	}
}
