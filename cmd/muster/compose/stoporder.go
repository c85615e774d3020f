package compose

import (
	"slices"

	"muster/cmd/muster/compose/translate"
)

// stopOrder divides services and jobs into groups that stop one after the other, in reverse order of depends_on. Jobs
// are in the first group.
func (d *deployed) stopOrder() (groups []*deployed) {
	if len(d.jobs) > 0 {
		groups = append(groups, &deployed{jobs: d.jobs})
	}
	for rest := (&deployed{services: d.services}); len(rest.services) > 0; {
		var needed []string
		for _, a := range rest.services {
			needed = append(needed, translate.SplitLabel(a.Labels[translate.DependsOnLabel])...)
		}
		next := rest.where(func(id string, _ map[string]string) bool { return !slices.Contains(needed, id) })
		if len(next.services) == 0 { // services from different versions of the file can form a cycle
			next = rest
		}
		groups = append(groups, next)
		rest = rest.where(func(id string, _ map[string]string) bool { return next.service(id) == nil })
	}
	return groups
}
