package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/registry"
)

func mustApply(t *testing.T, state *registry.State, op *registry.Op) {
	t.Helper()
	if err := state.Apply(op); err != nil {
		t.Fatal(err)
	}
}

// recoverAndDiscard checks that a recovery reports one difference of a kind per remedy, which can only be discarded.
func recoverAndDiscard(t *testing.T, state *registry.State, kind string, remedies ...string) []recovery.Difference {
	t.Helper()
	if err := holdOperations(state, time.Now()); err != nil {
		t.Fatal(err)
	}
	s, err := services.New([32]byte{}, state.Entries(services.Store), placementtest.EmptyPolicy())
	if err != nil {
		t.Fatal(err)
	}
	list := func() []recovery.Difference {
		return slices.DeleteFunc(s.Differences(nil), func(d recovery.Difference) bool { return d.Kind != kind })
	}
	found := list()
	if len(found) != len(remedies) {
		t.Fatalf("got the differences %+v, want the remedies %q", found, remedies)
	}
	for n, d := range found {
		if !strings.Contains(d.Remedy, remedies[n]) || d.Confirm != "" {
			t.Errorf("got %+v, want the remedy %q and no confirmation", d, remedies[n])
		}
		if _, err := s.ResolveDifference(time.Now(), d.ID, false, nil); err != nil {
			t.Error(err)
		}
	}
	if left := list(); len(left) > 0 {
		t.Errorf("discarded differences remain: %+v", left)
	}
	return found
}

func TestRecoveryHoldsMaintenanceThatHasBegun(t *testing.T) {
	window := func(host string, in time.Duration) *maintenance.Window {
		start := &mesos.TimeInfo{Nanoseconds: new(time.Now().Add(in).UnixNano())}
		return &maintenance.Window{
			MachineIds: []*mesos.MachineID{{Hostname: &host}}, Unavailability: &mesos.Unavailability{Start: start},
		}
	}
	state := registry.NewState()
	windows := []*maintenance.Window{window("down", time.Hour), window("due", -time.Hour), window("later", time.Hour)}
	update := &registry.UpdateMaintenanceSchedule{Schedule: &maintenance.Schedule{Windows: windows}}
	mustApply(t, state, &registry.Op{Op: &registry.Op_UpdateMaintenanceSchedule{UpdateMaintenanceSchedule: update}})
	start := &registry.StartMaintenance{Machines: windows[0].MachineIds}
	mustApply(t, state, &registry.Op{Op: &registry.Op_StartMaintenance{StartMaintenance: start}})

	recoverAndDiscard(t, state, recovery.HeldMaintenance, "start down`", "start due`")
	left := state.MaintenanceSchedule().GetWindows()
	if state.IsHostDown("down", "") || len(left) != 1 || left[0].MachineIds[0].GetHostname() != "later" {
		t.Errorf("%v are down and %v are scheduled, want only the future window", state.MachinesDown(), left)
	}
}

func TestRecoveryHoldsDrains(t *testing.T) {
	for _, finished := range []bool{false, true} {
		state, id := registry.NewState(), &mesos.AgentID{Value: new("a")}
		admit := &registry.AdmitAgent{Agent: &mesos.AgentInfo{Id: id, Hostname: new("w1")}, PeerId: new("p")}
		mustApply(t, state, &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: admit}})
		mustApply(t, state, &registry.Op{Op: &registry.Op_DrainAgent{DrainAgent: &registry.DrainAgent{AgentId: id}}})
		if finished {
			drained := &registry.MarkAgentDrained{AgentId: id}
			mustApply(t, state, &registry.Op{Op: &registry.Op_MarkAgentDrained{MarkAgentDrained: drained}})
		}
		recoverAndDiscard(t, state, recovery.HeldDrain, "drain a`")
		if a := state.Agent("a"); a.GetDrainInfo() != nil || a.GetDeactivated() {
			t.Errorf("the agent is still out of service: %v", a)
		}
	}
}
