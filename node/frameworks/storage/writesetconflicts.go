package storage

import (
	"maps"
	"path"
	"reflect"
	"slices"

	"muster/node/frameworks/definition"
)

func writtenVolumes(a *definition.App) (names []string) {
	for _, m := range a.GroupMounts() {
		if m.IsWritten() {
			names = append(names, m.Name)
		}
	}
	return names
}

// CheckWriteSet rejects a definition whose protection conflicts with that of another writer of its group volumes.
//
// It accepts those with persistent volumes, whose own volumes need these settings. It also accepts new values for
// existing fields, because the writers may be updated one after the other.
func (cat *Catalog) CheckWriteSet(c map[string]*definition.App, next *definition.App) error {
	if next == nil || next.IsResident() || next.Standby == nil && next.Backup == nil {
		return nil
	}
	written := writtenVolumes(next)
	if old := cat.App(next.ID); old != nil && slices.Equal(writtenVolumes(old), written) &&
		(old.Standby != nil || next.Standby == nil) && (old.Backup != nil || next.Backup == nil) {
		return nil
	}
	for _, name := range written {
		for _, other := range cat.writersOf(c, path.Dir(next.ID), name) {
			if other.ID == next.ID || len(written) == 1 && len(writtenVolumes(other)) == 1 && !other.IsResident() {
				continue
			}
			if field, conflict := conflictWith(next, other); field != "" {
				return invalid("/"+field, "%s and %s both write to the group volume %s, so their volumes are captured at "+
					"one instant, but %s: give both the same %s settings", next.ID, other.ID, name, conflict, field)
			}
		}
	}
	return nil
}

// writersOf returns the services and jobs that write to a group volume after a change.
func (cat *Catalog) writersOf(c map[string]*definition.App, group, name string) (all []*definition.App) {
	for _, u := range cat.volumeIndex.users[GroupVolumeID(group, name)] {
		if _, changed := c[u.app.ID]; u.IsWritten() && (!changed || u.service == nil) {
			all = append(all, u.app)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if path.Dir(id) == group && slices.Contains(writtenVolumes(c[id]), name) {
			all = append(all, c[id])
		}
	}
	return all
}

// conflictWith returns the field of a that conflicts with another writer and the reason, or two empty strings.
func conflictWith(a, other *definition.App) (field, reason string) {
	lacksCopy := func(name string) bool { return !slices.Contains(writtenVolumes(other), name) }
	switch {
	case a.Backup != nil && other.Backup != nil && !sameSchedule(a.Backup, other.Backup):
		return "backup", "their schedules differ"
	case other.Standby == nil:
	case a.Standby == nil && slices.ContainsFunc(writtenVolumes(a), lacksCopy):
		return "standby", "only some of them would have a standby copy"
	case a.Standby != nil && (!slices.Equal(a.Standby.Pools, other.Standby.Pools) ||
		!slices.EqualFunc(a.Standby.Constraints, other.Standby.Constraints, func(x, y definition.Constraint) bool {
			return reflect.DeepEqual(x, y)
		})):
		return "standby", "their copies could be on different nodes"
	}
	return "", ""
}
