package cgroup

import (
	"os"

	"muster/telemetry"
)

// The working set is the memory that cannot be reclaimed immediately: total usage minus the inactive file cache.

func (g *Group) readMemory2(f *fileReader, s *telemetry.Sample) {
	total, ok := f.number(g.memory, "memory.current")
	if !ok {
		return
	}
	kv := f.keyed(g.memory, "memory.stat")
	s.MemTotal, s.MemRSS, s.MemCache = total, kv["anon"], kv["file"]
	s.MemMapped, s.MemUnevictable = kv["file_mapped"], kv["unevictable"]
	s.MemWorkingSet = saturatingSub(total, kv["inactive_file"])
	s.MemTotalPeak, _ = f.number(g.memory, "memory.peak")
	s.MemSwap, _ = f.number(g.memory, "memory.swap.current")
	s.MemLimit, _ = f.number(g.memory, "memory.max") // "max" parses as 0, which means no limit
	s.MajorFlt, s.MinorFlt = kv["pgmajfault"], saturatingSub(kv["pgfault"], kv["pgmajfault"])
	s.MemFaults, s.MemHugeFaults = kv["pgfault"], kv["thp_fault_alloc"]
	// Before Linux 5.9, only file pages refault, and the name has no suffix.
	s.MemRefaulted = (kv["workingset_refault_file"] + kv["workingset_refault"]) * pageSize
	s.OOMKills = f.keyed(g.memory, "memory.events")["oom_kill"]
}

func (g *Group) readMemory1(f *fileReader, s *telemetry.Sample) {
	total, ok := f.number(g.memory, "memory.usage_in_bytes")
	if !ok {
		return
	}
	kv := f.keyed(g.memory, "memory.stat")
	s.MemTotal, s.MemRSS, s.MemCache = total, kv["total_rss"], kv["total_cache"]
	s.MemMapped, s.MemUnevictable = kv["total_mapped_file"], kv["total_unevictable"]
	s.MemWorkingSet = saturatingSub(total, kv["total_inactive_file"])
	s.MemTotalPeak, _ = f.number(g.memory, "memory.max_usage_in_bytes")
	s.MemSwap = kv["total_swap"]
	if limit, ok := f.number(g.memory, "memory.limit_in_bytes"); ok && limit < unlimited1 {
		s.MemLimit = limit
	}
	s.MajorFlt, s.MinorFlt = kv["total_pgmajfault"], saturatingSub(kv["total_pgfault"], kv["total_pgmajfault"])
	if s.MemFaults = kv["total_pgfault"]; s.MemTotalPeak > s.MemWorkingSet+minHiddenSpike {
		s.MemHugeFaults = f.keyed("/proc", "vmstat")["thp_fault_alloc"]
	}
	s.MemRefaulted = refaultedBytes1(kv["total_workingset_refault_file"])
	s.OOMKills = f.keyed(g.memory, "memory.oom_control")["oom_kill"]
}

var pageSize = uint64(os.Getpagesize())

// refaultedBytes1 converts the refault counter of cgroup v1, which some kernels print in pages and others in bytes.
// A number of pages that happens to be a multiple of the page size makes one sample too low, but none is too high.
// Linux: mm/memcontrol.c, memcg_page_state_output_unit.
func refaultedBytes1(n uint64) uint64 {
	if n%pageSize == 0 {
		return n
	}
	return n * pageSize
}

// minHiddenSpike saves reading /proc/vmstat for containers whose peak leaves no room for a spike that matters.
const minHiddenSpike = 8 << 20

// unlimited1 is the threshold above which a cgroup v1 memory limit means "no limit". A threshold is needed because the
// kernel has no fixed value for "no limit". It reports the largest multiple of the page size instead.
const unlimited1 = 1 << 62

func saturatingSub(a, b uint64) uint64 {
	if b > a {
		return 0
	}
	return a - b
}
