package groups

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/offers/allocator"
	"muster/offers/registry"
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
	capacity := sync.OnceValue(f.capacity)
	for i, g := range list {
		if g.Nested && tenants.ShareOf(tenant.PathOfFrameworks(g.ID)) != g.ID {
			continue // it competes as a part of an enclosing group
		}
		c := byName[g.ID]
		c.Name, c.Weight = g.ID, g.ShareWeight()
		wait := f.waitOf(tenants.Settings, c, waiting[g.ID])
		fair := competitors.FairShare(c)
		if quota := tenants.Settings.QuotasOf(tenant.PathOfFrameworks(g.ID)).Lowest(); quota != nil {
			fair = min(fair, max(c.Share, shareOfQuota(quota, capacity())))
		}
		list[i].Share = &tenant.Share{Used: c.Share, Fair: fair, Waiting: wait}
	}
	slices.SortFunc(list, func(a, b tenant.Status) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}

// capacity returns the resources of the admitted agents, by name.
func (f *Feature) capacity() map[string]float64 {
	var agents []*registry.Agent
	f.cfg.Terms.Read(func(s *registry.State) { agents = s.SharedAgents() })
	total := map[string]float64{}
	for _, a := range agents {
		if a.GetStatus() == registry.Agent_ADMITTED {
			for _, r := range a.GetInfo().GetResources() {
				total[r.GetName()] += r.GetScalar().GetValue()
			}
		}
	}
	return total
}

// shareOfQuota returns the largest fraction of a limited resource that a quota allows. Every task needs CPUs and
// memory, so only a limit on one of those restricts the share.
func shareOfQuota(quota tenant.Quota, capacity map[string]float64) (share float64) {
	restricts := false
	for name, limit := range quota {
		if capacity[name] > 0 {
			share = max(share, limit/capacity[name])
			restricts = restricts || name == "cpus" || name == "mem"
		}
	}
	if !restricts {
		return 1
	}
	return share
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
