package runc

import (
	"math"
	"strconv"
	"strings"

	"muster/isolate"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

// minMemory is the minimum hard memory limit. The container's setup also has to run within the limit.
// Mesos: src/slave/containerizer/mesos/isolators/cgroups/constants.hpp.
const minMemory = 32 << 20

// setupThreads is added to a container's own process limit, because the limit also applies to the setup process.
const setupThreads = 16

// maxPids returns the node's limit on the processes and threads of a container.
func (d *Driver) maxPids(spec isolate.Spec) int64 {
	const defaultPids, maxHighPids = 4096, 32768 // a few leaking containers must not exhaust the common limit
	switch {
	case d.cfg.Pids != 0:
		return d.cfg.Pids
	case spec.HighLimits:
		return max(defaultPids, min(int64(d.highPids), maxHighPids))
	}
	return defaultPids
}

// limits computes a container's cgroup settings as Mesos does. CPU shares follow the request. CPU time is capped by an
// explicit limit, or by the request if Config.CapCPU is set. Memory is capped by its limit, or else by its request.
func (d *Driver) limits(spec isolate.Spec) state.Limits {
	l := state.Limits{CPUIdle: spec.Revocable, Pids: d.maxPids(spec), Mems: formatCPUSet(d.cfg.Mems)}
	if spec.PidsLimit > 0 && (l.Pids < 0 || spec.PidsLimit+setupThreads < l.Pids) {
		l.Pids = spec.PidsLimit + setupThreads
	}
	l.Lent = spec.Revocable || spec.Resources.Revocable().Scalar("mem") > 0
	l.Overcommitted = spec.Overcommitted
	cpus := spec.Resources.Scalar("cpus")
	l.CPUShares = max(2, uint64(cpus)*1024/1000)
	if limit, ok := finite(spec.Limits, "cpus"); ok {
		l.CPUQuota = max(minQuota, int64(math.Round(limit*state.CPUPeriod)))
	} else if _, none := spec.Limits["cpus"]; d.cfg.CapCPU && !none && cpus > 0 {
		l.CPUQuota = max(minQuota, cpus*state.CPUPeriod/resource.Milli)
	}
	request := spec.Resources.Scalar("mem") * (1 << 20) / 1000
	l.MemorySet = max(request, minMemory)
	l.Memory = l.MemorySet
	if limit, ok := finite(spec.Limits, "mem"); ok {
		l.Memory = max(int64(limit*(1<<20)), l.MemorySet)
	} else if _, none := spec.Limits["mem"]; none {
		l.Memory = -1
	} else if request == 0 && spec.Parent != "" {
		l.Memory, l.MemorySet = 0, 0 // the parent's limit applies
	}
	l.NoSwap = d.noSwap && l.Memory > 0
	return l
}

// formatCPUSet formats numbers in the kernel's cpuset list format.
func formatCPUSet(numbers []int) string {
	var text []string
	for _, n := range numbers {
		text = append(text, strconv.Itoa(n))
	}
	return strings.Join(text, ",")
}

// unlimitedThreshold is a number of CPUs, or MB of memory, that is larger than any machine has. Limits at or above it
// are treated as unlimited, because the kernel would reject such a quota.
const unlimitedThreshold = 1 << 27

func finite(limits map[string]float64, name string) (float64, bool) {
	v, ok := limits[name]
	return v, ok && v < unlimitedThreshold
}
