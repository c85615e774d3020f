package compose

import (
	"fmt"
	"slices"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/node/secrets/catalog"
)

// outdated returns the services and jobs that have containers, and lack the marks of the current translation.
func (d *deployed) outdated() *deployed {
	return d.withContainers().where(func(_ string, labels map[string]string) bool { return translate.IsOutdated(labels) })
}

// checkOutdated fails if the update would replace the containers of an outdated service or job, although no flag
// recreates them. The user may not have changed the file, and would not expect to lose the containers' files.
func (u *update) checkOutdated() error {
	outdated := u.current.outdated()
	if len(outdated.summary()) == 0 {
		return nil
	}
	items, err := u.stageItems(true)
	if err != nil {
		return err
	}

	names := outdated.where(func(id string, labels map[string]string) bool {
		for _, unit := range u.units {
			if unit.Name == labels[translate.ServiceLabel] {
				return !u.recreates(unit) && !u.keepsDeployed(unit)
			}
		}
		// It is not selected, but may share a secret or config with a unit that is.
		return slices.ContainsFunc(items, func(item catalog.SetResult) bool { return slices.Contains(item.Restarts, id) })
	}).names()
	if len(names) == 0 {
		return nil
	}

	command := "muster compose up --force-recreate"
	if len(u.selected) > 0 || len(names) < len(u.units) {
		command += " " + strings.Join(names, " ")
	}
	return fmt.Errorf("an earlier release has deployed %s with other container settings: updating would recreate the "+
		"containers, repeat one-time jobs, and delete all files outside volumes, even if the file has not changed\n"+
		"Volumes are kept. Copy out any other files that you need with `muster compose cp`, and then run `%s`",
		strings.Join(names, ", "), command)
}

// checkKeepsFiles fails if stopping an outdated service would delete the files of a running container, because that was
// started without a persistent writable layer. The container of a `run` is meant to be discarded.
func (d *deployed) checkKeepsFiles() error {
	for _, a := range d.outdated().services {
		if a.Running > 0 && !keepsFiles(a) && a.Labels[replacedLabel] == "" {
			return fmt.Errorf("stopping %s would delete its files outside volumes, because an earlier release has started "+
				"its containers: copy out any that you need with `muster compose cp`, and then run `muster service scale "+
				"%s 0` to stop it, or `muster compose up --force-recreate`", a.Labels[translate.ServiceLabel], a.ID)
		}
	}
	return nil
}
