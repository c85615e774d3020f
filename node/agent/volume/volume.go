package volume

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate"
	"muster/isolate/volume/lineage"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Volume is a persistent volume. It is either a directory named after its role and ID, or a whole disk.
type Volume struct {
	Key       string // the volume's role and ID, which together are unique on the agent
	Dir       string // host path
	Disk      string // directory that holds all volumes on this disk; equals Dir if WholeDisk
	WholeDisk bool   // Dir is the root of a MOUNT disk and is never deleted
	Size      int64  // bytes
	Shared    bool
	Target    string // mount path in the container; relative paths are in the sandbox
	ReadOnly  bool

	Resource *mesos.Resource // nil for a group volume
	History  lineage.Record  // set only by Store.Lookup

	// These are set for a group volume that is an installed copy, and for that copy. See groupcopy.go.
	CopyID    string
	Installed Location // the group volume, or the reservation of a claim
}

// FromResource returns the Volume for a persistent volume resource. Directories follow Mesos's layout, in which slashes
// in a role become spaces. Role names cannot contain spaces.
// Mesos: src/slave/paths.cpp, getPersistentVolumePath.
func FromResource(work string, r *mesos.Resource) Volume {
	role := ""
	if n := len(r.GetReservations()); n > 0 {
		role = r.GetReservations()[n-1].GetRole()
	}
	disk := r.GetDisk()
	v := Volume{
		Key: role + "\x00" + disk.GetPersistence().GetId(), Shared: r.Shared != nil, Size: Bytes(r), Resource: r,
		Target: disk.GetVolume().GetContainerPath(), ReadOnly: disk.GetVolume().GetMode() == mesos.Volume_RO,
	}
	root := work
	switch disk.GetSource().GetType() {
	case mesos.Resource_DiskInfo_Source_MOUNT:
		v.Dir, v.Disk, v.WholeDisk = mountRoot(disk.GetSource()), mountRoot(disk.GetSource()), true
		return v
	case mesos.Resource_DiskInfo_Source_PATH:
		root = pathRoot(work, disk.GetSource())
	}
	v.Disk = filepath.Join(root, "volumes")
	v.Dir = filepath.Join(v.Disk, "roles", strings.ReplaceAll(role, "/", " "), disk.GetPersistence().GetId())
	return v
}

// ID returns the volume's persistence ID, which is unique within its role.
func (v Volume) ID() string {
	_, id, _ := strings.Cut(v.Key, "\x00")
	return id
}

// IsGroupCopy reports whether the volume is a copy of a group volume.
func (v Volume) IsGroupCopy() bool { return strings.HasPrefix(v.Key, "\x00") }

// name returns "role/ID". The name is unambiguous because an ID contains no slash.
func (v Volume) name() string { return strings.Replace(v.Key, "\x00", "/", 1) }

func mountRoot(s *mesos.Resource_DiskInfo_Source) string {
	return filepath.Clean(s.GetMount().GetRoot())
}

// pathRoot returns the root of a PATH disk. A relative root is resolved against the work directory.
func pathRoot(work string, s *mesos.Resource_DiskInfo_Source) string {
	root := s.GetPath().GetRoot()
	if !filepath.IsAbs(root) {
		root = filepath.Join(work, root)
	}
	return root
}

// Disks returns the directories that hold the volumes of MOUNT and PATH disks. These directories are hidden from tasks,
// so that each task sees only its own volumes.
func Disks(work string, own resource.Set) []string {
	var dirs []string
	for _, r := range own.Proto() {
		switch s := r.GetDisk().GetSource(); s.GetType() {
		case mesos.Resource_DiskInfo_Source_MOUNT:
			dirs = append(dirs, mountRoot(s))
		case mesos.Resource_DiskInfo_Source_PATH:
			dirs = append(dirs, filepath.Join(pathRoot(work, s), "volumes"))
		}
	}
	return dirs
}

// FromResources returns the persistent volumes among the given resources. It fails if a mount path is invalid or
// overlaps another mount path.
func FromResources(work string, rs []*mesos.Resource) ([]Volume, error) {
	var list []Volume
	for _, r := range rs {
		if r.GetDisk().GetPersistence() == nil {
			continue
		}
		v := FromResource(work, r)
		if path.Clean(v.Target) == "." || path.Clean(v.Target) == "/" || !path.IsAbs(v.Target) && !filepath.IsLocal(v.Target) {
			return nil, fmt.Errorf("volume %q: container_path %q is not a path below the sandbox or the root", r.GetDisk().GetPersistence().GetId(), v.Target)
		}
		v.Target = path.Clean(v.Target)
		for _, other := range list {
			if v.Overlaps(other) {
				return nil, fmt.Errorf("volume mount paths %q and %q overlap", other.Target, v.Target)
			}
		}
		list = append(list, v)
	}
	return list, nil
}

// Overlaps reports whether two volumes have the same mount path, or one mount path lies inside the other.
func (v Volume) Overlaps(o Volume) bool {
	return Within(v.Target, o.Target) || Within(o.Target, v.Target)
}

// Within reports whether p is dir or a path below it.
func Within(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// Mounts converts volumes to container mounts.
func Mounts(volumes []Volume) []isolate.Volume {
	var list []isolate.Volume
	for _, v := range volumes {
		list = append(list, isolate.Volume{Source: v.Dir, Target: v.Target, ReadOnly: v.ReadOnly})
	}
	return list
}

// Bytes returns the size of a disk resource in bytes.
func Bytes(r *mesos.Resource) int64 { return int64(r.GetScalar().GetValue() * (1 << 20)) }
