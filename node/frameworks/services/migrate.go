package services

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"muster/node/frameworks/app"
)

// noIndex is the temporary index of an instance that was stored by a release without instance indexes. assignIndexes
// replaces it with a real index.
const noIndex = -1

// assignIndexes assigns an index to each instance of a service that has no index yet. The instances are not restarted.
//
// Running instances get the lowest indexes, oldest first. Instances without a task follow, most recently used first.
// This order ensures that a long-unused volume never replaces a volume that was in use.
func (s *Scheduler) assignIndexes(sv *Service) {
	type key struct {
		outgoing bool // the instance is being replaced; without volumes, it may share an index
		index    int
	}
	outgoing := func(i *Instance) bool {
		current := sv.Active != nil && i.Config == sv.Active.VersionInfo.LastConfigChange
		return !i.resident() && (!current || i.Failing || !i.Killed.IsZero() || !i.Unreachable.IsZero())
	}
	used, pending := map[key]bool{}, []*Instance(nil)
	for _, i := range sv.Instances {
		if i.Index == noIndex {
			pending = append(pending, i)
		} else if !i.vacant() {
			used[key{outgoing(i), i.Index}] = true
		}
	}
	slices.SortFunc(pending, compareSeniority)
	next := map[bool]int{}
	for _, i := range pending {
		if outgoing(i) {
			continue
		}
		for used[key{false, next[false]}] {
			next[false]++
		}
		i.Index, used[key{false, next[false]}] = next[false], true
	}
	// Give the free indexes to the instances that are being replaced. An index is free if the replacement for its
	// instance has not started yet.
	wanted, free, shared := 0, []int(nil), []int(nil)
	if sv.Active != nil {
		wanted = sv.Active.Instances
	}
	for index := 0; index < wanted && len(pending) > 0; index++ {
		switch {
		case used[key{true, index}]:
		case !used[key{false, index}]:
			free = append(free, index)
		case !sv.Active.IsResident():
			shared = append(shared, index)
		}
	}
	free, beyond := append(free, shared...), wanted
	for _, i := range pending {
		if i.Index == noIndex && len(free) > 0 {
			i.Index, free = free[0], free[1:]
		}
		for ; i.Index == noIndex; beyond++ {
			if !used[key{false, beyond}] && !used[key{true, beyond}] {
				i.Index = beyond
			}
		}
		// Earlier releases did not restart instances when a readiness check was added, so those instances never report
		// a readiness result.
		if at := slices.IndexFunc(sv.versions, func(a *app.App) bool { return a.Version == i.Version }); at >= 0 {
			i.Ready = i.Ready || len(sv.versions[at].ReadinessChecks) == 0
		}
		s.storeInstance(i)
	}
}

// compareSeniority orders instances by priority for index assignment. Earlier instances get lower indexes.
func compareSeniority(a, b *Instance) int {
	rank := func(i *Instance) int {
		switch {
		case i.Dormant:
			return 2
		case !i.Killed.IsZero():
			return 1
		}
		return 0
	}
	age := a.Staged.Compare(b.Staged)
	if a.Dormant {
		age = -age
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), age, cmp.Compare(a.Task, b.Task))
}

// InstanceIndexes reads the scheduler's stored entries and returns the instance index of each task, by task ID. The
// stored entries are the only source for tasks that an earlier release started, because those tasks have no index
// label.
func InstanceIndexes(entries map[string][]byte) map[string]int {
	out := map[string]int{}
	for key, value := range entries {
		i := Instance{Index: noIndex}
		if !strings.HasPrefix(key, instanceKeys) || json.Unmarshal(value, &i) != nil || i.Index == noIndex {
			continue // the scheduler reports entries that it cannot read
		}
		for _, task := range i.taskIDs() {
			out[task] = i.Index
		}
	}
	return out
}
