package view

import (
	"fmt"
	"testing"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestHostnameLastsAsLongAsTheAgentsTasks(t *testing.T) {
	const agents, history = 1000, 100
	v, replica := New(), New()
	v.Apply(MasterEvent(&protocol.ViewEvent_Master{MaxCompletedTasksPerFramework: new(int32(history))}))
	for i := range agents {
		id := fmt.Sprint(i)
		done := ended("f", id, float64(i))
		done.AgentId = &mesos.AgentID{Value: &id}
		v.Apply(AgentEvent(agent(id)))
		v.Apply(TaskEvent(done, nil, false))
		v.Apply(TaskRemovedEvent("f", id, true))
		v.Apply(AgentRemovedEvent(id, &mesos.TimeInfo{}))
		if i%2 == 0 {
			v.Apply(AgentRemovedEvent(id, nil))
		}
	}
	for _, e := range v.Events() {
		replica.Apply(e)
	}
	for name, v := range map[string]*View{"leader": v, "replica": replica} {
		if hosts := v.FormerHosts(); len(hosts) != history || hosts["998"] != "h" || hosts["999"] != "h" {
			t.Errorf("%s: got %v, want the hosts of the last %d tasks", name, hosts, history)
		}
		if v.formerHosts.size > 2*history || v.unreachable.size != agents/2 {
			t.Errorf("%s: has %d hostnames and %d unreachable agents", name, v.formerHosts.size, v.unreachable.size)
		}
	}
}
