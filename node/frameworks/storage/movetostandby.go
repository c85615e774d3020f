package storage

import (
	"cmp"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// A move to the node of the instance's standby copy borrows that copy, as a recovery does. The move's worker runs its
// passes until the switch. If the move ends otherwise, the copy is still the standby copy.

// standbysForMove returns the standby copies that a move of an instance, which may be nil, can switch to, by agent.
func (vol *Volume) standbysForMove(live *Copy) map[string]*Copy {
	found := map[string]*Copy{}
	if live == nil {
		return found
	}
	for _, c := range vol.followersOf(live.ID()) {
		if c.Following && c.Role == vol.active().Role {
			found[c.Agent] = c
		}
	}
	return found
}

// borrowStandby reserves the instance's other resources with its standby copy, so that it can start there.
func (mv *mover) borrowStandby(
	now time.Time, vol *Volume, m *Move, c *Copy, b *placement.Batch,
) {
	live := vol.liveAt(m.Index)
	launch := &placement.Instance{ID: c.ID(), Volumes: c.Volumes, Ports: live.Ports}
	o, refusal := b.ExtendReservation(vol.moveRequest(m.Index, m.Agent), m.Agent, launch)
	if o == nil {
		m.Waiting = cmp.Or(refusal.Text, m.Waiting)
		if refusal.Resizing {
			mv.driver.Revive()
		}
		return
	}
	c.Untrimmed = true
	c.inheritResources(live)
	c.Ports = launch.Ports
	c.Volumes = launch.Volumes
	mv.storeCopy(c)

	m.From = c
	m.Secondary = c
	m.BeginCopying()
	mv.store(m)
}

// copierFor returns how the worker must transfer the data of a move.
func (vol *Volume) copierFor(m *Move) (c Copier) {
	source := vol.liveAt(m.Index)
	if m.RestoresCopy() {
		source = m.From
	}
	if !m.Active() || source == nil || m.Secondary == nil {
		return c
	}
	c.Seeds = protection.ChooseSeeds(vol.relatedCopies(m.Index), m.Secondary.Reservation())
	if m.UpdatesStandby() && vol.wantsStandby() {
		c.Interval = vol.latest().Standby.Interval()
	}
	return c
}

// relatedCopies returns the volumes that have had an index's data, apart from those in use.
func (vol *Volume) relatedCopies(index int) (all []protection.RelatedCopy) {
	for _, m := range vol.moves {
		if m.Index == index && m.Secondary != nil && !m.Active() {
			all = append(all, protection.RelatedCopy{Reservation: m.Secondary.Reservation(), Time: m.Stopped})
		}
	}
	for _, c := range vol.passive {
		if c.Index == index && c.Complete() {
			all = append(all, protection.RelatedCopy{Reservation: c.Reservation(), Time: c.Time})
		}
	}
	return append(all, vol.standby.deleted[index]...)
}

// rememberDeleted lets later transfers start from volumes in the trash. A new leader does not know them.
func (vol *Volume) rememberDeleted(index int, live *Copy, asOf time.Time) {
	deleted := protection.RelatedCopy{Reservation: live.Reservation(), Time: asOf}
	setKey(&vol.standby.deleted, index, vol.standby.deleted[index].With(deleted))
}
