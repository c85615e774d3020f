package compose

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/compose/translate"
	"muster/isolate/image/format"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
)

// applyImageVolumes reads the VOLUME paths of the units' images, and translates the project again. It fails if
// the update would lose the files at such a path.
func (u *update) applyImageVolumes(units []*translate.Unit) error {
	unchecked := u.inspectImages(units)
	if err := u.selectDependents(); err != nil {
		return err
	}
	if err := u.applyDeferredImages(); err != nil {
		return err
	}
	if err := u.translate(); err != nil {
		return err
	}
	unstored := func(unit *translate.Unit) bool { return len(unit.Unstored) > 0 }
	if len(u.current.mayLackVolumes()) == 0 && !slices.ContainsFunc(u.units, unstored) {
		return nil
	}
	restarting, err := u.restarting()
	if err != nil {
		return err
	}
	for _, id := range restarting {
		delete(u.input.Undisturbed, id)
	}
	if err := u.translate(); err != nil {
		return err
	}
	for _, unit := range u.project.Units {
		inspected := slices.ContainsFunc(units, func(other *translate.Unit) bool { return other.ID == unit.ID })
		if !inspected && slices.Contains(u.units, unit) {
			continue // built and pulled images are checked in separate calls
		}
		if a := u.current.active().service(unit.ID); slices.Contains(restarting, unit.ID) || inspected && a == nil {
			err = errors.Join(err, unchecked[unit.ID], checkFilesKept(unit, a))
		}
	}
	return err
}

// checkFilesKept fails if new containers for a unit would lose files that Docker keeps, now or when they stop. The
// running service is nil if there is none.
func checkFilesKept(unit *translate.Unit, running *marathon.App) (err error) {
	hasFiles := running != nil && running.Running > 0
	for _, text := range unit.Unstored {
		if hasFiles {
			text += "; both discard the current files, so first copy them out with `muster task exec`"
		}
		err = errors.Join(err, fmt.Errorf("services.%s.volumes: %s", unit.Name, text))
	}
	for _, target := range unit.NewlyStored {
		if hasFiles && hasUnmountedVolume(running, target) {
			err = errors.Join(err, fmt.Errorf("services.%s.volumes: the update would delete the files in the image's "+
				"VOLUME %s, because the running containers have no volume there: copy them out with `muster task exec` "+
				"and add `volumes: [%[2]s]`, or add `tmpfs: [%[2]s]` if they are disposable", unit.Name, target))
		}
	}
	for _, target := range unit.NewlyBound {
		if hasFiles && hasUnmountedVolume(running, target) {
			err = errors.Join(err, fmt.Errorf("services.%s.volumes: the update would delete the files in %s, because the "+
				"running containers have no volume there: %s", unit.Name, target, discardRemedy(unit)))
		}
	}
	return err
}

func discardRemedy(unit *translate.Unit) string {
	return "copy them out with `muster task exec`, run `muster service scale " + unit.ID + " 0`, and then `up`"
}

// hasUnmountedVolume reports whether a path may be a VOLUME of a deployed service's image that no mount covers.
func hasUnmountedVolume(a *marathon.App, target string) bool {
	label := a.Labels[translate.ImageVolumesLabel]
	declared := !translate.ImageWasInspected(a.Labels) ||
		slices.Contains(translate.SplitLabel(label), strings.ReplaceAll(target, ",", "%2C"))
	if !declared || a.Container == nil || a.Container.Docker == nil {
		return false
	}
	covers := func(mountPoint string) bool { return strings.HasPrefix(target+"/", path.Clean(mountPoint)+"/") }
	for _, p := range a.Container.Docker.Parameters {
		if mountPoint, _, _ := strings.Cut(p.Value, ":"); p.Key == "tmpfs" && covers(mountPoint) {
			return false
		}
	}
	return !slices.ContainsFunc(a.Container.Volumes, func(v definition.Volume) bool { return covers(v.ContainerPath) })
}

// inspectImages stores the properties of the units' images. It returns an error, by ID, for each service whose running
// containers must not be replaced, because their paths remain unknown.
func (u *update) inspectImages(units []*translate.Unit) map[string]error {
	results := make([]struct {
		paths          []string
		trusted        format.Inspection
		err, unchecked error
	}, len(units))
	var queries errgroup.Group
	queries.SetLimit(maxNodeQueries)
	for i, unit := range units {
		queries.Go(func() error {
			r := &results[i]
			found, err := u.inspectImage(unit, unit.Image())
			if r.err = err; err != nil {
				r.paths, r.unchecked = u.deployedImageVolumes(unit, err)
			} else {
				r.paths, r.trusted = found.Volumes, u.trustedInspection(unit, found)
			}
			return nil
		})
	}
	_ = queries.Wait() // the functions return no errors
	unchecked := map[string]error{}
	for i, unit := range units {
		r := results[i]
		if u.selectImage(unit, r.trusted); unit.Kind != translate.Service {
			continue
		}
		if unchecked[unit.ID] = r.unchecked; r.err == nil || r.paths != nil {
			u.input.ImageVolumes[unit.ID] = r.paths
		}
		if r.err != nil {
			u.uninspected = errors.Join(u.uninspected, u.checkUninspected(unit, r.err))
			u.warnOnce(fmt.Sprintf("services.%s.image: cannot check whether %s has a VOLUME, whose files would be lost "+
				"unless the file mounts a volume there: %v", unit.Name, unit.Image(), r.err))
		}
	}
	return unchecked
}

// deployedImageVolumes returns the VOLUME paths to assume after an inspection has failed, or nil if the service's label
// still applies. It fails if running containers may have files at unknown paths.
func (u *update) deployedImageVolumes(unit *translate.Unit, failure error) ([]string, error) {
	a := u.current.service(unit.ID)
	if a == nil || a.Container == nil || a.Container.Docker == nil {
		return nil, nil
	}
	paths := translate.SplitLabel(strings.TrimPrefix(a.Labels[translate.ImageVolumesLabel], translate.NoImageVolumes))
	known, changed := translate.ImageWasInspected(a.Labels), a.Container.Docker.Image != unit.Image()
	if changed && !known && a.Running > 0 {
		found, err := u.inspectImage(unit, a.Container.Docker.Image)
		paths, failure, known = found.Volumes, err, err == nil
	}
	switch {
	case known && changed:
		return append(paths, translate.UnknownImageVolumes), nil
	case known || a.Running == 0:
		return nil, nil
	}
	return nil, fmt.Errorf("services.%s.image: the update may delete files in a VOLUME of %s, which cannot be inspected: "+
		"%v; try again, or %s", unit.Name, a.Container.Docker.Image, failure, discardRemedy(unit))
}

// mayLackVolumes returns the running services that may have no volume for a VOLUME of their image, for example because
// it was not inspected when they were deployed.
func (d *deployed) mayLackVolumes() map[string]bool {
	ids := map[string]bool{}
	for _, a := range d.active().services {
		if a.Labels[translate.ImageVolumesLabel] != translate.NoImageVolumes && a.Instances > 0 {
			ids[a.ID] = true
		}
	}
	return ids
}

// restarting returns the deployed services whose containers the update replaces.
func (u *update) restarting() (ids []string, err error) {
	items, err := u.stageItems(true)
	if err != nil {
		return nil, err
	}
	ids = u.recreated()
	for _, item := range items {
		ids = append(ids, item.Restarts...)
	}
	plan, err := u.fetchPlan()
	for _, c := range plan.Changes {
		if c.ID[0] != '/' || c.After == nil { // a job, or a removal
			continue
		}
		var before, after definition.App
		err = errors.Join(err, convert(c.Before, &before), convert(c.After, &after))
		if !before.SameRunSpec(&after) || u.displacedBy(u.current.service(c.ID), &after) {
			ids = append(ids, c.ID)
		}
	}
	return ids, err
}

// displacedBy reports whether the release would restart a service, which may be nil, to apply new constraints.
func (u *update) displacedBy(a *marathon.App, after *definition.App) bool {
	if a == nil {
		return false
	}
	next, def := *a, *a.App
	next.App, def.Constraints, def.Labels = &def, after.Constraints, after.Labels
	return u.misplaced(&next)
}
