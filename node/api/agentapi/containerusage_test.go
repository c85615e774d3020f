package agentapi

import (
	"testing"

	"muster/offers/resource"
	"muster/telemetry"
)

func TestSoftLimitsEqualAllocation(t *testing.T) {
	set, err := resource.Parse("cpus:0.5;mem:64")
	if err != nil {
		t.Fatal(err)
	}
	if s := statisticsOf(set, telemetry.Usage{}); s.GetCpusSoftLimit() != 0.5 || s.GetMemSoftLimitBytes() != 64<<20 {
		t.Errorf("%v", s)
	}
}
