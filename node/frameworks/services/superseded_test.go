package services

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

func TestWorkerCannotHoldServiceThatMayNotRunThere(t *testing.T) {
	for _, confined := range []bool{false, true} {
		w := newFilesWorld(newWorld(t))
		w.deploy(`"constraints":[["hostname","IS","a"]],"labels":{"muster.compose.volumes":"files=shared"}`)
		w.recoverState()
		agent := &mesos.AgentInfo{Hostname: new("other")}
		if confined {
			agent.Attributes = []*mesos.Attribute{
				{Name: new(pool.ConfinedAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")}},
			}
		}
		w.s.recoverer.holdSuperseded(placement.Inventory{
			Node: *placement.NodeOf(agent),
			Instances: []*placement.ReportedInstance{{
				Reservation: placement.Reservation{Instance: placement.InstanceID("/shop/new", testUUID(0))},
				Running:     true, WrittenGroupVolumes: []string{"files"},
			}},
		})
		if _, held := w.s.recoverer.current.SuccessorOf("/shop/web"); held == confined {
			t.Errorf("confined: %v: got held: %v", confined, held)
		}
	}
}
