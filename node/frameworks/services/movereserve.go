package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/offers/mesos"
)

// trimTimeout is how long a finished move asks for offers of the node with its retained volumes.
const trimTimeout = 2 * time.Minute

// startTrimming asks for an offer with which to unreserve the CPUs, memory and ports of the retained volumes.
func (mv *mover) startTrimming(now time.Time, m *protection.Move) {
	if m.Secondary == nil || isGroupVolume(m.Service) || m.Trimming != protection.TrimUnstarted {
		return
	}
	m.Trimming = protection.TrimWantsOffers
	mv.driver.Revive()
	mv.timers.Schedule(now.Add(trimTimeout), func() { mv.stopTrimming(m) })
}

func (mv *mover) stopTrimming(m *protection.Move) {
	m.Trimming = protection.TrimPassive
	mv.changed[m.Service] = true
}

// moveRoles returns the roles whose offers a service's moves and standby copies need.
func (sv *Service) moveRoles() (roles []string) {
	if sv.volume != nil {
		return nil
	}
	if len(sv.copies.lacking) > 0 && sv.wantsStandby() {
		roles = append(roles, sv.App.Role)
	}
	for _, c := range sv.copies.resizing {
		roles = append(roles, c.Copy.Role)
	}
	for _, m := range sv.moves {
		switch {
		case m.Phase == protection.Reserving && sv.Active != nil:
			roles = append(roles, sv.Active.Role)
		case m.Phase == protection.Switched && m.Secondary != nil && m.Trimming == protection.TrimWantsOffers:
			roles = append(roles, m.Secondary.Role)
		}
	}
	return roles
}

// placeSecondaries reserves the new volumes of moves, and trims the reservations of retained volumes.
func (mv *mover) placeSecondaries(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(mv.moving)) {
		sv := mv.moving[id]
		if sv.volume != nil {
			continue // a group volume needs no offer; see createSecondaries
		}
		for _, m := range sv.moves {
			switch {
			case m.Phase == protection.Reserving && sv.Active != nil && sv.problem == "":
				mv.reserveSecondary(now, sv, m, b)
			case m.Phase == protection.Switched && m.Secondary != nil:
				trimmed := b.TrimReservation(&m.Trim, m.Secondary.ID(), m.Secondary.Agent)
				if trimmed && m.Trimming != protection.TrimPassive {
					mv.stopTrimming(m)
				}
			}
		}
	}
}

// definitionForMove returns the definition for which the secondary volumes of an index are reserved. A rollout may
// already have enlarged the instance's volumes.
func (sv *Service) definitionForMove(index int) *definition.App {
	if i := sv.residentAt(index); i != nil && sv.inRollout() {
		return sv.definitionOf(i)
	}
	return sv.Active
}

// moveRequest returns the request for the secondary volumes of an index on an agent. On the instance's own agent, they
// take over the CPUs, memory and ports of the old reservation after the switch.
func (sv *Service) moveRequest(index int, agent string) *placement.Request {
	if sv.volume != nil {
		return sv.volumeMoveRequest(index, agent)
	}
	if i := sv.residentAt(index); i != nil && i.Agent == agent {
		return &placement.Request{App: placement.VolumesOnly(sv.definitionForMove(index))}
	}
	a := sv.definitionForMove(index)
	r := &placement.Request{App: a, Images: sv.imageSupport(a), Nodes: sv.agents}
	for _, i := range sv.Instances {
		if i.Resident() && i.Index != index {
			sv.addResident(r, i)
		}
	}
	for _, m := range sv.moves {
		if m.Active() && m.Index != index && m.Secondary != nil {
			r.Add(m.Secondary.Agent, sv.constraintValues(m.Secondary))
		}
	}
	return r
}

// reserveSecondary uses a new instance ID for each attempt, so an attempt that seemed lost cannot collide with the next.
func (mv *mover) reserveSecondary(now time.Time, sv *Service, m *protection.Move, b *placement.Batch) {
	if c := sv.standbysForMove(sv.residentAt(m.Index))[m.Agent]; c != nil && m.CopiesInstance() && c.Source == m.Source {
		mv.borrowStandby(now, sv, m, c, b)
		return
	}

	// The new volumes inherit the instance's ports and its share of the quota. Without an instance, they are charged.
	launch := &placement.Instance{ID: placement.InstanceID(sv.id, mv.driver.UUID())}
	cost := placement.QuotaCost(sv.Active)
	if i := sv.residentAt(m.Index); i != nil {
		launch.Ports = i.Ports
		cost = i.Cost
	} else if err := mv.quotas.chargeQuota(sv, sv.Active, m.Index); err != nil {
		m.Waiting = err.Error()
		return
	}

	ports := launch.Ports
	o, refusal := b.Reserve(sv.reservationRequest(m), m.Agent, launch)
	if o == nil {
		m.Waiting = cmp.Or(refusal.Text, m.Waiting)
		return
	}
	if len(launch.Ports) > 0 {
		ports = launch.Ports
	}

	m.Secondary = sv.reservedInstance(now, m.Index, o, launch)
	m.Secondary.Ports = ports
	m.Secondary.Cost = cost
	m.BeginCopying()
	mv.store(m)
}

// reservedInstance returns the record of volumes that were planned on an offer without a task.
func (sv *Service) reservedInstance(now time.Time, index int, o *placement.Offer, launch *placement.Instance) *Instance {
	return &Instance{
		Service: sv.id, Index: index, Task: placement.TaskID(launch.ID, 0), Dormant: true, Staged: now,
		Agent: o.Node.Agent, Host: o.Node.Host, Region: o.Node.Region, Zone: o.Node.Zone, Role: o.Role,
		At: o.Node.ConstraintValues(sv.Active.Constraints), Volumes: launch.Volumes,
		State: mesos.TaskState_TASK_KILLED.String(),
	}
}
