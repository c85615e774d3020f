package volume

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Volume is a persistent volume: a directory of its role and ID, or a whole disk.
type Volume struct {
	Key      string // role and ID: unique on the agent
	Dir      string // on the host
	Disk     string // the directory that holds the volumes of its disk; Dir, if Whole
	Whole    bool   // Dir is the root of a MOUNT disk, which stays
	Size     int64  // bytes
	Shared   bool
	Target   string // where its task sees it: in the sandbox, if relative
	ReadOnly bool
}

// Of resolves a persistent volume. Directories are laid out as Mesos lays them
// out, with a space for the slashes of roles, which no role has.
// Mesos: src/slave/paths.cpp, getPersistentVolumePath.
func Of(work string, r *mesos.Resource) Volume {
	role := ""
	if n := len(r.GetReservations()); n > 0 {
		role = r.GetReservations()[n-1].GetRole()
	}
	disk := r.GetDisk()
	v := Volume{
		Key: role + "\x00" + disk.GetPersistence().GetId(), Shared: r.Shared != nil, Size: Bytes(r),
		Target: disk.GetVolume().GetContainerPath(), ReadOnly: disk.GetVolume().GetMode() == mesos.Volume_RO,
	}
	root := work
	switch disk.GetSource().GetType() {
	case mesos.Resource_DiskInfo_Source_MOUNT:
		v.Dir, v.Disk, v.Whole = mountRoot(disk.GetSource()), mountRoot(disk.GetSource()), true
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

// name returns "role/ID". It is unique because an ID contains no slash.
func (v Volume) name() string { return strings.Replace(v.Key, "\x00", "/", 1) }

func mountRoot(s *mesos.Resource_DiskInfo_Source) string {
	return filepath.Clean(s.GetMount().GetRoot())
}

// pathRoot is where a PATH disk lies; relative ones are below the work directory.
func pathRoot(work string, s *mesos.Resource_DiskInfo_Source) string {
	root := s.GetPath().GetRoot()
	if !filepath.IsAbs(root) {
		root = filepath.Join(work, root)
	}
	return root
}

// Disks are the directories of disks other than that of the work directory:
// tasks see of them only the volumes they were given.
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

// All returns the volumes of a task, and what is wrong with where it wants them.
func All(work string, rs []*mesos.Resource) ([]Volume, error) {
	var list []Volume
	for _, r := range rs {
		if r.GetDisk().GetPersistence() == nil {
			continue
		}
		v := Of(work, r)
		if path.Clean(v.Target) == "." || path.Clean(v.Target) == "/" || !path.IsAbs(v.Target) && !filepath.IsLocal(v.Target) {
			return nil, fmt.Errorf("volume %q: container_path %q is not a path below the sandbox or the root", r.GetDisk().GetPersistence().GetId(), v.Target)
		}
		v.Target = path.Clean(v.Target)
		for _, other := range list {
			if v.Overlaps(other) {
				return nil, fmt.Errorf("volumes are to be mounted at both %q and %q, one inside the other", other.Target, v.Target)
			}
		}
		list = append(list, v)
	}
	return list, nil
}

// Overlaps tells whether one of two volumes is to be mounted inside the other.
func (v Volume) Overlaps(o Volume) bool {
	return Within(v.Target, o.Target) || Within(o.Target, v.Target)
}

// Within tells whether p is dir or below it.
func Within(p, dir string) bool { return p == dir || strings.HasPrefix(p, dir+"/") }

// Mounts are volumes as a container gets them.
func Mounts(volumes []Volume) []isolate.Volume {
	var list []isolate.Volume
	for _, v := range volumes {
		list = append(list, isolate.Volume{Source: v.Dir, Target: v.Target, ReadOnly: v.ReadOnly})
	}
	return list
}

// Bytes is what r has of a disk.
func Bytes(r *mesos.Resource) int64 { return int64(r.GetScalar().GetValue() * (1 << 20)) }
