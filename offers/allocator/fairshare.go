package allocator

import (
	"cmp"
	"slices"

	"muster/offers/resource"
)

// Competitor is a group or a top-level role.
type Competitor struct {
	Name    string
	Weight  float64
	Share   float64 // dominant share of the cluster's non-revocable resources
	Used    resource.Quantities
	Waiting bool // it has needs, or a framework that has not suppressed its offers

	// Only Shares sets these fields.
	Requests []resource.Quantities // the next task of each framework that has made a request
	Held     []string              // IDs of the agents that are held for its waiting tasks

	counted float64 // Share without the part that a role's share already contains
}

// Competitors is a snapshot of the top level of the DRF order.
type Competitors []Competitor

// FairShare returns the dominant share that DRF gives a competitor if it has enough work. The capacity that others do
// not wait for is divided by weight. The competitor need not be in the list.
func (all Competitors) FairShare(c Competitor) float64 { return c.Weight * all.sharePerWeight(c) }

// sharePerWeight is FairShare divided by the weight. It is the same for all waiting competitors.
func (all Competitors) sharePerWeight(waiting Competitor) float64 {
	left, weights := 1.0, waiting.Weight
	for _, c := range all {
		if c.Name != waiting.Name {
			weights += c.Weight
		}
	}
	for _, c := range all { // in ascending order of weighted shares
		if !c.Waiting && c.Name != waiting.Name && c.counted/c.Weight <= left/weights {
			left, weights = left-c.counted, weights-c.Weight
		}
	}
	return left / weights
}

// Shares returns the groups and top-level roles that use resources, wait for some, or have a weight.
func (a *Allocator) Shares() Competitors {
	all := a.competitors()
	byName := make(map[string]*Competitor, len(all))
	for i := range all {
		byName[all[i].Name] = &all[i]
	}
	for _, c := range a.waiting {
		if to := byName[c.under.top().name]; c.in != nil {
			if c.base == nil {
				to.Requests = append(to.Requests, c.waiting.needs[0].Resources)
			}
			for _, ag := range slices.Concat(c.waiting.held, c.waiting.extra) {
				to.Held = append(to.Held, ag.id)
			}
		}
	}
	return all
}

func (a *Allocator) competitors() (all Competitors) {
	total := a.ordinary.Without(a.cfg.ExcludeFromFairness...)
	merged := a.mergedUsage()
	for _, r := range a.roles {
		if r.parent != a.root {
			continue
		}
		used := r.below.allocated.Sub(r.usage.inGroups).Sub(r.usage.offered)
		inRoles := r.usage.inRoles
		if isGroup(r.name) {
			inRoles = inRoles.Sub(merged[r])
		} else {
			used = used.Sub(merged[r])
		}
		counted := used.Sub(inRoles)

		c := Competitor{Name: r.name, Weight: r.below.weight, Used: used}
		c.Share, c.counted = used.DominantShare(&total), counted.DominantShare(&total)
		r.each(func(client *client) {
			c.Waiting = c.Waiting || client.base != nil || client.framework.kind == OtherTasks
		})
		all = append(all, c)
	}
	slices.SortFunc(all, func(x, y Competitor) int {
		return cmp.Or(cmp.Compare(x.counted/x.Weight, y.counted/y.Weight), cmp.Compare(x.Name, y.Name))
	})
	return all
}

// deficits returns by how much each waiting competitor is below its fair share. It omits the others.
func (a *Allocator) deficits() map[string]float64 {
	all, below, level := a.competitors(), map[string]float64{}, 0.0
	for _, c := range all {
		if !c.Waiting {
			continue
		}
		if level == 0 {
			level = all.sharePerWeight(c)
		}
		const roundingError = 1e-9
		if deficit := level*c.Weight - c.Share; deficit > roundingError {
			below[c.Name] = deficit
		}
	}
	return below
}
