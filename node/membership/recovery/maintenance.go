package recovery

import (
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/recovery"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// holdMaintenance returns to service the machines that are down or inside their maintenance window. Their maintenance
// may have finished since the state was saved. Other windows stay in the schedule.
func holdMaintenance(state *registry.State, now time.Time) (held []recovery.HeldOperation, err error) {
	for _, w := range state.MaintenanceSchedule().GetWindows() {
		for _, id := range w.GetMachineIds() {
			ids := []*mesos.MachineID{id}
			if !state.MachineDown(id) {
				if !driver.MaintenanceWindow(w.GetUnavailability()).Contains(now) {
					continue
				}
				// StopMaintenance accepts only machines that are down.
				start := &registry.Op_StartMaintenance{StartMaintenance: &registry.StartMaintenance{Machines: ids}}
				if err := state.Apply(&registry.Op{Op: start}); err != nil {
					return nil, err
				}
			}
			stop := &registry.Op_StopMaintenance{StopMaintenance: &registry.StopMaintenance{Machines: ids}}
			if err := state.Apply(&registry.Op{Op: stop}); err != nil {
				return nil, err
			}
			name := strings.TrimSuffix(id.GetHostname()+"/"+id.GetIp(), "/")
			what := "stop the tasks on " + name + " for maintenance"
			held = append(held, recovery.HeldOperation{Kind: recovery.HeldMaintenance, Target: name, What: what})
		}
	}
	return held, nil
}

// holdDrains reactivates the agents that are draining or drained. They may run new tasks by now.
func holdDrains(state *registry.State) (held []recovery.HeldOperation, err error) {
	for _, a := range slices.Clone(state.Agents()) {
		if a.GetDrainInfo() == nil || a.GetStatus() == registry.Agent_GONE {
			continue
		}
		id := a.GetInfo().GetId()
		if a.GetDrainInfo().GetState() == mesos.DrainState_DRAINING { // ReactivateAgent rejects a draining agent
			finish := &registry.Op_MarkAgentDrained{MarkAgentDrained: &registry.MarkAgentDrained{AgentId: id}}
			if err := state.Apply(&registry.Op{Op: finish}); err != nil {
				return nil, err
			}
		}
		reactivate := &registry.Op_ReactivateAgent{ReactivateAgent: &registry.ReactivateAgent{AgentId: id}}
		if err := state.Apply(&registry.Op{Op: reactivate}); err != nil {
			return nil, err
		}
		what := "drain the agent " + id.GetValue() + " on " + a.GetInfo().GetHostname()
		held = append(held, recovery.HeldOperation{Kind: recovery.HeldDrain, Target: id.GetValue(), What: what})
	}
	return held, nil
}
