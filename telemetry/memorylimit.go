package telemetry

import (
	"path/filepath"
	"strconv"
	"strings"

	"muster/telemetry/kernelfile"
)

// memoryFiles names the memory controller's files in one version of cgroups.
type memoryFiles struct{ mount, limit, usage, reclaimable string }

var memoryVersions = []memoryFiles{
	{"", "memory.max", "memory.current", "inactive_file"},
	{"memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"},
}

// WithinCgroup returns m with its memory values adjusted to the limits of a cgroup. The cgroup or one of its ancestors
// may have a limit that leaves less memory available than the machine has. That limit then replaces the machine's
// memory, because the kernel's OOM killer acts at the limit. A cgroup that does not exist has no limit.
//
// The usage of the given siblings counts toward the limit of cgroup, although the kernel does not enforce that.
func (m Machine) WithinCgroup(cgroup string, siblings ...string) Machine {
	return m.withinCgroup("/sys/fs/cgroup", cgroup, siblings...)
}

func (m Machine) withinCgroup(root, cgroup string, siblings ...string) Machine {
	physical, cgroup := m.MemTotal, filepath.Join("/", cgroup)
	for _, files := range memoryVersions {
		mount := filepath.Join(root, files.mount)
		for at := cgroup; ; at = filepath.Dir(at) {
			limit, err := readNumber(filepath.Join(mount, at, files.limit)) // fails for "max"
			if err == nil && limit > 0 && limit < physical {
				used := files.workingSet(filepath.Join(mount, at))
				if at == cgroup {
					for _, sibling := range siblings {
						used += files.workingSet(filepath.Join(mount, sibling))
					}
				}
				if available := limit - min(limit, used); available < m.MemAvailable {
					m.MemTotal, m.MemAvailable = limit, available
				}
			}
			if at == "/" {
				break
			}
		}
	}
	return m
}

// workingSet returns the memory of a cgroup that cannot be reclaimed immediately, or 0 if the cgroup does not exist.
func (f memoryFiles) workingSet(dir string) uint64 {
	used, err := readNumber(filepath.Join(dir, f.usage))
	stat, statErr := kernelfile.Read(filepath.Join(dir, "memory.stat"))
	if err != nil || statErr != nil {
		return 0
	}
	for line := range strings.Lines(stat) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if cache, err := strconv.ParseUint(value, 10, 64); err == nil && name == f.reclaimable {
			used -= min(used, cache)
		}
	}
	return used
}

func readNumber(path string) (uint64, error) {
	text, err := kernelfile.Read(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(text), 10, 64)
}
