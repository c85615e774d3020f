package gauges

import (
	"maps"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/state"
	"muster/node/master/tally"
	"muster/offers/mesos"
	opapi "muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/view"
)

func TestFrameworkMetricsUseMesosNames(t *testing.T) {
	of := func(id, name, principal string, revives, kills, refused uint64) tally.Framework {
		return tally.Framework{
			Info:      &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Name: &name, Principal: new(principal)},
			Calls:     map[scheduler.Call_Type]uint64{scheduler.Call_REVIVE: revives, scheduler.Call_KILL: kills},
			Throttled: refused,
			Events:    map[scheduler.Event_Type]uint64{scheduler.Event_OFFERS: 6}, Operations: map[mesos.Offer_Operation_Type]uint64{mesos.Offer_Operation_LAUNCH: 8},
			Offers: tally.Offers{Sent: 9, Accepted: 4, Declined: 3, Rescinded: 2},
		}
	}
	got := map[string]float64{}
	countedGauges([]tally.Framework{of("f-1", "a b", "p", 3, 2, 1), of("f-2", "c", "p", 7, 0, 4), of("f-3", "d", "", 1, 0, 0)},
		func(name string, v float64) { got[name] = v })
	for name, want := range map[string]float64{
		"master/frameworks/a%20b.f-1/calls": 5, "master/frameworks/a%20b.f-1/calls_throttled": 1, "master/frameworks/a%20b.f-1/calls/revive": 3,
		"master/frameworks/a%20b/f-1/calls": 5, "master/frameworks/a%20b/f-1/calls_throttled": 1, "master/frameworks/a%20b/f-1/calls/kill": 2, "master/frameworks/a%20b/f-1/calls/accept": 0,
		"master/frameworks/c/f-2/events": 6, "master/frameworks/c/f-2/events/offers": 6, "master/frameworks/c/f-2/events/update": 0,
		"master/frameworks/c/f-2/operations": 8, "master/frameworks/c/f-2/operations/launch": 8, "master/frameworks/c/f-2/operations/create_disk": 0,
		"master/frameworks/d/f-3/offers/sent": 9, "master/frameworks/d/f-3/offers/accepted": 4, "master/frameworks/d/f-3/offers/declined": 3, "master/frameworks/d/f-3/offers/rescinded": 2,
		"frameworks/p/messages_received": 12, "frameworks/p/messages_processed": 7,
	} {
		if v, there := got[name]; !there || v != want {
			t.Errorf("%s: %v, %t; want %v", name, v, there, want)
		}
	}
	if _, there := got["master/frameworks/c/f-2/calls/unknown"]; there {
		t.Error("found a metric for calls of unknown type, want none")
	}
}

func TestSystemMetrics(t *testing.T) {
	got := map[string]float64{}
	System(func(name string, v float64) { got[name] = v })
	if total, free := got["system/mem_total_bytes"], got["system/mem_free_bytes"]; total < 64<<20 || free <= 0 || free > total || got["system/cpus_total"] < 1 {
		t.Errorf("system metrics = %v, want at least 1 CPU, 64 MB of memory and some of it free", got)
	}
	if _, ok := got["system/load_15min"]; !ok {
		t.Error("the load metric is missing")
	}
}

func TestAmountsAreSumsOfThousandths(t *testing.T) {
	got := amounts{}
	for range 3 {
		got.add([]*mesos.Resource{{Name: new("cpus"), Scalar: &mesos.Value_Scalar{Value: new(0.1)}}})
	}
	if got["cpus"] != 0.3 {
		t.Error(got)
	}
}

func TestExecutorsAreCountedByState(t *testing.T) {
	unit := func(s mesos.TaskState, running bool) *state.Task {
		return &state.Task{Task: &mesos.Task{State: &s}, Running: running}
	}
	got := map[string]float64{}
	executorGauges([]*state.Task{
		unit(mesos.TaskState_TASK_STAGING, false), unit(mesos.TaskState_TASK_RUNNING, true), unit(mesos.TaskState_TASK_RUNNING, true),
		unit(mesos.TaskState_TASK_KILLING, true), unit(mesos.TaskState_TASK_FINISHED, false),
	}, func(name string, v float64) { got[name] = v })
	if want := map[string]float64{"slave/executors_registering": 1, "slave/executors_running": 2, "slave/executors_terminating": 1}; !maps.Equal(got, want) {
		t.Errorf("executor metrics = %v, want %v", got, want)
	}
}

// TestClusterMetricsUseMesosNames checks the names and values of the cluster metrics. The cluster has three agents, of
// which one is draining and one is disconnected.
func TestClusterMetricsUseMesosNames(t *testing.T) {
	cpus := func(n float64) []*mesos.Resource {
		return []*mesos.Resource{{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &n},
			AllocationInfo: &mesos.Resource_AllocationInfo{Role: new("web")}}}
	}
	agent := func(id string, active bool, drains *mesos.DrainInfo) *protocol.ViewEvent {
		free := cpus(4)
		free[0].AllocationInfo = nil
		return view.AgentEvent(&opapi.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}}, Active: &active, DrainInfo: drains, TotalResources: free})
	}
	id := &mesos.FrameworkID{Value: new("f-1")}
	v := view.New()
	for _, e := range []*protocol.ViewEvent{
		agent("a", true, nil), agent("b", false, &mesos.DrainInfo{}), agent("c", false, nil),
		view.FrameworkEvent(&opapi.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: id, Name: new("a=b"), Role: new("web")}, Connected: new(true), AllocatedResources: cpus(3)}),
		view.TaskEvent(&mesos.Task{TaskId: &mesos.TaskID{Value: new("t")}, FrameworkId: id, State: mesos.TaskState_TASK_RUNNING.Enum()}, nil, false),
		view.QuotaEvent(&quota.QuotaConfig{Role: new("web"), Guarantees: map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(5)}}}),
	} {
		v.Apply(e)
	}
	got := map[string]float64{}
	emit := func(name string, v float64) { got[name] = v }
	agentsGauges(v, 0, emit)
	eachFrameworkGauges(v, emit)
	for name, want := range map[string]float64{
		"master/slaves_connected": 2, "master/slaves_disconnected": 1, "master/slaves_active": 1, "master/slaves_inactive": 2,
		"master/frameworks/a%3Db/f-1/subscribed": 1, "master/frameworks/a%3Db/f-1/tasks/active/task_running": 1, "master/frameworks/a%3Db/f-1/tasks/terminal/task_failed": 0,
		"allocator/mesos/quota/roles/web/resources/cpus/guarantee": 5, "allocator/mesos/quota/roles/web/resources/cpus/offered_or_allocated": 3,
		"allocator/mesos/roles/web/shares/dominant": .25,
	} {
		if v, there := got[name]; !there || v != want {
			t.Errorf("%s: %v, %t; want %v", name, v, there, want)
		}
	}
}
