package simulation

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// operate sends a call to the operator API. The master may reject the call.
func (w *world) operate(c *master.Call) {
	w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{
		Operate: &protocol.Operate{CallId: w.expectReply(nil), Call: c},
	}})
}

func (w *world) guarantee(s step) {
	cpus := map[string]*mesos.Value_Scalar{"cpus": {Value: new(float64(s.number(1)))}}
	w.operate(&master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
		QuotaConfigs: []*quota.QuotaConfig{{Role: &s.args[0], Guarantees: cpus}},
	}})
}

func (w *world) limit(s step) {
	limits := map[string]*mesos.Value_Scalar{
		"cpus": {Value: new(float64(s.number(1)))}, "mem": {Value: new(float64(s.number(2)))},
	}
	w.operate(&master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
		Force: new(true), QuotaConfigs: []*quota.QuotaConfig{{Role: &s.args[0], Limits: limits}},
	}})
}

func (n *node) drain(s step) {
	if n.id != "" {
		n.w.operate(&master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: &master.Call_DrainAgent{
			AgentId: n.agentID(), MarkGone: proto.Bool(s.op == "drain-gone"),
		}})
	}
}

func (n *node) reactivate() {
	if n.w.registry.Agent(n.id).GetDeactivated() {
		n.w.operate(&master.Call{
			Type:            master.Call_REACTIVATE_AGENT.Enum(),
			ReactivateAgent: &master.Call_ReactivateAgent{AgentId: n.agentID()},
		})
	}
}

// interruptReactivation replaces the leader between the two operations that cancel a drain.
func (n *node) interruptReactivation(step) {
	drained := &registry.Op_MarkAgentDrained{MarkAgentDrained: &registry.MarkAgentDrained{AgentId: n.agentID()}}
	if err := n.w.registry.Apply(&registry.Op{Op: drained}); err != nil {
		n.w.fail("expect", "%v", err)
	}
	n.w.elect()
}

// expireRecord deletes the record of an unreachable agent as a leader of release 0.5.0 would, and replaces that leader.
func (n *node) expireRecord(step) {
	if n.w.registry.Agent(n.id).GetStatus() != registry.Agent_UNREACHABLE {
		return
	}
	remove := &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: n.agentID()}}
	if err := n.w.registry.Apply(&registry.Op{Op: remove}); err != nil {
		n.w.fail("expect", "%v", err)
	}
	n.w.elect()
}

// markGone marks the agents of replaced machines as gone. If there are none, it marks the current agent as gone.
func (n *node) markGone() {
	n.replaced = slices.DeleteFunc(n.replaced, func(id string) bool { return !n.w.master.MayReregister(id) })
	ids := n.replaced
	if len(ids) == 0 && n.id != "" {
		ids = []string{n.id}
	}
	for _, id := range ids {
		n.w.markGone(id)
	}
}

func (w *world) markGone(agent string) {
	w.operate(&master.Call{Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{
		AgentId: &mesos.AgentID{Value: &agent},
	}})
}

// removeLostAgents removes the agents with volumes that will not return, as when a restored snapshot has undone their
// removal. Until then, the scheduler waits for them. After a recovery, it also does so for a global service's instance.
func (w *world) removeLostAgents() {
	var awaited []string
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		awaited = append(awaited, v.Agent)
	}
	for _, id := range w.serviceIDs {
		status, _, exists := w.scheduler().Service(w.wallClock(), id)
		if !exists || !status.App.IsGlobal() || !w.oracle.restored {
			continue
		}
		for _, i := range status.Instances {
			awaited = append(awaited, i.Agent)
		}
	}

	for _, agent := range awaited {
		unreachable := w.registry.Agent(agent).GetStatus() == registry.Agent_UNREACHABLE
		if unreachable && !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.id == agent }) {
			w.markGone(agent)
		}
	}
}

func (n *node) machineID() []*mesos.MachineID { return []*mesos.MachineID{{Hostname: &n.name}} }

func (n *node) scheduleMaintenance(s step) {
	n.w.setSchedule(&maintenance.Window{MachineIds: n.machineID(), Unavailability: &mesos.Unavailability{
		Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(n.w.now.Add(s.duration(1)).UnixNano())},
	}})
}

func (w *world) setSchedule(windows ...*maintenance.Window) {
	w.operate(&master.Call{
		Type: master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
		UpdateMaintenanceSchedule: &master.Call_UpdateMaintenanceSchedule{
			Schedule: &maintenance.Schedule{Windows: windows},
		},
	})
}

func (n *node) startMaintenance() {
	n.w.operate(&master.Call{
		Type:             master.Call_START_MAINTENANCE.Enum(),
		StartMaintenance: &master.Call_StartMaintenance{Machines: n.machineID()},
	})
}

// endMaintenance ends the maintenance of all machines that are down. If no machine is down, it clears the schedule.
func (w *world) endMaintenance() {
	if down := w.registry.MachinesDown(); len(down) > 0 {
		w.operate(&master.Call{
			Type: master.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &master.Call_StopMaintenance{Machines: down},
		})
	} else if len(w.registry.MaintenanceSchedule().GetWindows()) > 0 {
		w.setSchedule()
	}
}

// leaving reports whether an operator has requested that all tasks leave the node.
func (n *node) leaving() bool {
	return n.w.registry.Agent(n.id).GetDrainInfo() != nil || n.w.registry.ScheduledAt(n.name, "") != nil
}

// restore reverts the operator's requests for a node, as far as that is currently possible. It reports whether the node
// is back in service.
func (n *node) restore() bool {
	if n.w.registry.Agent(n.id).GetDrainInfo().GetState() != mesos.DrainState_DRAINING {
		n.reactivate()
	}
	if slices.ContainsFunc(n.replaced, n.w.master.MayReregister) {
		n.markGone()
		return false
	}
	return n.registered && !n.leaving()
}
