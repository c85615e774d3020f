package state

import "path/filepath"

// OOM returns how often the kernel killed a process of the container for its
// memory limit, and the most memory it used, in bytes. Both are 0 if unknown.
func OOM(cgroups map[string]string) (kills, peak uint64) {
	killed, most := MemoryFiles(cgroups)
	return field(killed, "oom_kill"), field(most, "")
}

// MemoryFiles names the files that OOM reads: the line "oom_kill" of the one, and the other.
func MemoryFiles(cgroups map[string]string) (kills, peak string) {
	if dir, ok := cgroups["memory"]; ok {
		return filepath.Join(dir, "memory.oom_control"), filepath.Join(dir, "memory.max_usage_in_bytes")
	}
	return filepath.Join(cgroups[""], "memory.events"), filepath.Join(cgroups[""], "memory.peak")
}
