package services

import (
	"cmp"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A move to the node of the instance's standby copy borrows that copy, as a recovery does. The move's worker runs its
// passes until the switch. If the move ends otherwise, the copy is still the standby copy.

// standbysForMove returns the standby copies that a move of an instance, which may be nil, can switch to, by agent.
func (sv *Service) standbysForMove(i *Instance) map[string]*protection.Standby {
	found := map[string]*protection.Standby{}
	if i == nil {
		return found
	}
	for _, c := range sv.copies.bySource()[i.ID()] {
		if c.Following && c.Copy.Role == sv.Active.Role {
			found[c.Copy.Agent] = c
		}
	}
	return found
}

// borrowStandby reserves the instance's other resources with its standby copy, so that it can start there.
func (mv *mover) borrowStandby(
	now time.Time, sv *Service, m *protection.Move, c *protection.Standby, b *placement.Batch,
) {
	i := sv.residentAt(m.Index)
	launch := &placement.Instance{ID: c.Copy.ID(), Volumes: c.Copy.Volumes, Ports: i.Ports}
	o, refusal := b.ExtendReservation(sv.moveRequest(m.Index, m.Agent), m.Agent, launch)
	if o == nil {
		if m.Waiting = cmp.Or(refusal.Text, m.Waiting); refusal.Resizing {
			mv.driver.Revive()
		}
		return
	}
	c.Untrimmed = true
	mv.standbys.store(c)
	m.From, m.Secondary = new(*c.Copy), sv.reservedInstance(now, m.Index, o, launch)
	m.Secondary.Ports, m.Secondary.Cost = launch.Ports, i.Cost
	m.BeginCopying()
	mv.store(m)
}

// copierFor returns how the worker must transfer the data of a move.
func (sv *Service) copierFor(m *protection.Move) (c protection.Copier) {
	source := sv.residentAt(m.Index)
	if m.RestoresCopy() {
		source = m.From
	}
	if !m.Active() || source == nil || m.Secondary == nil {
		return c
	}
	c.Seeds = protection.ChooseSeeds(sv.relatedCopies(m.Index), m.Secondary.Reservation())
	if m.UpdatesStandby() && sv.wantsStandby() {
		c.Interval = sv.App.Standby.Interval()
	}
	return c
}

// relatedCopies returns the volumes that have had an index's data, apart from those in use.
func (sv *Service) relatedCopies(index int) (all []protection.RelatedCopy) {
	for _, m := range sv.moves {
		if m.Index == index && m.Secondary != nil && !m.Active() {
			all = append(all, protection.RelatedCopy{Reservation: m.Secondary.Reservation(), Time: m.Stopped})
		}
	}
	for _, c := range sv.copies.byID {
		if c.Copy.Index == index && c.Complete() {
			all = append(all, protection.RelatedCopy{Reservation: c.Copy.Reservation(), Time: c.Time})
		}
	}
	return append(all, sv.copies.deleted[index]...)
}

// rememberDeleted lets later transfers start from volumes in the trash. A new leader does not know them.
func (sv *Service) rememberDeleted(index int, i *Instance, asOf time.Time) {
	deleted := protection.RelatedCopy{Reservation: i.Reservation(), Time: asOf}
	setKey(&sv.copies.deleted, index, sv.copies.deleted[index].With(deleted))
}
