package compose

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/offers/registry/gate"
)

// legacyUnits returns the IDs of the services and jobs that are deployed as release 0.3.0 translated them.
func (d *deployed) legacyUnits() map[string]bool {
	ids := map[string]bool{}
	for id, one := range d.active().summary() {
		ids[id] = one.Labels[translate.RevisionLabel] == ""
	}
	return ids
}

// applyDeferredChanges applies the current translation and the latest inspection to the units that get new containers
// anyway. Neither justifies a restart, which would delete a container's own files or repeat a job.
func (u *update) applyDeferredChanges() error {
	held, err := u.holdForOldNodes()
	if err != nil || !slices.ContainsFunc(u.units, u.hasDeferredChange) {
		return err
	}
	if err := u.translate(); err != nil {
		return err
	}
	restarting, err := u.restarting()
	if err != nil {
		return err
	}
	for _, unit := range u.units {
		a := u.current.service(unit.ID)
		replaced := slices.Contains(restarting, unit.ID) ||
			a != nil && a.Instances == 0 && (a.Labels[suspendedLabel] == "" || a.Labels[stoppedLabel] != "")
		if j := u.current.job(unit.ID); j != nil {
			digest, err := stampJob(unit, u.versions)
			if err != nil {
				return err
			}
			replaced = digest != j.Labels[digestLabel]
		}
		if image, ok := u.deferredImages[unit.ID]; ok && replaced {
			u.input.Images[unit.ID] = image
		}
		if replaced && !slices.Contains(held, unit.Name) {
			delete(u.input.Legacy, unit.ID)
		}
	}
	return nil
}

func (u *update) hasDeferredChange(unit *translate.Unit) bool {
	image, ok := u.deferredImages[unit.ID]
	return u.input.Legacy[unit.ID] ||
		ok && !reflect.DeepEqual(image, translate.DeployedImage(u.input.Deployed[unit.ID].Labels))
}

// holdForOldNodes selects the legacy translation for the units that depend on nodes of release 0.3.0, and returns their
// names.
func (u *update) holdForOldNodes() (names []string, err error) {
	format, err := deffile.QuorumFormat(u.cmd.Context(), u.nodes)
	if err != nil {
		return nil, err
	}
	for _, unit := range u.units {
		canRun := u.canRun(unit)
		isOld := func(t target) bool { return t.Version != "" && t.Architecture == "" && canRun(t) }
		if u.input.Deployed[unit.ID].Labels[translate.RevisionLabel] == "" &&
			(format < gate.V4 || slices.ContainsFunc(u.targets, isOld)) {
			u.input.Legacy[unit.ID], names = true, append(names, unit.Name)
		}
	}
	if names != nil {
		u.warnOnce(fmt.Sprintf("until all nodes are upgraded, the containers of %s lack Docker's health checks, "+
			"stable host names, file modes and setuid programs", strings.Join(names, ", ")))
	}
	return names, nil
}
