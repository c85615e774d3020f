package placement

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/app"
)

// A volume is protected from a group's deployers while a definition that they could not deploy mounts it. They could
// otherwise supply the code or configuration of tasks that have more rights, or read those tasks' secrets.

// Workloads holds the definitions that run or that a rollback would restore, by the path of their service or job.
type Workloads map[string][]*app.App

// With returns the union of two Workloads. A service and a job can have the same path.
func (w Workloads) With(other Workloads) Workloads {
	all := Workloads{}
	maps.Copy(all, w)
	for at, definitions := range other {
		all[at] = slices.Concat(all[at], definitions)
	}
	return all
}

// VolumeChange is a request to a node to delete, undelete or relocate a volume.
type VolumeChange struct {
	Group       string // to which the caller is limited
	Owner       string // the service, or the group of a group volume
	GroupVolume string // "" for the volume of a service
	Reserves    bool   // the volume comes back from the trash with a reservation
}

// groupMounts returns a definition's mounts of group volumes. The definition may be nil.
func groupMounts(a *app.App) []app.Volume {
	if a == nil || a.Container == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.Container.Volumes), func(v app.Volume) bool { return v.GroupVolume == "" })
}

// groupVolumeName strips the subdirectory from the value of groupVolume.
func groupVolumeName(directory string) string {
	name, _, _ := strings.Cut(path.Clean(directory), "/")
	return name
}

// CheckVolumeOwner returns an error if one of the definitions of a service or job has volumes that are protected from
// a user in a group. Replacing or deleting the definition would end that protection.
func (p Policy) CheckVolumeOwner(group, owner string, definitions ...*app.App) error {
	for _, a := range definitions {
		if !a.IsResident() && len(groupMounts(a)) == 0 {
			continue
		}
		if err := p.CheckTasksConfined(group, owner, a); err != nil {
			return fmt.Errorf("%s has volumes and exceeds the group's policy, so ask an admin: %w", owner, err)
		}
	}
	return nil
}

// CheckGroupVolume returns an error if a volume of the group owner is protected from a user in a group.
func (p Policy) CheckGroupVolume(group, owner, directory string, all Workloads) error {
	same := func(v app.Volume) bool { return groupVolumeName(v.GroupVolume) == groupVolumeName(directory) }
	for at, definitions := range all {
		for _, a := range definitions {
			if slices.ContainsFunc(groupMounts(a), same) && path.Dir(at) == owner && p.CheckTasksConfined(group, at, a) != nil {
				return fmt.Errorf("groupVolume: %.80q is used by a service or job that exceeds the policy of group %s: "+
					"use another volume, or ask an admin", directory, group)
			}
		}
	}
	return nil
}

// CheckVolumeChange returns an error if replacing the definition old with next would give a user in a group access to a
// protected volume. Either may be nil. Existing mounts may stay, because an admin has chosen to share those volumes.
func (p Policy) CheckVolumeChange(group, at string, old, next *app.App, all Workloads) error {
	if err := p.CheckVolumeOwner(group, at, all[at]...); err != nil {
		return err
	}
	for _, v := range groupMounts(next) {
		if slices.ContainsFunc(groupMounts(old), func(had app.Volume) bool {
			return had.GroupVolume == v.GroupVolume && had.Initialize == v.Initialize && (had.Mode != "RO" || v.Mode == "RO")
		}) {
			continue
		}
		if err := p.CheckGroupVolume(group, path.Dir(at), v.GroupVolume, all); err != nil {
			return err
		}
	}
	return nil
}
