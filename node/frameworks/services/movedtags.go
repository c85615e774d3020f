package services

import (
	"slices"

	"muster/node/frameworks/definition"
)

// movedTags returns the service's tags under which another image has been pushed since they were resolved.
func (sv *Service) movedTags() (names []string) {
	for _, pin := range sv.pinsOf(sv.App).Resolved() {
		if current := sv.policy.LookupPushed(pin.Name).Digest; current != "" && current != pin.Digest {
			names = append(names, pin.Name)
		}
	}
	return names
}

// MovedTags returns the tags of a new definition whose pushed images are not the ones that its service runs. It returns
// none if the service keeps its images: Compose must first read the volumes and the health check of a new image.
func (s *Scheduler) MovedTags(next *definition.App) []string {
	if next == nil || s.App(next.ID) == nil || optionsOf(next).KeepImages {
		return nil
	}
	tags := pinnableTags(next)
	return slices.DeleteFunc(s.services[next.ID].movedTags(), func(name string) bool { return tags[name] == nil })
}
