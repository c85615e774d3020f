package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/recovery"
	"muster/offers/extension/tasklabel"
)

// A newer image may have migrated an instance's data since the recovered state was saved. Such an instance must not
// restart with the recovered digest.

// indexOfSighting returns the index that runs on a sighting's data, or NoIndex.
func (rec *recoverer) indexOfSighting(f *recovery.Sighting) int {
	if i := rec.instance(f.ID()); i != nil {
		return i.Index
	} else if f.Adopted && !f.Resident() { // its replacement mounts the same host paths
		return f.Index
	}
	return instance.NoIndex
}

// imageConflicts returns the sightings whose next launch could downgrade their image. Volumes that no task has
// used imply no image.
func (rec *recoverer) imageConflicts(sv *Service) (out []*recovery.Sighting) {
	if rec.current == nil || sv.Active == nil || !hasWritableVolume(sv.Active) {
		return nil
	}
	for _, f := range rec.current.Sightings[sv.id] {
		index := rec.indexOfSighting(f)
		if f.CheckImages && !f.Unused && index != instance.NoIndex && rec.mayDowngrade(sv, index, f.Images) {
			out = append(out, f)
		}
	}
	return out
}

// mayDowngrade reports whether an index would get an image that it has not reported, and that has not been resolved
// since the recovery.
func (rec *recoverer) mayDowngrade(sv *Service, index int, reported tasklabel.ImagePins) bool {
	a := sv.definitionFor(index)
	for name := range pinnableTags(a) {
		digest := sv.pinsOf(a).Find(name).Digest
		if digest != reported.Find(name).Digest && (digest == "" || rec.isRecoveredDigest(sv, name, digest)) {
			return true
		}
	}
	return false
}

// ranOtherImage reports whether a known task lacks the pins of its version. An earlier recovery has adopted such a task.
func (sv *Service) ranOtherImage(i *Instance, reported tasklabel.ImagePins) bool {
	n := slices.IndexFunc(sv.versions, func(v *definition.App) bool { return v.VersionInfo.LastConfigChange == i.Config })
	return n >= 0 && slices.ContainsFunc(reported, func(p tasklabel.ImagePin) bool {
		return sv.marks[n].Images.Find(p.Name).Digest != p.Digest
	})
}

func (rec *recoverer) isRecoveredDigest(sv *Service, name, digest string) bool {
	for n, v := range sv.versions {
		if v.VersionInfo.LastConfigChange <= rec.current.Version && sv.marks[n].Images.Find(name).Digest == digest {
			return true
		}
	}
	return false
}

func (rec *recoverer) hasImageConflict(sv *Service, index int) bool {
	return slices.ContainsFunc(rec.imageConflicts(sv), func(f *recovery.Sighting) bool {
		return rec.indexOfSighting(f) == index
	})
}

// commonImages returns the pins on which all sightings with pins agree, provided that they are for a definition's tags.
func commonImages(a *definition.App, sightings []*recovery.Sighting) (pins tasklabel.ImagePins) {
	for _, f := range sightings {
		if len(pins) == 0 {
			pins = f.Images
		} else if len(f.Images) > 0 && !slices.Equal(pins, f.Images) {
			return nil
		}
	}
	tags := pinnableTags(a)
	if slices.ContainsFunc(pins, func(p tasklabel.ImagePin) bool { return tags[p.Name] == nil }) {
		return nil
	}
	return pins
}

// adoptImages pins the digests that all instances report. Confined nodes are not sufficient: their proofs cover task
// labels, but do not show that a task is the latest one.
func (rec *recoverer) adoptImages(sv *Service) {
	conflicts := rec.imageConflicts(sv)
	if len(conflicts) == 0 || !rec.images.pinning {
		return
	}
	trusted := false
	for _, i := range sv.Instances {
		f := rec.current.SightingOf(i.ID())
		if !slices.Contains(conflicts, f) || len(f.Images) == 0 || i.Config != sv.App.VersionInfo.LastConfigChange {
			return
		}
		trusted = trusted || !rec.policy.IsConfined(f.Peer)
	}
	if trusted {
		for _, pin := range commonImages(sv.App, conflicts) {
			sv.storePin(sv.App, pin)
		}
	}
}

// acceptImages stops checking the images of an index.
func (rec *recoverer) acceptImages(sv *Service, index int) {
	if rec.current == nil {
		return
	}
	all := rec.current.Sightings[sv.id]
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if f := all[id]; f.CheckImages && rec.indexOfSighting(f) == index {
			f.CheckImages = false
			rec.write(sightingKeys+id, f)
		}
	}
}

func (rec *recoverer) describeImageConflicts(sv *Service) []recovery.Difference {
	conflicts := rec.imageConflicts(sv)
	if len(conflicts) == 0 {
		return nil
	}
	d := recovery.NewDifference(recovery.ImageConflict, sv.id,
		"%s may have run a newer image than the stored one on %s, "+
			"so those instances do not restart", sv.id, hostsOf(conflicts))
	d.Remedy = "if it has, run `muster service restart --pull " + sv.id + "`, or the service's file if that has changed"
	d.Discard, d.OnDiscard = "use the stored image, although it may be older than the data", func(time.Time) {
		for _, f := range conflicts {
			rec.acceptImages(sv, rec.indexOfSighting(f))
		}
	}
	if pins := commonImages(sv.Active, conflicts); len(pins) > 0 && rec.images.pinning {
		var names []string
		for _, pin := range pins {
			names = append(names, fmt.Sprintf("%s@%.80s", pin.Name, pin.Digest))
		}
		d.Confirm, d.OnConfirm = "use the reported "+ListNames(names)+" for all instances", func(time.Time) error {
			for _, pin := range pins {
				stored := sv.pinsOf(sv.Active).Find(pin.Name)
				sv.storePin(sv.Active, pin)
				if stored.Name != "" && sv.pinsOf(sv.App).Find(pin.Name) == stored {
					sv.storePin(sv.App, pin) // a pending update has inherited the stored digest
				}
			}
			for _, f := range slices.Concat(conflicts, rec.imageConflicts(sv)) {
				rec.acceptImages(sv, rec.indexOfSighting(f))
			}
			return nil
		}
	}
	return []recovery.Difference{d}
}
