package savings

import (
	"testing"

	"muster/offers/acl"
	"muster/telemetry/workload"
)

func TestReportCountsTheEvictionsOfVisibleWorkloads(t *testing.T) {
	c := fullCluster()
	for _, id := range []string{"etl.nightly", OtherFrameworks} {
		c.Histories[id] = workload.Summary{Evictions: 2, LostCPUSeconds: 1800}
	}
	all, own := c.Report(acl.Grant{}, MinHistory{}), c.Report(acl.Grant{Group: "/etl"}, MinHistory{})
	want := Evictions{Count: 2, LostCPUHours: 0.5}
	if all.Evictions != (Evictions{4, 1}) || own.Evictions != want || own.Workloads[1].Evictions != want {
		t.Errorf("got %+v for an admin, and %+v for a group", all.Evictions, own)
	}
}
