//go:build cgo

package shim

import (
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

const cgroupDir = "/sys/fs/cgroup"

// A hierarchy is one of the host's cgroup v1 hierarchies. Controllers that are mounted together, such as "cpu,cpuacct",
// share one directory. Each of those controllers also has a symlink to the directory.
type hierarchy struct {
	dir   string   // name of the hierarchy's directory in cgroupDir
	links []string // names in cgroupDir that are symlinks to dir
}

// visibleHierarchies returns the cgroup v1 hierarchies that are mounted into containers, or nothing on a cgroup v2
// host. Language runtimes read their own cgroup there to size their heaps and thread pools. The JVM needs all four
// controllers. Other hierarchies are omitted, because each mount slows down the container's start.
var visibleHierarchies = sync.OnceValue(func() []hierarchy {
	if state.IsCgroupV2() {
		return nil
	}
	return findHierarchies(cgroupDir, "cpu", "cpuacct", "cpuset", "memory")
})

// findHierarchies returns the hierarchies in root that hold the given controllers.
func findHierarchies(root string, controllers ...string) []hierarchy {
	var found []hierarchy
	for _, name := range controllers {
		if _, err := os.Stat(filepath.Join(root, name, "cgroup.procs")); err != nil {
			continue // the host has not mounted this controller
		}
		target, err := os.Readlink(filepath.Join(root, name))
		if err != nil { // the path is not a symlink
			found = append(found, hierarchy{dir: name})
			continue
		}
		dir := filepath.Base(target)
		if i := slices.IndexFunc(found, func(h hierarchy) bool { return h.dir == dir }); i >= 0 {
			found[i].links = append(found[i].links, name)
		} else {
			found = append(found, hierarchy{dir: dir, links: []string{name}})
		}
	}
	return found
}

// mountCgroups creates the container's cgroup in each visible hierarchy, and mounts it below /sys/fs/cgroup. Only a
// privileged container can write to it. libcontainer later sets the limits and moves the container into the cgroups.
func (s *stager) mountCgroups(task *state.Task) {
	hierarchies := visibleHierarchies()
	if len(hierarchies) == 0 {
		return
	}
	const flags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	target := s.mkdir(cgroupDir)
	s.mount("tmpfs", target, flags, "mode=755,size=4k")
	if s.err != nil {
		return
	}
	restrict := uintptr(flags | unix.MS_REMOUNT | unix.MS_BIND)
	if !task.Rights.Privileged {
		restrict |= unix.MS_RDONLY
	}
	for _, h := range hierarchies {
		cgroup, at := filepath.Join(cgroupDir, h.dir, task.Cgroup), filepath.Join(target, h.dir)
		s.recordError(os.MkdirAll(cgroup, 0o755), "create cgroup")
		s.recordError(os.Mkdir(at, 0o755), "mount point of cgroup hierarchy %s", h.dir)
		s.recordError(unix.Mount(cgroup, at, "", unix.MS_BIND, ""), "mount cgroup %s", cgroup)
		s.mount("", at, restrict, "")
		for _, name := range h.links {
			s.recordError(os.Symlink(h.dir, filepath.Join(target, name)), "link to cgroup hierarchy %s", h.dir)
		}
	}
	s.mount("", target, flags|unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "")
}
