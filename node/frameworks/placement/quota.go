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
// the persistent volumes. Revocable resources count like others.
func QuotaCost(a *definition.App) (cost tenant.Amounts) {
	for n, need := range needs(a, false) {
		cost[n] = need.milli
	}
	for _, v := range persistent(a) {
		cost = cost.Add(tenant.NewAmounts(0, 0, v.Size, 0))
	}
	for _, c := range containerResources(a) {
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

// containerResources returns the requests and limits of each container of an app or pod.
func containerResources(a *definition.App) []definition.PodContainer {
	if a.Pod != nil {
		return a.Pod.Containers
	}
	return []definition.PodContainer{{Resources: definition.Amounts{CPUs: a.CPUs, Mem: a.Mem}, ResourceLimits: a.ResourceLimits}}
}

// checkBounded returns an error if a definition has no limit for CPUs or memory although the group's quota has one.
func checkBounded(group tenant.Settings, a *definition.App) error {
	var fields []string
	check := func(name string, request float64, limit *definition.Limit) {
		_, inQuota := group.Quota[name]
		unbounded := isUnlimited(limit) || milli(request+burst(request, limit)) == 0
		if field := "resourceLimits." + name; inQuota && unbounded && !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	for _, c := range containerResources(a) {
		l := cmp.Or(c.ResourceLimits, &definition.Limits{})
		check("cpus", c.Resources.CPUs, l.CPUs)
		check("mem", c.Resources.Mem, l.Mem)
	}

	if fields == nil {
		return nil
	}
	return fmt.Errorf("%s: no limit, although group %s has a quota (set a number; in Compose, deploy.resources.limits)",
		strings.Join(fields, " and "), group.ID)
}

func isUnlimited(limit *definition.Limit) bool { return limit != nil && *limit == definition.Unlimited }

// QuotaOf returns the settings of the group whose quota covers a service or job, if there is one.
func (p Policy) QuotaOf(path string) (_ tenant.Settings, found bool) {
	group, _ := p.Directory().Settings.Find(path)
	return group, len(group.Quota) > 0
}

// ChargeQuota takes resources for new tasks of a definition from its group's quota, or returns why they must wait.
func (p Policy) ChargeQuota(account tenant.Account, a *definition.App, more tenant.Amounts) error {
	if more == (tenant.Amounts{}) {
		return nil
	}
	group, _ := p.QuotaOf(account.Path)
	if err := checkBounded(group, a); err != nil {
		return err
	}
	return p.Ledger.Charge(group, account, more)
}
