package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// trimTimeout is how long a finished move asks for offers of the node with its retained volumes.
const trimTimeout = 2 * time.Minute

// startTrimming asks for an offer with which to unreserve the CPUs, memory and ports of the retained volumes.
func (mv *mover) startTrimming(now time.Time, m *Move) {
	if m.Secondary == nil || IsGroupVolume(m.Service) || m.Trimming != TrimUnstarted {
		return
	}
	m.Trimming = TrimWantsOffers
	mv.driver.Revive()
	mv.timers.Schedule(now.Add(trimTimeout), func() { mv.stopTrimming(m) })
}

func (mv *mover) stopTrimming(m *Move) {
	m.Trimming = TrimPassive
	mv.markChanged(m.Service)
}

// WantedRoles returns the roles whose offers a service's moves and standby copies need.
func (vol *Volume) WantedRoles() (roles []string) {
	if vol.group != nil {
		return nil
	}
	if len(vol.standby.lacking) > 0 && vol.wantsStandby() {
		roles = append(roles, vol.latest().Role)
	}
	for _, c := range vol.standby.resizing {
		roles = append(roles, c.Role)
	}
	for _, m := range vol.moves {
		switch {
		case m.Phase == Reserving && vol.active() != nil:
			roles = append(roles, vol.active().Role)
		case m.Phase == Switched && m.Secondary != nil && m.Trimming == TrimWantsOffers:
			roles = append(roles, m.Secondary.Role)
		}
	}
	return roles
}

// placeSecondaries reserves the new volumes of moves, and trims the reservations of retained volumes.
func (mv *mover) placeSecondaries(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(mv.moving)) {
		vol := mv.moving[id]
		if vol.group != nil {
			continue // a group volume needs no offer; see createSecondaries
		}
		for _, m := range vol.moves {
			switch {
			case m.Phase == Reserving && vol.active() != nil && !vol.isQuarantined():
				mv.reserveSecondary(now, vol, m, b)
			case m.Phase == Switched && m.Secondary != nil:
				trimmed := b.TrimReservation(&m.Trim, m.Secondary.ID(), m.Secondary.Agent)
				if trimmed && m.Trimming != TrimPassive {
					mv.stopTrimming(m)
				}
			}
		}
	}
}

// moveRequest returns the request for a new copy of an index on an agent. On the instance's own agent, the copy takes
// over the CPUs, memory and ports of the old reservation after the switch.
func (vol *Volume) moveRequest(index int, agent string) *placement.Request {
	if vol.isDirectory {
		return vol.volumeMoveRequest(index, agent)
	}
	if live := vol.liveAt(index); live != nil && live.Agent == agent {
		return &placement.Request{App: placement.VolumesOnly(vol.owner.ForMove(index))}
	}
	return vol.owner.RequestFor(index)
}

// reserveSecondary uses a new instance ID for each attempt, so an attempt that seemed lost cannot collide with the next.
func (mv *mover) reserveSecondary(now time.Time, vol *Volume, m *Move, b *placement.Batch) {
	if c := vol.standbysForMove(vol.liveAt(m.Index))[m.Agent]; c != nil && m.CopiesInstance() && c.Source == m.Source {
		mv.borrowStandby(now, vol, m, c, b)
		return
	}

	// The new volumes inherit the instance's ports and its share of the quota. Without an instance, they are charged.
	launch := &placement.Instance{ID: placement.InstanceID(vol.id, mv.driver.UUID())}
	cost := placement.QuotaCost(vol.active())
	if live := vol.liveAt(m.Index); live != nil {
		launch.Ports = live.Ports
		cost = live.user.Cost
	} else if err := vol.owner.ChargeQuota(m.Index); err != nil {
		m.Waiting = err.Error()
		return
	}

	ports := launch.Ports
	o, refusal := b.Reserve(vol.reservationRequest(m), m.Agent, launch)
	if o == nil {
		m.Waiting = cmp.Or(refusal.Text, m.Waiting)
		return
	}
	if len(launch.Ports) > 0 {
		ports = launch.Ports
	}

	m.Secondary = vol.reservedCopy(now, m.Index, o, launch)
	m.Secondary.Ports = ports
	m.Secondary.user.Cost = cost
	vol.enter(m.Secondary, incoming)
	m.BeginCopying()
	mv.store(m)
}

// reservedCopy returns the record of volumes that were planned on an offer without a task. It is in no state yet.
func (vol *Volume) reservedCopy(now time.Time, index int, o *placement.Offer, launch *placement.Instance) *Copy {
	return copyOfInstance(&instance.Instance{
		Service: vol.id, Index: index, Task: placement.TaskID(launch.ID, 0), Dormant: true, Staged: now,
		Agent: o.Node.Agent, Host: o.Node.Host, Region: o.Node.Region, Zone: o.Node.Zone, Role: o.Role,
		At: o.Node.ConstraintValues(vol.active().Constraints), Volumes: launch.Volumes,
		State: mesos.TaskState_TASK_KILLED.String(),
	})
}
