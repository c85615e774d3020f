package volumeclient

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// ownerID returns the ID under which the leader lists a volume's copies. It is the same for the volume, its copies and
// their entries in the trash. Other volumes than those of services and groups have no copies, and stand for themselves.
func (v Stored) ownerID() string {
	v = v.asCopy()
	switch v.Kind {
	case apitypes.ServiceVolume:
		return v.Owner
	case apitypes.GroupVolume:
		return storage.GroupVolumeID(v.Owner, v.ID)
	}
	return v.Role + " " + v.ID
}

// deletedVolumes are the volumes that a command was allowed to delete.
type deletedVolumes []Stored

// covers reports whether an owner's copy of the data at an index belongs to one of the volumes. index may be unknown.
func (d deletedVolumes) covers(owner string, index *int) bool {
	return slices.ContainsFunc(d, func(v Stored) bool {
		return v.ownerID() == owner && (v.Index == nil || index == nil || *v.Index == *index)
	})
}

// addIndexes sets the indexes of group volumes, which only the leader knows.
func (d deletedVolumes) addIndexes(sets map[string]marathon.VolumeSet) {
	for n, v := range d {
		for _, set := range sets {
			if set.Index != nil && v.Kind == apitypes.GroupVolume && set.Host == v.host && set.ServiceID == v.ownerID() {
				d[n].Index = set.Index
			}
		}
	}
}

func (v Stored) belongsToGroup() bool { return storage.GroupVolumePath(v.ownerID()) != "" }

// keepsGroupVolume reports whether the group volume of v still exists. A service's volume is no such evidence, because
// Compose deletes single directories from it.
func (all inventory) keepsGroupVolume(v Stored) bool {
	return slices.ContainsFunc(all.Volumes, func(o Stored) bool {
		isLive := o.Kind == apitypes.GroupVolume && !o.trashed()
		sameNode := o.Node == v.Node || o.host == v.Node // the leader knows only host names
		return isLive && o.ownerID() == v.ownerID() && (sameNode || v.isDiscardedCopy())
	})
}

// printRemains lists the copies of deleted volumes that still exist. The deletion itself has succeeded, so a failure is
// only a warning.
func printRemains(c *cobra.Command, nodes *client.Client, deleted deletedVolumes) {
	deleted = slices.DeleteFunc(slices.Clone(deleted), func(v Stored) bool { return isCopyState(v.State) })
	if len(deleted) == 0 {
		return
	}
	var all inventory
	sets, err := fetchSets(c, nodes)
	if err == nil && (erases(c) || slices.ContainsFunc(deleted, Stored.belongsToGroup)) {
		all, err = fetchInventory(c, nodes)
	}
	if err != nil {
		output.Notef(c, "warning: other copies may remain, but could not be listed: %v", err)
		return
	}
	deleted = slices.DeleteFunc(deleted, all.keepsGroupVolume)
	deleted.addIndexes(sets)

	flag := ""
	if erases(c) {
		flag = " --erase"
	}
	for _, set := range sortSets(sets) {
		if deleted.covers(set.ServiceID, set.CopyOf) && holdsUnusedData(set) {
			output.Notef(c, "%s", describeRemainder(DescribeCopy(set), storage.CopyID(set.InstanceID)+flag))
		}
	}
	if !erases(c) {
		return
	}

	for _, v := range all.where(func(v Stored) bool { return v.trashed() && deleted.covers(v.ownerID(), v.Index) }) {
		output.Notef(c, "%s", describeRemainder("the trashed "+v.String(), v.Entry+flag))
	}
	for _, n := range all.Unreachable {
		output.Notef(c, "warning: copies may remain on %s, which did not list its volumes", n.Node)
	}
}

// holdsUnusedData omits a standby copy that has had no pass, such as the replacement for one that was just deleted.
func holdsUnusedData(set marathon.VolumeSet) bool {
	isFilledStandby := set.State == storage.Standby && !set.Time.IsZero()
	return isFilledStandby || set.State == storage.Retained || set.State == storage.Orphaned
}

func describeRemainder(data, arguments string) string {
	return fmt.Sprintf("%s remains: to delete it, run `muster volume rm %s`", data, arguments)
}
