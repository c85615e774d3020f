package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// QuotaCost returns what one instance counts towards a group's quota: the larger of each request and its limit, and
// the persistent volumes. Revocable resources count like others. A default limit does not count; see LimitsUnder.
func QuotaCost(a *definition.App) (cost tenant.Amounts) {
	for n, need := range needs(a, false) {
		cost[n] = need.milli
	}
	for _, v := range persistent(a) {
		cost = cost.Add(tenant.NewAmounts(0, 0, v.Size, 0))
	}
	for _, c := range Containers(a) {
		limits := cmp.Or(c.ResourceLimits, &definition.Limits{})
		cost = cost.Add(tenant.NewAmounts(burst(c.Resources.CPUs, limits.CPUs), burst(c.Resources.Mem, limits.Mem), 0, 0))
	}
	return cost
}

// burst returns by how much a finite limit exceeds a request.
func burst(request float64, limit *definition.Limit) float64 {
	if limit == nil || *limit == definition.Unlimited {
		return 0
	}
	return max(0, float64(*limit)-request)
}

// Containers returns the requests and limits of each container of an app or pod.
func Containers(a *definition.App) []definition.PodContainer {
	if a.Pod != nil {
		return a.Pod.Containers
	}
	return []definition.PodContainer{{Resources: definition.Amounts{CPUs: a.CPUs, Mem: a.Mem}, ResourceLimits: a.ResourceLimits}}
}

// checkBounded returns an error if a definition requests no CPUs or memory although the group's quota limits them. Its
// tasks would have no limit, and would use none of the quota.
func checkBounded(quotas tenant.Quotas, a *definition.App) error {
	var fields []string
	var group string
	check := func(name string, request float64) {
		limiting, inQuota := quotas.Limiting(name)
		if inQuota && milli(request) == 0 && !slices.Contains(fields, name) {
			fields = append(fields, name)
			group = limiting.ID
		}
	}
	for _, c := range Containers(a) {
		check("cpus", c.Resources.CPUs)
		check("mem", c.Resources.Mem)
	}

	if fields == nil {
		return nil
	}
	return fmt.Errorf("%s: no limit, although group %s has a quota (set a number above 0)",
		strings.Join(fields, " and "), group)
}

func isUnlimited(limit *definition.Limit) bool { return limit != nil && *limit == definition.Unlimited }

// QuotasOf returns the quotas that cover a service or job.
func (p Policy) QuotasOf(path string) tenant.Quotas { return p.Directory().Settings.QuotasOf(path) }

// HasQuota reports whether a quota covers a service or job.
func (p Policy) HasQuota(path string) bool { return len(p.QuotasOf(path)) > 0 }

// ChargeQuota takes resources for new tasks of a definition from its group's quota, or returns why they must wait.
func (p Policy) ChargeQuota(account tenant.Account, a *definition.App, more tenant.Amounts) error {
	if more == (tenant.Amounts{}) {
		return nil
	}
	quotas := p.QuotasOf(account.Path)
	if err := checkBounded(quotas, a); err != nil {
		return err
	}
	return p.Ledger.Charge(quotas, account, more)
}
