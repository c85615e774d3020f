package groups

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/offers/allocator"
	"muster/offers/tenant"
)

// withShares adds the fair shares to a list of groups, and the visible groups without settings that have deployers or
// tasks.
func (f *Feature) withShares(
	ctx context.Context, list []tenant.Status, visible func(string) bool,
) ([]tenant.Status, error) {
	demand, err := f.cfg.Demand(ctx)
	if err != nil {
		return nil, err
	}
	competitors, ok := f.cfg.Shares()
	if !ok {
		return nil, feature.Errorf(http.StatusServiceUnavailable, "the leader is busy: try again")
	}
	tenants, waiting, byName := f.Directory(), map[string][]placement.Demand{}, map[string]allocator.Competitor{}
	for _, d := range demand {
		if group := tenants.ShareOf(d.Path); d.App != nil && d.Tasks > 0 {
			waiting[group], byName[group] = append(waiting[group], d), allocator.Competitor{Name: group, Weight: 1}
		}
	}
	for _, id := range tenants.Tenants {
		group := tenants.ShareOf(tenant.PathOfFrameworks(id))
		byName[group] = allocator.Competitor{Name: group, Weight: 1}
	}
	for _, c := range competitors {
		byName[c.Name] = c
	}
	for id, c := range byName {
		if _, listed := tenants.Settings[id]; !listed && id != tenant.Ungrouped && strings.HasPrefix(id, "/") && visible(id) {
			used := tenant.AmountsOf(c.Used).ByName()
			list = append(list, tenant.Status{
				ID: id, Used: used, Implicit: true,
				IsolatedByDefault: tenants.IsIsolatedByDefault(id),
			})
		}
	}
	for i, g := range list {
		if g.Nested && tenants.ShareOf(tenant.PathOfFrameworks(g.ID)) != g.ID {
			continue // it competes as a part of an enclosing group
		}
		c := byName[g.ID]
		c.Name, c.Weight = g.ID, g.ShareWeight()
		wait := f.waitOf(tenants.Settings, c, waiting[g.ID])
		list[i].Share = &tenant.Share{Used: c.Share, Fair: competitors.FairShare(c), Waiting: wait}
	}
	slices.SortFunc(list, func(a, b tenant.Status) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}

// waitOf summarizes a group's waiting tasks, or returns nil if it has none.
func (f *Feature) waitOf(all tenant.Groups, c allocator.Competitor, demand []placement.Demand) *tenant.Wait {
	var w tenant.Wait
	var sum tenant.Amounts
	for _, d := range demand {
		w.Tasks, sum = w.Tasks+d.Tasks, sum.Add(d.Resources())
		if !d.App.Revocable && f.Ledger().Check(all.QuotasOf(d.Path), placement.QuotaCost(d.App)) != nil {
			w.ForQuota += d.Tasks
		}
	}
	for _, requested := range c.Requests {
		w.Tasks, sum = w.Tasks+1, sum.Add(tenant.AmountsOf(requested))
	}
	if w.Tasks == 0 {
		return nil
	}
	for _, agent := range c.Held {
		w.HeldNodes = append(w.HeldNodes, f.cfg.Hostname(agent))
	}
	slices.Sort(w.HeldNodes)
	w.Resources = sum.ByName()
	return &w
}
