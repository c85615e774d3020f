package telemetry

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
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
func (m Machine) WithinCgroup(cgroup string) Machine { return m.withinCgroup("/sys/fs/cgroup", cgroup) }

func (m Machine) withinCgroup(root, cgroup string) Machine {
	physical := m.MemTotal
	for _, files := range memoryVersions {
		for at := filepath.Join("/", cgroup); ; at = filepath.Dir(at) {
			limit, available, ok := files.read(filepath.Join(root, files.mount, at), physical)
			if ok && available < m.MemAvailable {
				m.MemTotal, m.MemAvailable = limit, available
			}
			if at == "/" {
				break
			}
		}
	}
	return m
}

// read returns a cgroup's memory limit and the memory that is still available under the limit. The result ok is true
// only if the limit is below the machine's physical memory.
func (f memoryFiles) read(dir string, physical uint64) (limit, available uint64, ok bool) {
	limit, err := readNumber(filepath.Join(dir, f.limit)) // fails for "max"
	if err != nil || limit == 0 || limit >= physical {
		return 0, 0, false
	}
	used, err := readNumber(filepath.Join(dir, f.usage))
	stat, statErr := os.ReadFile(filepath.Join(dir, "memory.stat"))
	if err != nil || statErr != nil {
		return 0, 0, false // the cgroup was just removed
	}
	for line := range strings.Lines(string(stat)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if cache, err := strconv.ParseUint(value, 10, 64); err == nil && name == f.reclaimable {
			used -= min(used, cache)
		}
	}
	return limit, limit - min(limit, used), true
}

func readNumber(path string) (uint64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
}
