package rules

import (
	"maps"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/offers/allowlist"
)

// LimitsEgress reports whether the group of a service or job has egress rules.
func LimitsEgress(m *netmap.Map, workload string) bool {
	_, group := m.GroupOf(workload)
	return len(group.Egress) > 0
}

// EgressList returns the destinations that a group's egress rules allow. The leader has validated them, so they are
// unreadable only if they are of a later release. They then allow nothing.
func EgressList(g netmap.Group) allowlist.List {
	list, _ := allowlist.Parse(g.Egress)
	return list
}

// limitedContainers holds the path of the service or job of each container that has egress rules, by container ID.
type limitedContainers map[string]string

// update keeps a container for as long as it has an address, because a sidecar can use that after the task has exited.
func (l limitedContainers) update(m *netmap.Map, tasks []LocalTask, hasAddress func(container string) bool) {
	maps.DeleteFunc(l, func(container, path string) bool { return !LimitsEgress(m, path) || !hasAddress(container) })
	for _, t := range tasks {
		if LimitsEgress(m, t.Path) {
			l[t.Container] = t.Path
		}
	}
}

func (c converter) egress() (out []cluster.Egress) {
	byGroup := map[string][]string{}
	for _, container := range slices.Sorted(maps.Keys(c.limited)) {
		id, _ := c.GroupOf(c.limited[container])
		byGroup[id] = append(byGroup[id], container)
	}
	for _, id := range slices.Sorted(maps.Keys(byGroup)) {
		out = append(out, cluster.Egress{Containers: byGroup[id], Allowed: EgressList(*c.Groups[id])})
	}
	return out
}
