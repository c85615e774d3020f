package tasks

import (
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestOnlyDisconnectedAgentsMakeTaskStatesOutdated(t *testing.T) {
	var agents master.Response_GetAgents
	for id, a := range map[string]*master.Response_GetAgents_Agent{
		"dead": {}, "up": {Active: new(true)}, "deactivated": {Deactivated: new(true)}, "full": {Withheld: []string{"full"}},
	} {
		a.AgentInfo = &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}}
		agents.Agents = append(agents.Agents, a)
	}
	if got := absentAgents(&agents); len(got) != 1 || got["dead"] != "disconnected" {
		t.Errorf("got %v, want only the dead agent", got)
	}
}
