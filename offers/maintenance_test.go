package offers

import (
	"fmt"
	"testing"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// TestMaintenanceStatusIsPublishedInBatches re-registers many agents that are all scheduled for maintenance. The
// schedule must be published only a few times, and not once per agent.
func TestMaintenanceStatusIsPublishedInBatches(t *testing.T) {
	const n = 2000
	facts := registry.NewState()
	window := &maintenance.Window{Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}}}
	apply := func(op *registry.Op) {
		if err := facts.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	agent := func(i int) *mesos.AgentInfo {
		return &mesos.AgentInfo{Id: cluster.AgentID(fmt.Sprint("a", i)), Hostname: new(fmt.Sprint("h", i))}
	}
	for i := range n {
		window.MachineIds = append(window.MachineIds, &mesos.MachineID{Hostname: agent(i).Hostname})
		apply(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{Agent: agent(i)}}})
	}
	apply(&registry.Op{Op: &registry.Op_UpdateMaintenanceSchedule{UpdateMaintenanceSchedule: &registry.UpdateMaintenanceSchedule{
		Schedule: &maintenance.Schedule{Windows: []*maintenance.Window{window}}}}})
	m, reported := New(cluster.Config{MasterID: "m"}, facts), 0
	step := func(in Input) {
		for _, e := range m.Step(epoch, in) {
			if p, ok := e.(cluster.Publish); ok && p.Event.GetMaintenance() != nil {
				reported++
			}
		}
	}
	step(Start{})
	for i := range n {
		step(AgentConnected{Link: cluster.Link(i)})
		step(FromAgent{cluster.Link(i), &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{Agent: agent(i)}}}})
		if i%64 == 0 {
			step(Tick{})
		}
	}
	for range 2 {
		step(Tick{})
	}
	if reported > 4 {
		t.Errorf("the framework was notified %d times, want at most 4", reported)
	}
}
