package compose

import (
	"slices"

	"muster/cmd/muster/compose/translate"
)

// selectDependents finds the services that restart because of `restart: true` in their depends_on.
func (u *update) selectDependents() error {
	follows := func(unit *translate.Unit) bool {
		return unit.Kind == translate.Service && u.current.service(unit.ID) != nil && !u.keepsDeployed(unit) &&
			unit.Name != u.oneOff && // run would not start it again
			slices.ContainsFunc(unit.Needs, func(need translate.Dependency) bool { return need.Restart })
	}
	if !slices.ContainsFunc(u.units, follows) {
		return nil
	}
	if err := u.translate(); err != nil {
		return err
	}
	restarting, err := u.restarting()
	restarts := func(need translate.Dependency) bool { return need.Restart && slices.Contains(restarting, need.Unit.ID) }
	for _, unit := range u.units { // in the order of their dependencies
		if follows(unit) && slices.ContainsFunc(unit.Needs, restarts) && !slices.Contains(u.dependents, unit.ID) {
			u.dependents, restarting = append(u.dependents, unit.ID), append(restarting, unit.ID)
		}
	}
	return err
}
