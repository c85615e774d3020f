package placement

import (
	"fmt"
	"maps"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/nodestate"
	"muster/offers/tenant"
)

// A volume is protected from a group's deployers while a definition that they could not deploy mounts it. They could
// otherwise supply the code or configuration of tasks that have more rights, or read those tasks' secrets.

// Workloads holds the definitions that run or that a rollback would restore, by the path of their service or job.
type Workloads map[string][]*definition.App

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

// sharedNetwork stands for the networks that a group's containers share. It is protected like a volume, because a
// sidecar reaches the loopback interface of the container that it joins.
const sharedNetwork = "\x00network"

// groupMounts returns a definition's mounts of group volumes. The definition may be nil.
func groupMounts(a *definition.App) []definition.Volume {
	if a == nil || a.Container == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.Container.Volumes), func(v definition.Volume) bool { return v.GroupVolume == "" })
}

// sharedMounts is like groupMounts, but includes sharedNetwork.
func sharedMounts(a *definition.App) []definition.Volume {
	if a == nil {
		return nil
	}
	mounts := groupMounts(a)
	if o := composelabel.Parse(a.Labels); o.NetworkOf != "" {
		mounts = append(mounts, definition.Volume{GroupVolume: sharedNetwork + "/of-" + url.PathEscape(o.NetworkOf)})
	} else if o.NetworkShared {
		mounts = append(mounts, definition.Volume{GroupVolume: sharedNetwork})
	}
	return mounts
}

// SharesWithGroup reports whether a definition, which may be nil, mounts a group volume or shares a network. Only then
// do CheckVolumeChange and CheckVolumeSharing read the other workloads of its group.
func SharesWithGroup(a *definition.App) bool { return len(sharedMounts(a)) > 0 }

// groupVolumeName strips the subdirectory from the value of groupVolume.
func groupVolumeName(directory string) string {
	name, _, _ := strings.Cut(path.Clean(directory), "/")
	return name
}

// volumesOverlap reports whether two group volumes share files. The name "." mounts all volumes of the group.
func volumesOverlap(a, b string) bool {
	return a == b || (a == "." || b == ".") && a != sharedNetwork && b != sharedNetwork
}

// CheckVolumeOwner returns an error if one of the definitions of a service or job has volumes that are protected from
// a user in a group. Replacing or deleting the definition would end that protection.
func (p Policy) CheckVolumeOwner(group, owner string, definitions ...*definition.App) error {
	for _, a := range definitions {
		if !a.IsResident() && len(sharedMounts(a)) == 0 {
			continue
		}
		if err := p.CheckTasksConfined(group, owner, a); err != nil {
			return fmt.Errorf("%s has volumes or a shared network, and exceeds the group's policy, so ask an admin: %w",
				owner, err)
		}
	}
	return nil
}

// CheckGroupVolume returns an error if a volume of the group owner is protected from a user in a group.
func (p Policy) CheckGroupVolume(group, owner, directory string, all Workloads) error {
	name := groupVolumeName(directory)
	_, isNodeState := nodestate.Framework(owner, name)
	if group != "" && (isNodeState || name == "." && path.Dir(owner) == "/kubernetes") {
		return fmt.Errorf("groupVolume: %.80q belongs to a Kubernetes node: use another volume, or ask an admin", directory)
	}
	same := func(v definition.Volume) bool { return volumesOverlap(groupVolumeName(v.GroupVolume), name) }
	for at, definitions := range all {
		for _, a := range definitions {
			if slices.ContainsFunc(sharedMounts(a), same) && path.Dir(at) == owner && p.CheckTasksConfined(group, at, a) != nil {
				if name == sharedNetwork {
					return fmt.Errorf("network_mode: %s shares a network and exceeds the policy of group %s: "+
						"use another project, or ask an admin", at, group)
				}
				return fmt.Errorf("groupVolume: %.80q is used by a service or job that exceeds the policy of group %s: "+
					"use another volume, or ask an admin", directory, group)
			}
		}
	}
	return nil
}

// CheckVolumeChange returns an error if replacing the definition old with next would give a user in a group access to a
// protected volume. Either may be nil. Existing mounts may stay, because an admin has chosen to share those volumes.
func (p Policy) CheckVolumeChange(group, at string, old, next *definition.App, all Workloads) error {
	if err := p.CheckVolumeOwner(group, at, all[at]...); err != nil {
		return err
	}
	// Copies and backups have the whole volume, and go wherever the definition says.
	copiesMore := old != nil && next != nil && (next.Standby != nil && !reflect.DeepEqual(next.Standby, old.Standby) ||
		next.Backup != nil && !reflect.DeepEqual(next.Backup, old.Backup))
	for _, v := range sharedMounts(next) {
		if !copiesMore && slices.ContainsFunc(sharedMounts(old), func(had definition.Volume) bool {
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

// shareVolumesLabel confirms that a definition that exceeds a group's policy may share volumes with its deployers.
const shareVolumesLabel = "MUSTER_SHARE_VOLUMES"

// sharedVolume is a volume through which a group's deployers can reach tasks that have more rights.
type sharedVolume struct {
	name, group          string
	privileged, confined string // paths of services or jobs
}

// CheckVolumeSharing returns an error if an admin's new definitions would share a protected volume with a service or
// job that deployers control, without confirmation. Volumes that are already shared may stay so. next replaces
// definitions of sameKind, which are either the services or the jobs.
func (p Policy) CheckVolumeSharing(next, sameKind, otherKind Workloads) error {
	owners := map[string]bool{}
	for at, definitions := range next {
		if slices.ContainsFunc(definitions, SharesWithGroup) {
			owners[path.Dir(at)] = true
		}
	}
	for owner := range owners {
		before, after := p.sharedVolumes(owner, sameKind.With(otherKind)), sameKind.With(nil)
		maps.Copy(after, next)
		for v, confirmed := range p.sharedVolumes(owner, after.With(otherKind)) {
			if _, existed := before[v]; !existed && !confirmed {
				if v.name == sharedNetwork {
					return fmt.Errorf("network_mode: %s exceeds the policy of group %s, whose deployers could enter its "+
						"network through %s: confirm with the label %s=true on %[1]s",
						v.privileged, v.group, v.confined, shareVolumesLabel)
				}
				return fmt.Errorf("groupVolume: %s exceeds the policy of group %s, whose deployers could access its volume "+
					"%.80q through %s: use another volume, or confirm with the label %s=true on %[1]s",
					v.privileged, v.group, v.name, v.confined, shareVolumesLabel)
			}
		}
	}
	return nil
}

// sharedVolumes returns the shared volumes of the group owner, and whether each has been confirmed.
func (p Policy) sharedVolumes(owner string, all Workloads) map[sharedVolume]bool {
	shared := map[sharedVolume]bool{}
	for _, group := range p.Directory().Tenants {
		if group != owner && !tenant.Contains(group, owner) {
			continue
		}
		protected, confined := map[sharedVolume]bool{}, map[string][]string{}
		for at, definitions := range all {
			for _, a := range definitions {
				mounts := sharedMounts(a)
				if len(mounts) == 0 || path.Dir(at) != owner {
					continue
				}
				exceeds := p.CheckTasksConfined(group, at, a) != nil
				for _, m := range mounts {
					if v := (sharedVolume{name: groupVolumeName(m.GroupVolume), group: group, privileged: at}); exceeds {
						protected[v] = protected[v] || a.Labels[shareVolumesLabel] == "true"
					} else {
						confined[v.name] = append(confined[v.name], at)
					}
				}
			}
		}
		for v, confirmed := range protected {
			for name, users := range confined {
				if !volumesOverlap(name, v.name) {
					continue
				}
				for _, v.confined = range users {
					shared[v] = confirmed
				}
			}
		}
	}
	return shared
}
