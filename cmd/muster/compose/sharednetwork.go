package compose

import (
	"fmt"
	"slices"

	"muster/cmd/muster/compose/translate"
)

// hostsSharedNetwork reports whether one of the units shares a network, and is deployed on a host.
func (u *update) hostsSharedNetwork(host string, units []*translate.Unit) bool {
	return slices.ContainsFunc(units, func(unit *translate.Unit) bool {
		return unit.SharesNetwork && u.input.Deployed[unit.ID].Labels[translate.NodeLabel] == host
	})
}

// checkSharedNetworks fails if the update would move a service away from one that shares its network.
func (u *update) checkSharedNetworks() error {
	active := u.current.active().summary()
	isSelected := func(unit *translate.Unit) bool { return unit.SharesNetwork && slices.Contains(u.units, unit) }
	for _, units := range u.project.Colocated {
		for _, unit := range units {
			node := active[unit.ID].Labels[translate.NodeLabel]
			if unit.SharesNetwork && !unit.Skipped && !u.isTracked(units) && node != "" && node != unit.Node &&
				!isSelected(unit) &&
				slices.ContainsFunc(units, isSelected) {
				return fmt.Errorf("%s has to move to %s, because it shares a network: add it to the command", unit.Name, unit.Node)
			}
		}
	}
	return nil
}
