package groups

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"muster/node/agent/state"
	"muster/node/frameworks/tenant"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/pool"
)

func jobTask(job, image string, pools ...string) *state.Task {
	return &state.Task{
		ExecutorID: "e", Task: &mesos.Task{TaskId: &mesos.TaskID{Value: new(job + "_1")}},
		Framework: &mesos.FrameworkInfo{Name: new("metronome"), Principal: new(acl.BuiltInPrincipal)},
		Info: &mesos.TaskInfo{
			Labels:    pool.Selector(pools).Labels(),
			Container: &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Image: &image}},
		},
	}
}

func TestEntryRequiresThatPolicyAllowsEveryTaskOfTheExecutor(t *testing.T) {
	type tasks = []*state.Task
	own, inPool := jobTask("shop.a", "x"), jobTask("shop.a", "x", "shops")
	online := tenant.NewDirectory(tenant.Groups{"/bank": {}}, nil)
	for name, c := range map[string]struct {
		running, completed tasks
		directory          tenant.Directory
		want               string
	}{
		"own task":          {tasks{own}, nil, online, "<nil>"},
		"unknown task":      {nil, nil, online, "only its logs"},
		"other group":       {tasks{jobTask("bank.a", "x")}, nil, online, "outside the group"},
		"finished sibling":  {tasks{own}, tasks{jobTask("shop.a", "bank/x")}, online, "another group"},
		"other pool":        {tasks{inPool}, nil, online, "pools: shops"},
		"offline, in pool":  {tasks{inPool}, nil, tenant.Directory{}, "<nil>"},
		"offline, host net": {tasks{own}, nil, tenant.Directory{Secured: true}, "the host network"},
	} {
		guard := EntryGuard{
			Directory: func(context.Context) tenant.Directory { return c.directory },
			Agent:     func() *state.Agent { return &state.Agent{Tasks: c.running, Completed: c.completed} },
		}
		if err := guard.Authorize(t.Context(), "/shop", "", "e"); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
