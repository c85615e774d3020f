package placement

import (
	"sort"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// Demand is a number of tasks that wait for resources.
type Demand struct {
	Path  string // of the service or job
	App   *definition.App
	Tasks int
}

// NewNodeDemand returns the tasks that new temporary nodes could run. It omits those that exceed their group's quota,
// need volumes, or want only idle resources.
func (p Policy) NewNodeDemand(all []Demand) (out []Demand) {
	planned := map[string]tenant.Amounts{} // by group
	for _, d := range all {
		if d.App == nil || d.App.Revocable || d.App.IsGlobal() || storesDataOnNode(d.App) {
			continue
		}
		quotas, cost := p.QuotasOf(d.Path), QuotaCost(d.App)
		for _, group := range quotas {
			used := p.Ledger.UsedWithoutRevocable(group.ID).Add(planned[group.ID])
			d.Tasks = sort.Search(d.Tasks, func(n int) bool { return group.CheckQuota(used, cost.Times(n+1)) != nil })
		}
		for _, group := range quotas {
			planned[group.ID] = planned[group.ID].Add(cost.Times(d.Tasks))
		}
		if d.Tasks > 0 {
			out = append(out, d)
		}
	}
	return out
}

// Resources returns what the tasks request together.
func (d Demand) Resources() (sum tenant.Amounts) {
	for n, need := range needs(d.App, false) {
		sum[n] = need.milli
	}
	return sum.Times(d.Tasks)
}
