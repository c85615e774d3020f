package savings

import (
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/telemetry/workload"
)

// fullCluster has four nodes. Each is filled by one instance, which uses a third of it.
func fullCluster() Cluster {
	const day = 86400
	size := workload.Resources{CPUs: 3, Mem: 3000}
	c := Cluster{
		Now: time.Unix(2*day, 0),
		Definitions: map[string]*definition.App{
			"/shop/web": {CPUs: 3, Mem: 3000}, "/etl/new": {CPUs: 1, Mem: 64}, "etl.nightly": {CPUs: 1, Mem: 64, Revocable: true},
		},
		Histories: map[string]workload.Summary{
			"/shop/web":     {ObservedSeconds: day, Day: workload.Day{Seconds: day, CPUSeconds: day, PeakMem: 1000}},
			"/etl/new":      {ObservedSeconds: 60, Day: workload.Day{To: day, Seconds: 60, PeakMem: 5}},
			"etl.nightly":   {ObservedSeconds: 60, Day: workload.Day{To: day, Seconds: 60, PeakMem: 5, RevocableCPUSeconds: 3600}},
			OtherFrameworks: {Day: workload.Day{RevocableCPUSeconds: 7200}},
		},
	}
	for range 4 {
		c.Nodes = append(c.Nodes, Node{Capacity: size, Instances: []Instance{{"/shop/web", size}}})
	}
	return c
}

func TestReportSortsByWasteAndNeedsHistory(t *testing.T) {
	r := fullCluster().Report(acl.Grant{}, MinHistory{DefaultMinHistory, DefaultMinHistory})
	web, young, job := r.Workloads[0], r.Workloads[1], r.Workloads[2]
	if web.Waste.CPUs != 8 || web.Recommended.Mem != 1264 || young.Recommended != nil || job.Recommended == nil || r.RevocableCPUHours != 3 {
		t.Errorf("got %+v", r)
	}
}

func TestGroupSeesOnlyItsOwnRows(t *testing.T) {
	r := fullCluster().Report(acl.Grant{Group: "/etl"}, MinHistory{DefaultMinHistory, DefaultMinHistory})
	if len(r.Workloads) != 2 || r.Workloads[0].ID != "/etl/new" || r.RevocableCPUHours != 1 || r.Machines != nil {
		t.Errorf("got %+v", r)
	}
}

func TestSpareMachines(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(Cluster)
		want   int
	}{
		"two fit on one": {func(Cluster) {}, 2},
		"three voters":   {func(c Cluster) { c.Nodes[1].Needed, c.Nodes[2].Needed, c.Nodes[3].Needed = true, true, true }, 1},
		"another pool":   {func(c Cluster) { c.Nodes[0].Pool = "shops" }, 1},
		"pinned":         {func(c Cluster) { c.Definitions["/shop/web"].RequirePorts = true }, 0},
		"failing global": {func(c Cluster) {
			c.Definitions["/till"] = &definition.App{Replication: definition.Global, Constraints: []definition.Constraint{{"hostname", "LIKE", "shop"}}}
			for n := range 3 {
				c.Nodes[n].Info = &mesos.AgentInfo{Hostname: new("shop")}
			}
		}, 1},
		"no history": {func(c Cluster) { clear(c.Histories) }, 0},
	} {
		c := fullCluster()
		tc.change(c)
		if got := *c.Report(acl.Grant{}, MinHistory{DefaultMinHistory, DefaultMinHistory}).Machines; got != (Machines{Total: 4, SpareIfResized: tc.want}) {
			t.Errorf("%s: got %+v, want %d spare after resizing", name, got, tc.want)
		}
	}
}

func TestOtherFrameworksCannotWriteAWorkloadsHistory(t *testing.T) {
	for principal, want := range map[string]string{acl.BuiltInPrincipal: "etl.load", "guest": OtherFrameworks} {
		if got := WorkloadOf(&mesos.FrameworkInfo{Name: new("metronome"), Principal: &principal}, "etl.load_1.2"); got != want {
			t.Errorf("%s: got %q, want %q", principal, got, want)
		}
	}
}

func TestThrottledServiceKeepsItsCPUs(t *testing.T) {
	s := workload.Summary{Seconds: 1000, CPUSeconds: 20, ThrottledSeconds: 5, PeakMem: 1}
	if got := Advise("/web", &definition.App{CPUs: 2}, s, MinHistory{}).Recommended.CPUs; got != 2 {
		t.Errorf("got %v CPUs, want 2", got)
	}
}

func TestUsageIsAddedUpByVisibleGroup(t *testing.T) {
	all := fullCluster().Report(acl.Grant{}, MinHistory{}).UsedByGroup
	if len(all) != 2 || all["/shop"].CPUs != 4 {
		t.Errorf("got %+v, want 4 CPUs in /shop, and /etl", all)
	}
	if own := fullCluster().Report(acl.Grant{Group: "/etl"}, MinHistory{}).UsedByGroup; len(own) != 1 {
		t.Errorf("a user of /etl gets %+v", own)
	}
}
