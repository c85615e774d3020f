package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/imagepin"
)

// A newer image may have migrated an instance's data since the recovered state was saved. Such an instance must not
// restart with the recovered digest.

// indexOfSighting returns the index that runs on a sighting's data, or noIndex.
func (s *Scheduler) indexOfSighting(f *sighting) int {
	if i := s.instance(f.ID()); i != nil {
		return i.Index
	} else if f.Adopted && !f.resident() { // its replacement mounts the same host paths
		return f.Index
	}
	return noIndex
}

// imageConflicts returns the sightings whose next launch could downgrade their image.
func (s *Scheduler) imageConflicts(sv *Service) (out []*sighting) {
	if s.recovery == nil || sv.Active == nil || !hasWritableVolume(sv.Active) {
		return nil
	}
	for _, f := range s.recovery.sightings[sv.id] {
		if index := s.indexOfSighting(f); f.CheckImages && index != noIndex && s.mayDowngrade(sv, index, f.Images) {
			out = append(out, f)
		}
	}
	return out
}

// mayDowngrade reports whether an index would get an image that it has not reported, and that has not been resolved
// since the recovery.
func (s *Scheduler) mayDowngrade(sv *Service, index int, reported imagepin.Pins) bool {
	a := sv.definitionFor(index)
	for name := range pinnableTags(a) {
		digest := sv.pinsOf(a).Find(name).Digest
		if digest != reported.Find(name).Digest && (digest == "" || s.isRecoveredDigest(sv, name, digest)) {
			return true
		}
	}
	return false
}

// ranOtherImage reports whether a known task lacks the pins of its version. An earlier recovery has adopted such a task.
func (sv *Service) ranOtherImage(i *Instance, reported imagepin.Pins) bool {
	n := slices.IndexFunc(sv.versions, func(v *app.App) bool { return v.VersionInfo.LastConfigChange == i.Config })
	return n >= 0 && slices.ContainsFunc(reported, func(p imagepin.Pin) bool {
		return sv.marks[n].Images.Find(p.Name).Digest != p.Digest
	})
}

func (s *Scheduler) isRecoveredDigest(sv *Service, name, digest string) bool {
	for n, v := range sv.versions {
		if v.VersionInfo.LastConfigChange <= s.recovery.Version && sv.marks[n].Images.Find(name).Digest == digest {
			return true
		}
	}
	return false
}

func (s *Scheduler) hasImageConflict(sv *Service, index int) bool {
	return slices.ContainsFunc(s.imageConflicts(sv), func(f *sighting) bool { return s.indexOfSighting(f) == index })
}

// commonImages returns the pins on which all sightings with pins agree, provided that they are for a definition's tags.
func commonImages(a *app.App, sightings []*sighting) (pins imagepin.Pins) {
	for _, f := range sightings {
		if len(pins) == 0 {
			pins = f.Images
		} else if len(f.Images) > 0 && !slices.Equal(pins, f.Images) {
			return nil
		}
	}
	tags := pinnableTags(a)
	if slices.ContainsFunc(pins, func(p imagepin.Pin) bool { return tags[p.Name] == nil }) {
		return nil
	}
	return pins
}

// adoptImages pins the digests that all instances report. Confined nodes are not sufficient: their proofs cover task
// labels, but do not show that a task is the latest one.
func (s *Scheduler) adoptImages(sv *Service) {
	conflicts := s.imageConflicts(sv)
	if len(conflicts) == 0 || !s.pinsImages() {
		return
	}
	trusted := false
	for _, i := range sv.Instances {
		f := s.sightingOf(i.ID())
		if !slices.Contains(conflicts, f) || len(f.Images) == 0 || i.Config != sv.App.VersionInfo.LastConfigChange {
			return
		}
		trusted = trusted || s.policy.IsConfined == nil || !s.policy.IsConfined(f.Peer)
	}
	if trusted {
		for _, pin := range commonImages(sv.App, conflicts) {
			s.storePin(sv, sv.App, pin)
		}
	}
}

// acceptImages stops checking the images of an index.
func (s *Scheduler) acceptImages(sv *Service, index int) {
	if s.recovery == nil {
		return
	}
	all := s.recovery.sightings[sv.id]
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if f := all[id]; f.CheckImages && s.indexOfSighting(f) == index {
			f.CheckImages = false
			s.write(sightingKeys+id, f)
		}
	}
}

func (s *Scheduler) describeImageConflicts(sv *Service) []Difference {
	conflicts := s.imageConflicts(sv)
	if len(conflicts) == 0 {
		return nil
	}
	d := NewDifference(ImageConflict, sv.id, "%s may have run a newer image than the stored one on %s, "+
		"so those instances do not restart", sv.id, hostsOf(conflicts))
	d.Remedy = "if it has, run the service's current file, or `muster service restart --pull " + sv.id + "`"
	d.Discard, d.discard = "use the stored image, although it may be older than the data", func(time.Time) {
		for _, f := range conflicts {
			s.acceptImages(sv, s.indexOfSighting(f))
		}
	}
	if pins := commonImages(sv.Active, conflicts); len(pins) > 0 && s.pinsImages() {
		var names []string
		for _, pin := range pins {
			names = append(names, fmt.Sprintf("%s@%.80s", pin.Name, pin.Digest))
		}
		d.Confirm, d.confirm = "use the reported "+listNames(names)+" for all instances", func(time.Time) error {
			for _, pin := range pins {
				stored := sv.pinsOf(sv.Active).Find(pin.Name)
				if s.storePin(sv, sv.Active, pin); stored.Name != "" && sv.pinsOf(sv.App).Find(pin.Name) == stored {
					s.storePin(sv, sv.App, pin) // a pending update has inherited the stored digest
				}
			}
			for _, f := range slices.Concat(conflicts, s.imageConflicts(sv)) {
				s.acceptImages(sv, s.indexOfSighting(f))
			}
			return nil
		}
	}
	return []Difference{d}
}
