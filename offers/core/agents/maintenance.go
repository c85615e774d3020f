package agents

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// machineDown is the reason for rejecting an agent whose machine is down for maintenance.
//
// Operators schedule maintenance for machines, which they identify by host name, IP address or both. An agent belongs
// to every machine whose identifying fields match the agent. Unlike in Mesos, a machine may therefore have several
// agents, and an agent may belong to several machines. A schedule change rescinds offers only for agents whose
// unavailability changes. Mesos: src/master/http.cpp and src/master/maintenance.cpp.

const machineDown = "Machine is `DOWN`"

// UpdateSchedule replaces the maintenance schedule.
func (m *Lifecycle) UpdateSchedule(l cluster.Link, id uint64, call *master.Call_UpdateMaintenanceSchedule) {
	schedule := call.GetSchedule()
	if schedule == nil {
		m.Reply(l, id, cluster.StatusBadRequest, "Failed to validate master::Call: Expecting 'update_maintenance_schedule.schedule' to be present")
		return
	}
	for i, w := range schedule.GetWindows() {
		// Reject timestamps that were given in seconds or milliseconds instead of nanoseconds. Such values are
		// recognizable because, as nanoseconds, they fall in 1970.
		if at := w.GetUnavailability().GetStart().GetNanoseconds(); at >= 1e9 && at < int64(365*24*time.Hour) {
			m.Reply(l, id, cluster.StatusBadRequest, fmt.Sprintf("windows[%d].unavailability.start.nanoseconds: %d is in 1970: expected nanoseconds since the Unix epoch, such as 1798093889000000000", i, at))
			return
		}
	}
	if err := m.Registry.CheckSchedule(schedule); err != nil {
		m.Reply(l, id, cluster.StatusBadRequest, err.Error())
		return
	}
	m.commitAndReply(l, id, &registry.Op{Op: &registry.Op_UpdateMaintenanceSchedule{
		UpdateMaintenanceSchedule: &registry.UpdateMaintenanceSchedule{Schedule: schedule},
	}}, m.applySchedule)
}

// StartMaintenance marks machines as down. The agents on these machines are removed, and no agent on them may register.
func (m *Lifecycle) StartMaintenance(l cluster.Link, id uint64, machines []*mesos.MachineID) {
	if err := m.Registry.CheckDown(machines); err != nil {
		m.Reply(l, id, cluster.StatusBadRequest, err.Error())
		return
	}
	m.commitAndReply(l, id, &registry.Op{Op: &registry.Op_StartMaintenance{
		StartMaintenance: &registry.StartMaintenance{Machines: machines},
	}}, func() {
		for _, a := range cluster.SortedValues(m.Agents) {
			m.removeIfMachineDown(a)
		}
		m.Dirty.Maintenance = true
	})
}

// StopMaintenance marks machines as up again and removes them from the schedule.
func (m *Lifecycle) StopMaintenance(l cluster.Link, id uint64, machines []*mesos.MachineID) {
	if err := m.Registry.CheckUp(machines); err != nil {
		m.Reply(l, id, cluster.StatusBadRequest, err.Error())
		return
	}
	m.commitAndReply(l, id, &registry.Op{Op: &registry.Op_StopMaintenance{
		StopMaintenance: &registry.StopMaintenance{Machines: machines},
	}}, m.applySchedule)
}

// removeIfMachineDown removes an agent if its machine is down for maintenance. The agent's tasks are reported as lost,
// and the node later registers as a new agent.
func (m *Lifecycle) removeIfMachineDown(a *cluster.Agent) {
	if m.HasPendingChange(a.ID) || !m.onDownMachine(a.Info, a.Address) {
		// A removal of the agent is already being committed. If the commit succeeds, the agent's next registration is
		// rejected. If it fails, cancelRemoval repeats this check.
		return
	}
	m.markLeaving(a.ID)
	if a.Link != nil {
		m.rejectAgent(a.Link, "Operator initiated 'Machine DOWN'", true)
	}
	m.commitRemoval(a.ID, removeAgentOp(a.ID), func() { m.agentRemoved(a, "Operator initiated 'Machine DOWN'") })
}

// onDownMachine reports whether an agent belongs to a machine that is down for maintenance.
func (m *Lifecycle) onDownMachine(info *mesos.AgentInfo, address string) bool {
	return m.Registry.IsHostDown(info.GetHostname(), hostOf(address))
}

// applySchedule applies the committed maintenance schedule to all agents.
func (m *Lifecycle) applySchedule() {
	m.Windows = registry.WindowsOf(m.Registry.MaintenanceSchedule())
	for _, a := range cluster.SortedValues(m.Agents) {
		m.updateUnavailability(a)
	}
	m.Dirty.Maintenance = true
}

// updateUnavailability updates an agent's next maintenance window from the schedule. If the window has changed,
// frameworks receive new offers and inverse offers. Their responses to the old inverse offers are discarded.
func (m *Lifecycle) updateUnavailability(a *cluster.Agent) {
	next := m.Windows.ForHost(a.Info.GetHostname(), hostOf(a.Address))
	if proto.Equal(next, a.Maintenance.Period()) {
		return
	}
	for _, o := range a.SortedOffers() {
		m.RescindOffer(o, nil)
	}
	m.InverseOffers.Drop(a)
	if next != nil {
		a.Maintenance = &cluster.AgentMaintenance{Unavailability: next, Frameworks: map[string]*cluster.FrameworkMaintenance{}}
		m.InverseOffers.Agents[a.ID] = a
		m.InverseOffers.Schedule(a)
	}
	m.Dirty.MaintenanceStatus = true
}

// hostOf returns the host part of an ip:port address.
func hostOf(address string) string {
	host, _, found := strings.CutLast(address, ":")
	if !found {
		return address
	}
	return strings.Trim(host, "[]")
}

// MaintenanceView returns the maintenance schedule and its status for the view.
func (m *Lifecycle) MaintenanceView() *protocol.ViewEvent_Maintenance {
	on := map[registry.MachineKey][]*cluster.Agent{}
	for _, a := range cluster.SortedValues(m.InverseOffers.Agents) {
		for _, key := range registry.MachineKeysOf(a.Info.GetHostname(), hostOf(a.Address)) {
			on[key] = append(on[key], a)
		}
	}
	status := &maintenance.ClusterStatus{DownMachines: m.Registry.MachinesDown()}
	for _, w := range m.Registry.MaintenanceSchedule().GetWindows() {
		for _, id := range w.GetMachineIds() {
			if m.Registry.MachineDown(id) {
				continue
			}
			d := &maintenance.ClusterStatus_DrainingMachine{Id: id}
			for _, a := range on[registry.MachineKeyOf(id)] {
				for _, n := range cluster.SortedValues(a.Maintenance.Frameworks) {
					if n.Answer != nil {
						d.Statuses = append(d.Statuses, n.Answer)
					}
				}
			}
			status.DrainingMachines = append(status.DrainingMachines, d)
		}
	}
	return &protocol.ViewEvent_Maintenance{Schedule: m.Registry.MaintenanceSchedule(), Status: status}
}
