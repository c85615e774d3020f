package storage

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// A node may lack the disk space to reserve an instance's volumes twice. A restored or undeleted copy then gets a smaller
// reservation, and exchanges sizes with the previous copy when the instance starts on it. Both keep their data.

// fitBesideInstance returns the largest Move.SizePercent with which a restore fits on the instance's own node, or 0.
func (vol *Volume) fitBesideInstance(
	now time.Time, index int, r MoveRequest, machines []placement.Machine,
) (percent int, node placement.Node) {
	live := vol.liveAt(index)
	if r.Kind != Restore || live == nil || (r.Agent != "" && r.Agent != live.Agent) || r.Unavailable != "" {
		return 0, node
	}
	m, found := machineOf(machines, live.Agent)
	for percent = 99; found && percent > 0; percent-- {
		smaller := placement.ScaledVolumes(vol.owner.ForMove(index), percent)
		if m.UnsuitableReason(now, &placement.Request{App: smaller}) == "" {
			return percent, m.Node()
		}
	}
	return 0, node
}

// reservationRequest returns the request for a move's new volumes.
func (vol *Volume) reservationRequest(m *Move) *placement.Request {
	if m.SizePercent > 0 {
		return &placement.Request{App: placement.ScaledVolumes(vol.owner.ForMove(m.Index), m.SizePercent)}
	}
	return vol.moveRequest(m.Index, m.Agent)
}

// TakeOverDisk frees disk space for an instance of a definition from the retained and spare copies on its node. It
// reports whether it has planned an operation.
func (vol *Volume) TakeOverDisk(i *instance.Instance, a *definition.App, o *placement.Offer) bool {
	for _, id := range o.Reservations() {
		c := vol.copies[id]
		if c == nil {
			continue
		}
		m := vol.retainerOf(c)
		idle := (c.hasIndex() && c.isSpare() && c.isIdle()) || (m != nil && !m.Active())
		if idle && o.HandOverDisk(a, id, i.ID()) {
			return true
		}
	}
	return false
}
