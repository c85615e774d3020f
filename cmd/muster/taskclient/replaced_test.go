package taskclient

import (
	"slices"
	"testing"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestOnlyATaskWithTheSameIndexReplacesOneOnALostNode(t *testing.T) {
	task := func(service, index, agent string) *mesos.Task {
		return &mesos.Task{
			TaskId:  &mesos.TaskID{Value: new(service + ".instance-3cd6a424-bf91-4d81-8126-dc828e60abb6._app.1")},
			AgentId: &mesos.AgentID{Value: &agent},
			Labels:  &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.Instance), Value: &index}}},
		}
	}
	lost := task("web", "0", "a")
	replacement := task("web", "0", "b")
	for _, other := range []*mesos.Task{replacement, task("web", "1", "b"), task("db", "0", "b"), {}} {
		if got := haveOneIndex([]*mesos.Task{lost, other}); got != (other == replacement) {
			t.Errorf("got %v for %v", got, other)
		}
	}

	agents := &master.Response_GetAgents{Agents: []*master.Response_GetAgents_Agent{
		{AgentInfo: &mesos.AgentInfo{Id: lost.AgentId}, Active: new(false)},
		{AgentInfo: &mesos.AgentInfo{Id: replacement.AgentId}, Active: new(true)},
	}}
	if got := onActiveAgents([]*mesos.Task{lost, replacement}, agents); !slices.Equal(got, []*mesos.Task{replacement}) {
		t.Errorf("got %v, want the replacement", got)
	}
}
