package compose

import (
	"fmt"
	"path"
	"slices"

	"muster/cmd/muster/compose/storage"
	clusterstorage "muster/node/frameworks/storage"
)

// checkUndeleted fails if a new volume has data in the undeleted persistent volume of a service, and is not going to be
// stored there. Only a service with the same ID adopts that volume.
func (u *update) checkUndeleted() error {
	if u.separateVolumes {
		return nil
	}
	for _, set := range u.inventory.sets {
		id := set.ServiceID
		if set.State != clusterstorage.Orphaned || path.Dir(id) != u.inventory.group || u.current.service(id) != nil {
			continue
		}
		var directories []string
		for _, local := range set.Volumes {
			_, listed := u.inventory.find(storage.Disk{Service: id, ID: local.ID, Node: set.Host}, "")
			directories = append(directories, listed.Directories...)
		}
		for _, v := range u.project.NewVolumes {
			mounted := v.Scope != ""
			if mounted && v.Service != id && v.Source().Kind != storage.Anonymous && slices.Contains(directories, v.Dir()) {
				return fmt.Errorf("the %s would start empty, because its data is in an orphaned volume of %s on %s: "+
					"run `up` with the previous file first to keep the data, or use --separate-volumes to start empty",
					v.Source(), id, set.Host)
			}
		}
	}
	return nil
}
