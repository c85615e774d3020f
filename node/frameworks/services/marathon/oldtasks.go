package marathon

import (
	"fmt"
	"slices"

	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
)

// describeOldTasks returns a warning for each node that has failed to confirm the volumes that a copy replaces. The copy
// is used without waiting for the tasks there. unavailable is a result of findUnavailable.
func describeOldTasks(replaced []storage.VolumeSet, unavailable []string) (warnings []string) {
	for _, v := range replaced {
		if v.State == storage.Spare || !slices.Contains(unavailable, v.Instance) {
			continue
		}
		text := fmt.Sprintf("the old task may still run on %s, and write to its previous volumes. "+
			"It stops as soon as that node is reachable", v.Host)
		if !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// replacedVolumes returns the volumes whose tasks an attachment without a move stops.
func replacedVolumes(s *services.Scheduler, parts []storage.RestorePart) (replaced []storage.VolumeSet) {
	for _, p := range parts {
		v, err := s.Storage().CurrentVolumes(p.Service, &p.Index)
		hasVolumes := err == nil && v.Instance != "" // the attachment rejects an invalid index in its own words
		if hasVolumes && v.Instance != p.Copy && v.State != storage.Lost {
			replaced = append(replaced, v)
		}
	}
	return replaced
}
