package runc

import (
	"math"
	"strconv"
	"strings"

	"muster/isolate"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

// minMemory is the least hard limit: the container's setup itself runs in it.
// Mesos: src/slave/containerizer/mesos/isolators/cgroups/constants.hpp.
const minMemory = 32 << 20

// limits follows Mesos: CPU time is shared by request and capped only by an
// explicit limit, or by the request where the operator wants that; memory is capped by its limit, or else by its request.
func (d *Driver) limits(spec isolate.Spec) state.Limits {
	l := state.Limits{CPUIdle: spec.Revocable, Pids: d.cfg.Pids, CPUs: list(d.cfg.CPUs), Mems: list(d.cfg.Mems)}
	l.Lent = spec.Revocable || spec.Resources.Revocable().Scalar("mem") > 0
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
		l.Memory, l.MemorySet = 0, 0 // it is within its parent's limit
	}
	l.NoSwap = d.noSwap && l.Memory > 0
	return l
}

// list writes numbers as the kernel reads sets of CPUs.
func list(numbers []int) string {
	var text []string
	for _, n := range numbers {
		text = append(text, strconv.Itoa(n))
	}
	return strings.Join(text, ",")
}

// endless is more CPUs, and MB, than any machine has: the kernel takes no such quota.
const endless = 1 << 27

func finite(limits map[string]float64, name string) (float64, bool) {
	v, ok := limits[name]
	return v, ok && v < endless
}
