package state

import "path/filepath"

// ReadOOMStats returns the number of OOM kills in the container, and its peak memory usage in bytes. Both are 0 if
// unknown.
func ReadOOMStats(cgroups map[string]string) (kills, peak uint64) {
	killed, most := MemoryFiles(cgroups)
	return readField(killed, "oom_kill"), readField(most, "")
}

// MemoryFiles returns the paths of two cgroup files: the file with the "oom_kill" counter, and the file with the peak
// memory usage.
func MemoryFiles(cgroups map[string]string) (kills, peak string) {
	if dir, ok := cgroups["memory"]; ok {
		return filepath.Join(dir, "memory.oom_control"), filepath.Join(dir, "memory.max_usage_in_bytes")
	}
	return filepath.Join(cgroups[""], "memory.events"), filepath.Join(cgroups[""], "memory.peak")
}
