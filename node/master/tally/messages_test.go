package tally

import (
	"slices"
	"testing"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestMessagesHaveTheNamesOfMesos(t *testing.T) {
	agent := func(id *mesos.AgentID) *protocol.AgentToMaster {
		return &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{Agent: &mesos.AgentInfo{Id: id}}}}
	}
	for want, in := range map[string]offers.Input{
		"register_slave":     offers.FromAgent{Message: agent(nil)},
		"reregister_slave":   offers.FromAgent{Message: agent(&mesos.AgentID{Value: new("S1")})},
		"status_update":      offers.FromAgent{Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{}}},
		"register_framework": offers.FromGateway{Message: &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{}}}},
		"":                   offers.FromAgent{Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{}}},
	} {
		if got := messageName(in); got != want || want != "" && !slices.Contains(MessageNames, got) {
			t.Errorf("messageName() = %q, want %q, which must be listed in MessageNames", got, want)
		}
	}
	for call, name := range callNames {
		if !slices.Contains(MessageNames, name) {
			t.Errorf("call %v is counted as %s, which is missing from MessageNames", call, name)
		}
	}
}
