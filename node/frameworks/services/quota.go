package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage"
	"muster/offers/tenant"
)

// quotas charges instances and orphaned volumes to their groups.
type quotas struct {
	*state
	orphans orphanUsage
}

// indexUsage is what the instances with one index count towards their group's quota. An instance that has stopped, is
// unreachable or must leave its node passes its share on to its successor. A quota therefore never blocks a restart.
type indexUsage struct{ running, inheritable tenant.Amounts }

func (u indexUsage) total() tenant.Amounts { return u.running.Max(u.inheritable) }

// with returns the usage after the start of another instance.
func (u indexUsage) with(a *definition.App) indexUsage {
	return indexUsage{u.running.Add(placement.QuotaCost(a)), u.inheritable}
}

// quotaUsage caches the usage of a service's indexes.
type quotaUsage struct {
	byIndex map[int]indexUsage
	sum     tenant.Amounts
	stale   map[int]bool
}

func (u *quotaUsage) invalidate(index int) { setKey(&u.stale, index, true) }

func (u *quotaUsage) set(index int, next indexUsage) {
	u.sum = u.sum.Sub(u.byIndex[index].total()).Add(next.total())
	setKey(&u.byIndex, index, next)
}

func quotaAccount(id string) tenant.Account { return tenant.Account{Scheduler: Store, Path: id} }

// Policy returns the cluster's restrictions on tasks.
func (s *Scheduler) Policy() placement.Policy { return s.policy }

// loadUsage enters all stored instances in the ledger.
func (q *quotas) loadUsage() {
	usage := map[tenant.Account]tenant.Amounts{}
	for id, sv := range q.services {
		for _, i := range sv.Instances {
			i.Cost = i.QuotaCost
			if i.Cost == (tenant.Amounts{}) && i.Config != "" {
				i.Cost = sv.estimateCost(i)
			}
		}
		usage[quotaAccount(id)] = sv.countUsage()
	}
	q.policy.Ledger.Load(Store, usage)
}

// estimateCost returns the cost of an instance that has no stored cost.
func (sv *Service) estimateCost(i *Instance) tenant.Amounts {
	if at := slices.IndexFunc(sv.versions, func(a *definition.App) bool { return a.Version == i.Version }); at >= 0 {
		return placement.QuotaCost(sv.versions[at])
	}
	return placement.QuotaCost(cmp.Or(sv.definitionOf(i), &definition.App{}))
}

// recordUsage updates the ledger after a service has changed. Under a quota it also stores the instances' costs,
// because their definitions can be dropped from the history while they run.
func (q *quotas) recordUsage(sv *Service) {
	q.policy.Ledger.Set(quotaAccount(sv.id), sv.countUsage())
	if !q.policy.HasQuota(sv.id) {
		return
	}
	for _, i := range inScope(sv.scope, sv.placed) {
		if i.QuotaCost != i.Cost {
			i.QuotaCost = i.Cost
			q.storeInstance(i)
		}
	}
}

// countUsage updates sv.usage and returns the service's total.
func (sv *Service) countUsage() tenant.Amounts {
	u := &sv.usage
	if Parent(sv.id) == "/" {
		return tenant.Amounts{}
	}
	for index := range u.stale {
		u.set(index, sv.usageAt(index))
	}
	u.stale = nil
	return u.sum.Add(sv.volume.UnusedCost())
}

func (sv *Service) usageAt(index int) (u indexUsage) {
	instances := sv.placed.AtIndex[index]
	for _, i := range sv.volume.IncomingInstances() {
		if i.Index == index {
			instances = append(slices.Clip(instances), i)
		}
	}
	for _, i := range instances {
		if i.Cost == (tenant.Amounts{}) && !i.Dormant { // the task was adopted
			i.Cost = sv.estimateCost(i)
		}
		switch cost := i.Cost.Max(i.VolumeCost()); {
		case i.Vacant() && i.Exit != nil:
		case i.Dormant || !i.Unreachable.IsZero() || i.Evacuation >= driver.Maintenance || sv.leavesFailedDisk(i):
			u.inheritable = u.inheritable.Max(cost)
		default:
			u.running = u.running.Add(cost)
		}
	}
	for _, l := range sv.placedLayers.AtIndex[index] {
		u.inheritable = u.inheritable.Max(tenant.NewAmounts(0, 0, l.Disk, 0))
	}
	return u
}

// chargeQuota pays for another instance with the given index. If it does not start, recordUsage refunds the charge.
func (q *quotas) chargeQuota(sv *Service, a *definition.App, index int) error {
	if !q.policy.HasQuota(sv.id) {
		return nil
	}
	q.refreshOrphans()
	before := sv.usage.byIndex[index]
	after := before.with(a)
	if err := q.policy.ChargeQuota(quotaAccount(sv.id), a, after.total().Sub(before.total())); err != nil {
		return err
	}
	sv.usage.set(index, after)
	sv.usage.invalidate(index)
	q.changed[sv.id] = true
	return nil
}

// refuseForQuota is like chargeQuota, but records the reason why the instance must wait.
func (p placer) refuseForQuota(a *definition.App, index int, n *placement.Node) bool {
	err := p.quotas.chargeQuota(p.Service, a, index)
	if err != nil && p.refusals != nil {
		p.refusals[n.Agent] = placement.Refusal{
			Agent: n.Agent, Host: n.Host, Time: p.now, Reason: placement.UnfulfilledConstraint, Text: err.Error(),
		}
	}
	return err != nil
}

// checkQuotaGrowth rejects an update that would stop instances with volumes, and then lack the quota to start them.
func (q *quotas) checkQuotaGrowth(sv *Service, next *definition.App) error {
	if !q.policy.HasQuota(sv.id) {
		return nil
	}
	var more tenant.Amounts
	for _, i := range sv.Instances {
		if i.Resident() && !i.Spare {
			paid := sv.usage.byIndex[i.Index].total()
			more = more.Add(placement.QuotaCost(next).Max(paid).Sub(paid))
		}
	}
	if err := q.policy.Ledger.Check(q.policy.QuotasOf(sv.id), more); err != nil {
		return invalid("/", "%v", err)
	}
	return nil
}

const (
	// orphanAccounts is the name under which the ledger holds the reservations that no instance owns.
	orphanAccounts = Store + "/orphans"
	// orphanMaxAge limits how often launches read the reservations of all agents.
	orphanMaxAge       = time.Second
	orphanPollInterval = 30 * time.Second
)

// orphanUsage tracks the orphaned reservations of groups with a quota. An undelete creates them without the scheduler.
type orphanUsage struct {
	exists  bool
	counted time.Time
	poll    driver.Ticker
}

// countOrphans enters the orphaned reservations on the machines in the ledger.
func (q *quotas) countOrphans(machines []placement.Machine) {
	usage := map[tenant.Account]tenant.Amounts{}
	for _, v := range q.storage.Volumes(machines) {
		if q.policy.HasQuota(v.Service) && v.State == storage.Orphaned {
			account := tenant.Account{Scheduler: orphanAccounts, Path: v.Service}
			usage[account] = usage[account].Add(v.Cost)
		}
	}
	q.policy.Ledger.Load(orphanAccounts, usage)
	q.orphans.exists, q.orphans.counted = len(usage) > 0, q.lastSettled
}

// refreshOrphans counts the orphans again, unless the count is recent and has found none.
func (q *quotas) refreshOrphans() {
	if age := q.lastSettled.Sub(q.orphans.counted).Abs(); age >= orphanMaxAge || q.orphans.exists && age > 0 {
		q.countOrphans(q.policy.Unoffered())
	}
}

// CheckVolumeRequest returns an error unless a node may make a change for a user in a group. The error gives no details,
// because a confined node can name any group.
func (s *Scheduler) CheckVolumeRequest(
	c placement.VolumeChange, jobs placement.Workloads, machines []placement.Machine,
) error {
	all := s.Workloads()
	if c.GroupVolume != "" {
		return s.policy.CheckGroupVolume(c.Group, c.Owner, c.GroupVolume, all.With(jobs))
	}
	if s.policy.CheckVolumeOwner(c.Group, c.Owner, all[c.Owner]...) != nil {
		return fmt.Errorf("service %.300s exceeds the group's policy: ask an admin to change its volumes", c.Owner)
	}
	if !s.policy.HasQuota(c.Owner) || !c.Reserves {
		return nil
	}
	// One volume may exceed the quota, so that a group at its quota can undo a wipe.
	s.quotas.countOrphans(machines)
	for _, group := range s.policy.QuotasOf(c.Owner) {
		if limit, has := group.Quota["disk"]; has && s.policy.Ledger.Used(group.ID).ByName()["disk"] > limit {
			return fmt.Errorf("group %s exceeds its quota of disk: delete a volume in `muster volume list`, or ask an admin",
				group.ID)
		}
	}
	return nil
}
