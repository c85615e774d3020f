package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/google/pprof/profile"
)

// parts assigns functions to the parts of the leader by the prefixes of their names. The first match counts. Shared
// libraries, such as offers/resource and encoding/json, are not listed, so their cost belongs to their caller.
var parts = []struct {
	name     string
	prefixes []string
}{
	{"gc", []string{"runtime.gcBgMarkWorker", "runtime.gcAssistAlloc", "runtime.bgsweep", "runtime.bgscavenge"}},
	{"go-scheduler", []string{"runtime.mcall", "runtime.sysmon"}},
	{"profiler", []string{"runtime/pprof.", "muster/telemetry/profiling."}},
	{"placement", []string{"muster/node/frameworks/placement", "muster/node/frameworks/agents"}},
	{"storage", []string{"muster/node/frameworks/storage", "muster/node/volumes"}},
	{"runner", []string{"muster/node/frameworks/runner", "muster/node/frameworks/builtin"}},
	{"api", []string{"muster/node/frameworks/services/marathon", "muster/node/api", "net/http."}},
	{"services", []string{"muster/node/frameworks/services"}},
	{"allocator", []string{"muster/offers/allocator"}},
	{"view", []string{"muster/offers/view"}},
	{"master", []string{"muster/offers/core", "muster/node/master"}},
	{"raft", []string{"muster/consensus", "muster/offers/registry", "github.com/hashicorp/raft"}},
	{"network-map", []string{"muster/node/network"}},
	{"agent-links", []string{"muster/node/link"}},
	{"secrets", []string{"muster/node/secrets"}},
	{"monitoring", []string{"muster/node/monitoring", "muster/node/problems", "muster/node/fleet", "muster/telemetry"}},
	{"mesh", []string{"muster/p2p", "muster/node/peers", "github.com/libp2p/", "github.com/quic-go/"}},
}

// partOf returns the part of the innermost function of a stack that belongs to one.
func partOf(stack []*profile.Location) string {
	for _, location := range stack {
		for _, line := range location.Line {
			matches := func(prefix string) bool { return strings.HasPrefix(line.Function.Name, prefix) }
			for _, part := range parts {
				if slices.ContainsFunc(part.prefixes, matches) {
					return part.name
				}
			}
		}
	}
	return "other"
}

// sumByPart adds up one type of a profile's samples, such as "cpu", for each part.
func sumByPart(file, sampleType string) (map[string]int64, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	p, err := profile.ParseData(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	index, err := p.SampleIndexByName(sampleType)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	sums := map[string]int64{}
	for _, s := range p.Sample {
		sums[partOf(s.Location)] += s.Value[index]
	}
	return sums, nil
}

// recordParts records the leader's CPU time and allocations per instance for each part, from the profiles of the
// running phase.
func (r *rig) recordParts(instances float64) error {
	file := r.profileFile("leader")
	cpu, err := sumByPart(file+".cpu", "cpu")
	if err != nil {
		return err
	}
	allocated, err := sumByPart(file+".heap", "alloc_space")
	if err != nil {
		return err
	}
	earlier, err := sumByPart(file+".base", "alloc_space")
	if err != nil {
		return err
	}
	for part, bytes := range earlier {
		allocated[part] -= bytes
	}

	r.recordDescending("part-cpu/", cpu, 1e6*instances, "ms")
	r.recordDescending("part-allocated/", allocated, 1e3*instances, "kB")
	return nil
}

func (r *rig) recordDescending(prefix string, sums map[string]int64, divisor float64, unit string) {
	descending := func(a, b string) int { return cmp.Compare(sums[b], sums[a]) }
	for _, part := range slices.SortedFunc(maps.Keys(sums), descending) {
		if sums[part] > 0 {
			r.record(prefix+part, float64(sums[part])/divisor, unit)
		}
	}
}
