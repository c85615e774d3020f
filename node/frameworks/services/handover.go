package services

import (
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A node may lack the disk space to reserve an instance's volumes twice. A restored or undeleted copy then gets a smaller
// reservation, and exchanges sizes with the previous copy when the instance starts on it. Both keep their data.

// fitBesideInstance returns the largest Move.SizePercent with which a restore fits on the instance's own node, or 0.
func (sv *Service) fitBesideInstance(
	now time.Time, index int, r MoveRequest, machines []placement.Machine,
) (percent int, node placement.Node) {
	i := sv.residentAt(index)
	if r.Kind != protection.Restore || i == nil || (r.Agent != "" && r.Agent != i.Agent) || r.Unavailable != "" {
		return 0, node
	}
	m, found := machineOf(machines, i.Agent)
	for percent = 99; found && percent > 0; percent-- {
		smaller := placement.ScaledVolumes(sv.definitionForMove(index), percent)
		if m.UnsuitableReason(now, &placement.Request{App: smaller}) == "" {
			return percent, m.Node()
		}
	}
	return 0, node
}

// reservationRequest returns the request for a move's new volumes.
func (sv *Service) reservationRequest(m *protection.Move) *placement.Request {
	if m.SizePercent > 0 {
		return &placement.Request{App: placement.ScaledVolumes(sv.definitionForMove(m.Index), m.SizePercent)}
	}
	return sv.moveRequest(m.Index, m.Agent)
}

// takeOverDisk frees disk space for an instance from the retained and spare volumes on its node. It reports whether it
// has planned an operation.
func (p placer) takeOverDisk(i *Instance, o *placement.Offer) bool {
	for _, id := range o.Reservations() {
		if placement.ServiceOf(id) != p.id {
			continue
		}
		other := p.instance(id)
		_, m := p.mover.withSecondary(id)
		idle := other != nil && other.Spare && other.Dormant || m != nil && !m.Active()
		if idle && o.HandOverDisk(p.definitionFor(i.Index), id, i.ID()) {
			return true
		}
	}
	return false
}
