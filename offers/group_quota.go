package offers

import (
	"slices"
	"time"

	"muster/offers/acl"
	"muster/offers/allocator"
	"muster/offers/core/cluster"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/tenant"
)

// A group's quota covers its services, jobs and frameworks. The master counts the frameworks, and receives the rest as
// BuiltInUsage. It offers a group only what is left. It checks each launch again, because a service may have taken the
// quota in the meantime, and because limits count too.

// groupAccount adds up the frameworks in one group with settings.
type groupAccount struct {
	used, offered tenant.Usage
	frameworks    []string // those for which these are the innermost settings
}

// groupAccounts returns the accounts by the ID of the settings. Groups without settings have the key "".
func (m *Master) groupAccounts() map[string]groupAccount {
	if len(m.GroupFrameworks) == 0 {
		return nil
	}
	all := map[string]groupAccount{}
	for group, frameworks := range m.GroupFrameworks {
		enclosing := m.Tenants.Settings.Enclosing(tenant.PathOfFrameworks(group))
		if len(enclosing) == 0 {
			enclosing = []tenant.Settings{{}}
		}
		for i, settings := range enclosing {
			a := all[settings.ID]
			for f := range frameworks {
				if i == len(enclosing)-1 {
					a.frameworks = append(a.frameworks, f.ID)
				}
				a.offered = a.offered.Add(tenant.UsageOf(f.Offered))
				a.used = a.used.Add(tenant.UsageOf(f.Used)).Add(f.Burst).
					Add(tenant.Usage{Incomplete: f.FromEarlierLeader && len(m.Recovered) > 0})
			}
			all[settings.ID] = a
		}
	}
	return all
}

// builtInWait is how long services and jobs wait for a new leader to count their group's frameworks. A dead machine must
// not block them for long. Frameworks wait for all agents, because many take whatever they are offered.
const builtInWait = 10 * time.Second

// GroupUsage returns what the frameworks of each group with settings use. If such a group has a quota, its frameworks
// get no offers until the caller has passed BuiltInUsage for it.
func (m *Master) GroupUsage() map[string]tenant.Usage {
	usage := map[string]tenant.Usage{}
	for id, a := range m.groupAccounts() {
		if id != "" {
			a.used.Incomplete = a.used.Incomplete && m.Now.Sub(m.Config.Elected).Abs() < builtInWait
			usage[id] = a.used
		}
	}
	return usage
}

// totalUsage adds a group's services and jobs to the usage of its account.
func (m *Master) totalUsage(group string, a groupAccount) tenant.Usage {
	builtIn, known := m.builtInUsage[group]
	return a.used.Add(builtIn).Add(tenant.Usage{Incomplete: !known})
}

// updateBudgets passes to the allocator what each group may still be offered.
func (m *Master) updateBudgets() {
	accounts := m.groupAccounts()
	for _, id := range cluster.SortedKeys(accounts) {
		path := tenant.PathOfFrameworks(id)
		settings, _ := m.Tenants.Settings.Find(path)
		budget := allocator.Budget{Pools: settings.Pools}
		for _, group := range m.Tenants.Settings.QuotasOf(path) {
			a := accounts[group.ID]
			used := m.totalUsage(group.ID, a)
			budget.Paused = budget.Paused || used.Incomplete
			budget.Ordinary = budget.Ordinary.Min(group.Quota.Remaining(used.Ordinary.Add(a.offered.Ordinary)))
			budget.Revocable = budget.Revocable.Min(group.Quota.Remaining(used.Total().Add(a.offered.Revocable)))
		}
		slices.Sort(accounts[id].frameworks)
		m.Allocator.SetBudget(accounts[id].frameworks, budget)
	}
}

// checkGroupQuota returns an error if the quota of the framework's group is too small for tasks. executor holds the
// resources of an executor that would start with them.
func (x *acceptance) checkGroupQuota(executor resource.Set, tasks ...*task.Prepared) error {
	if x.rules == nil || len(x.rules.Quota) == 0 {
		return nil
	}
	more := tenant.UsageOf(executor)
	for _, t := range tasks {
		more = more.Add(tenant.UsageOf(t.Resources)).Add(tenant.Burst(t.Resources, t.Info.GetLimits(), 1))
	}
	return x.m.checkFrameworkUsage(x.rules.Group, more, x.m.groupAccounts())
}

// checkFrameworkUsage returns an error if a quota does not allow the frameworks of a group to use more.
func (m *Master) checkFrameworkUsage(group string, more tenant.Usage, accounts map[string]groupAccount) error {
	for _, limiting := range m.Tenants.Settings.QuotasOf(tenant.PathOfFrameworks(group)) {
		if err := limiting.CheckUsage(m.totalUsage(limiting.ID, accounts[limiting.ID]), more); err != nil {
			return err
		}
	}
	return nil
}

// checkRequestedQuota returns an error if the quota of a framework's group allows none of its requests.
func (m *Master) checkRequestedQuota(f *cluster.Framework) (err error) {
	group := acl.GroupOf(f.Info)
	if group == "" {
		return nil
	}
	accounts := m.groupAccounts()
	for _, request := range f.Requests {
		err = m.checkFrameworkUsage(group, tenant.UsageOf(resource.Of(request.GetResources()...)), accounts)
		if err == nil {
			return nil
		}
	}
	return err
}
