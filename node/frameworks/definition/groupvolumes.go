package definition

import (
	"maps"
	"path"
	"slices"
	"strings"

	"muster/offers/extension/composelabel"
	"muster/offers/extension/generation"
)

// GroupMount describes all mounts of one group volume in a definition.
type GroupMount struct {
	Name     string // such as uploads or compose/data
	Writable bool
	Shared   bool // Compose keeps the only copy on one node, with all its users
	PerNode  bool // a Compose file asks for separate data on each node
}

// Whole reports whether the mount has one volume. The names "." and "compose" stand for a directory of volumes.
// The name also becomes part of task IDs, and must not contain their separator.
func (m GroupMount) Whole() bool {
	return m.Name != "." && m.Name != generation.ComposeDir && !strings.Contains(m.Name+".", "._app.")
}

// IsWritten reports whether the definition's tasks write to the volume.
func (m GroupMount) IsWritten() bool { return m.Whole() && m.Writable }

// HoldsData reports whether the definition's tasks need the volume on any node that they move to.
func (m GroupMount) HoldsData() bool { return m.Whole() && (m.Writable || m.Shared) }

// GroupMounts returns the group volumes that a definition, which may be nil, mounts.
func (a *App) GroupMounts() (all []GroupMount) {
	if a == nil || a.Container == nil {
		return nil
	}
	for _, v := range a.Container.Volumes {
		if v.GroupVolume == "" {
			continue
		}
		name, _ := generation.SplitGroupPath(path.Clean(v.GroupVolume))
		at := slices.IndexFunc(all, func(m GroupMount) bool { return m.Name == name })
		if at < 0 {
			at = len(all)
			all = append(all, GroupMount{
				Name: name, Shared: composelabel.IsShared(a.Labels, path.Base(name)),
				PerNode: composelabel.IsPerNode(a.Labels, path.Base(name)),
			})
		}
		all[at].Writable = all[at].Writable || v.Mode != "RO"
	}
	return all
}

// IsSingleWriter reports whether the definition's only instance writes to a group volume, and must therefore stop before
// its successor starts. Compose stops it first by default, so an extra instance there is the user's choice. An
// autoscaled service has to tolerate one.
func (a *App) IsSingleWriter() bool {
	if a.Instances != 1 || a.IsGlobal() {
		return false
	}
	if a.UpgradeStrategy.MaximumOverCapacity > 0 && (a.ComposeName() != "" || a.Autoscale != nil) {
		return false
	}
	return a.WritesGroupVolume()
}

// WritesGroupVolume reports whether a definition, which may be nil, has a writable mount of a group volume.
func (a *App) WritesGroupVolume() bool {
	return slices.ContainsFunc(a.GroupMounts(), func(m GroupMount) bool { return m.Writable })
}

// `muster compose` gives the users of shared volumes a constraint on the host name. The cluster deletes it, and
// records in a label that the definition follows its volumes. Until one of those has a live copy, they are on the
// node that the command has chosen.

// VolumeNode returns the host name of the node with a Compose service's shared volumes, or "" if it has none or if the
// cluster tracks them.
func (a *App) VolumeNode() string { return composelabel.VolumeNode(a.Labels) }

// HostPathNode returns the host name of the node with a Compose service's host paths, or "".
func (a *App) HostPathNode() string {
	if composelabel.MovablePin(a.Labels) != "" {
		return ""
	}
	return a.Labels[composelabel.Node]
}

// FollowingVolumes returns the definition without Compose's constraint. tracked tells that the cluster tracks its
// volumes, or those of a service whose network it shares. It returns a itself if nothing changes.
func (a *App) FollowingVolumes(tracked bool) *App {
	if a == nil || a.IsGlobal() {
		return a
	}
	isShared := func(m GroupMount) bool { return m.Shared }
	host, follows := composelabel.MovablePin(a.Labels), a.Labels[composelabel.Follows]
	want := composelabel.FollowsNode
	if tracked {
		want = composelabel.FollowsVolumes
	}
	if host == "" || follows == want || follows == "" && !tracked && !slices.ContainsFunc(a.GroupMounts(), isShared) {
		return a
	}
	out := *a
	out.Labels = maps.Clone(a.Labels)
	out.Labels[composelabel.Follows] = want
	for at, c := range slices.Backward(a.Constraints) { // the file may have the same constraint
		if follows == "" && slices.Equal(c, Constraint{"hostname", "IS", host}) {
			out.Constraints = slices.Delete(slices.Clone(a.Constraints), at, at+1)
			break
		}
	}
	return &out
}

// KeepingVolumeNode returns the definition with the node that Compose chose for an earlier one, which may be nil. That
// node no longer matters once the volumes are tracked, and another one would look like a change.
func (a *App) KeepingVolumeNode(earlier *App) *App {
	if earlier == nil || a.Labels[composelabel.Follows] != composelabel.FollowsVolumes ||
		earlier.Labels[composelabel.Follows] != composelabel.FollowsVolumes {
		return a
	}
	out := *a
	out.Labels = maps.Clone(a.Labels)
	out.Labels[composelabel.Node] = earlier.Labels[composelabel.Node]
	return &out
}
