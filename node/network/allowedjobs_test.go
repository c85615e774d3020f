package network

import (
	"fmt"
	"slices"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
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

func TestTeamIsolatesOnlyTheJobTasksThatStartedInIt(t *testing.T) {
	w := newWorld(t)
	w.join("a", 1, "site")
	w.addFramework("jobs", "metronome", acl.BuiltInPrincipal)
	isolated := &mesos.Labels{Labels: []*mesos.Label{{Key: new(tenant.IsolationLabel), Value: new("/etl")}}}
	for id, labels := range map[string]*mesos.Labels{"etl.load_1": nil, "etl.load_2": isolated} {
		w.publish(view.TaskEvent(&mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: new("jobs")},
			AgentId: agentInfo("a").Id, State: mesos.TaskState_TASK_RUNNING.Enum(), Labels: labels,
		}, nil, false))
	}
	expect := func(want string) {
		t.Helper()
		w.update()
		got := ""
		for _, s := range w.builder.Map().Workloads() {
			for _, b := range s.Backends {
				got += fmt.Sprint(b.Task, s.AllowFrom)
			}
		}
		if got != want {
			t.Errorf("got the tasks and clients %s, want %s", got, want)
		}
	}
	expect("etl.load_2[/etl]") // the team has no deployer at present
	w.put(acl.UsersStore, "ann", acl.Grant{Role: acl.Deployer, Group: "/etl"})
	expect("etl.load_1[]etl.load_2[/etl]")
	w.put(tenant.Store, "/etl", tenant.Settings{Isolated: new(true)})
	expect("etl.load_1[/etl]etl.load_2[/etl]")
	w.put(tenant.Store, "/etl", tenant.Settings{Isolated: new(false)})
	expect("etl.load_2[]")
}
