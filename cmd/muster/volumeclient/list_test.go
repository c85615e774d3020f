package volumeclient

import (
	"testing"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
)

func TestListShowsVolumeOnceWhileItIsTrashed(t *testing.T) {
	var missing, entry Stored
	missing.ID, missing.Instance, missing.Problem = "a", "i", "does not exist"
	entry.ID, entry.Instance, entry.Entry = "a", "i", "e"
	for state, want := range map[string]int{services.Wiping: 1, services.InUse: 2} {
		all := inventory{Volumes: []Stored{missing, entry}}
		all.omitTrashedDuplicates(map[string]marathon.VolumeSet{"i": {State: state}})
		if len(all.Volumes) != want || !all.Volumes[want-1].trashed() {
			t.Errorf("%s: got %v, want %d rows", state, all.Volumes, want)
		}
	}
}
