package network

import (
	"slices"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/view"
)

func TestAllowFromAdmitsJobsOfTheListedGroups(t *testing.T) {
	w := newWorld(t)
	w.join("a", 1, "site")
	w.addFramework("jobs", "metronome", acl.BuiltInPrincipal)
	for _, id := range []string{"etl.load_1", "etl2.load_1"} {
		w.publish(view.TaskEvent(&mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: new("jobs")},
			AgentId: agentInfo("a").Id, State: mesos.TaskState_TASK_RUNNING.Enum(),
		}, nil, false))
	}
	allow := func(clients ...string) {
		definition := map[string]any{"id": "/etl/kafka", "cmd": "x", "allowFrom": clients}
		w.put(services.Store, services.DefinitionKeyPrefix+"etl/kafka", map[string]any{"app": definition})
	}
	expect := func(want ...string) {
		t.Helper()
		w.update()
		var got []string
		for _, s := range slices.DeleteFunc(w.builder.Map().Workloads(), func(s *netmap.Service) bool { return s.Name != "" }) {
			if got = append(got, s.ID); len(s.AllowFrom) > 0 {
				t.Errorf("%s has become isolated", s.ID)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the access rules know the jobs %v, want %v", got, want)
		}
	}
	allow("/etl")
	expect("/etl/load")
	allow("/etl2")
	expect("/etl2/load")
}
