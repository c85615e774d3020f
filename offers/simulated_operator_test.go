package offers

import (
	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

func (s *simulation) operate(call *master.Call) {
	if s.gateways[0].link == 0 {
		return
	}
	s.calls++
	s.w.do(FromGateway{s.gateways[0].link, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{
		Operate: &protocol.Operate{CallId: new(s.calls), Call: call}}}})
}

// operateOnAgent makes a random operator call on an agent or its machine. The call may be invalid.
func (s *simulation) operateOnAgent(a *simAgent) {
	id, machine := cluster.AgentID(a.id), []*mesos.MachineID{{Hostname: new(a.peer)}}
	switch s.r.IntN(7) {
	case 0:
		s.operate(&master.Call{Type: master.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &master.Call_DeactivateAgent{AgentId: id}})
	case 1:
		s.operate(&master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: &master.Call_DrainAgent{AgentId: id, MarkGone: new(s.r.IntN(3) == 0)}})
	case 2:
		s.operate(&master.Call{Type: master.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &master.Call_ReactivateAgent{AgentId: id}})
	case 3:
		s.plan(machine, s.r.IntN(100))
	case 4: // clear the schedule, which fails if a machine is down
		s.plan(nil, 0)
	case 5:
		s.operate(&master.Call{Type: master.Call_START_MAINTENANCE.Enum(), StartMaintenance: &master.Call_StartMaintenance{Machines: machine}})
	case 6:
		s.operate(&master.Call{Type: master.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &master.Call_StopMaintenance{Machines: machine}})
	}
}

func (s *simulation) plan(machines []*mesos.MachineID, start int) {
	schedule := &maintenance.Schedule{}
	if len(machines) > 0 {
		schedule.Windows = append(schedule.Windows, &maintenance.Window{MachineIds: machines,
			Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: new(int64(start))}}})
	}
	s.operate(&master.Call{Type: master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
		UpdateMaintenanceSchedule: &master.Call_UpdateMaintenanceSchedule{Schedule: schedule}})
}

// undoOperatorChanges brings machines back up and reactivates agents. It skips machines and agents for which this is
// not possible yet.
func (s *simulation) undoOperatorChanges() {
	for _, id := range s.w.registry.MachinesDown() {
		s.operate(&master.Call{Type: master.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &master.Call_StopMaintenance{Machines: []*mesos.MachineID{id}}})
	}
	for _, a := range s.w.registry.Agents() {
		if a.GetDeactivated() {
			s.operate(&master.Call{Type: master.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &master.Call_ReactivateAgent{AgentId: a.GetInfo().GetId()}})
		}
	}
}

// answer randomly accepts, declines or ignores each inverse offer.
func (s *simulation) answer(f *simFramework, offers []*mesos.InverseOffer) {
	for _, o := range offers {
		ids := []*mesos.OfferID{o.GetId()}
		switch s.r.IntN(3) {
		case 0:
			s.w.later = append(s.w.later, s.callOf(f, &scheduler.Call{Type: scheduler.Call_ACCEPT_INVERSE_OFFERS.Enum(),
				AcceptInverseOffers: &scheduler.Call_AcceptInverseOffers{InverseOfferIds: ids}}))
		case 1:
			s.w.later = append(s.w.later, s.callOf(f, &scheduler.Call{Type: scheduler.Call_DECLINE_INVERSE_OFFERS.Enum(),
				DeclineInverseOffers: &scheduler.Call_DeclineInverseOffers{InverseOfferIds: ids, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(0)}}}))
		}
	}
}
