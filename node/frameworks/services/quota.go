package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/tenant"
)

// indexUsage is what the instances with one index count towards their group's quota. An instance that has stopped, is
// unreachable or must leave its node passes its share on to its successor. A quota therefore never blocks a restart.
type indexUsage struct{ running, inheritable tenant.Amounts }

func (u indexUsage) total() tenant.Amounts { return u.running.Max(u.inheritable) }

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
func (s *Scheduler) loadUsage() {
	usage := map[tenant.Account]tenant.Amounts{}
	for id, sv := range s.services {
		for _, i := range sv.Instances {
			if i.cost = i.QuotaCost; i.cost == (tenant.Amounts{}) && i.Config != "" {
				i.cost = sv.estimateCost(i)
			}
		}
		usage[quotaAccount(id)] = sv.countUsage()
	}
	s.policy.Ledger.Load(Store, usage)
}

// estimateCost returns the cost of an instance that has no stored cost.
func (sv *Service) estimateCost(i *Instance) tenant.Amounts {
	if at := slices.IndexFunc(sv.versions, func(a *app.App) bool { return a.Version == i.Version }); at >= 0 {
		return placement.QuotaCost(sv.versions[at])
	}
	return placement.QuotaCost(cmp.Or(sv.definitionOf(i), &app.App{}))
}

// recordUsage updates the ledger after a service has changed. Under a quota it also stores the instances' costs,
// because their definitions can be dropped from the history while they run.
func (s *Scheduler) recordUsage(sv *Service) {
	s.policy.Ledger.Set(quotaAccount(sv.id), sv.countUsage())
	if _, limited := s.policy.QuotaOf(sv.id); !limited {
		return
	}
	for _, i := range inScope(sv.scope, sv.placed) {
		if i.QuotaCost != i.cost {
			i.QuotaCost = i.cost
			s.storeInstance(i)
		}
	}
}

// countUsage updates sv.usage and returns the service's total.
func (sv *Service) countUsage() (retained tenant.Amounts) {
	u := &sv.usage
	if Parent(sv.id) == "/" {
		return retained
	}
	for index := range u.stale {
		u.set(index, sv.usageAt(index))
	}
	u.stale = nil
	for _, m := range sv.moves {
		if m.Standby != nil && !m.Active() {
			retained = retained.Add(m.Standby.volumeCost())
		}
	}
	return retained.Add(u.sum)
}

func (sv *Service) usageAt(index int) (u indexUsage) {
	instances := sv.placed.atIndex[index]
	if m := sv.activeMove(index); m != nil && m.Standby != nil {
		instances = append(slices.Clip(instances), m.Standby)
	}
	for _, i := range instances {
		if i.cost == (tenant.Amounts{}) && !i.Dormant { // the task was adopted
			i.cost = sv.estimateCost(i)
		}
		switch cost := i.cost.Max(i.volumeCost()); {
		case i.vacant() && i.Exit != nil:
		case i.Dormant || !i.Unreachable.IsZero() || i.evacuation != driver.NoEvacuation:
			u.inheritable = u.inheritable.Max(cost)
		default:
			u.running = u.running.Add(cost)
		}
	}
	for _, l := range sv.placedLayers.atIndex[index] {
		u.inheritable = u.inheritable.Max(tenant.NewAmounts(0, 0, l.Disk, 0))
	}
	return u
}

func (i *Instance) volumeCost() (cost tenant.Amounts) {
	for _, v := range i.Volumes {
		cost = cost.Add(tenant.NewAmounts(0, 0, v.Size, 0))
	}
	return cost
}

// checkRetainedQuota returns an error if the quota has no space for another retained copy of an instance's volumes. The
// first copy is always allowed, so that a group at its quota can restore a backup.
func (s *Scheduler) checkRetainedQuota(sv *Service, index int) error {
	group, _ := s.policy.QuotaOf(sv.id)
	for _, m := range sv.moves {
		if m.Index != index || m.Standby == nil {
			continue
		}
		if err := group.CheckQuota(s.policy.Ledger.UsedWithoutRevocable(group.ID), m.Standby.volumeCost()); err != nil {
			return invalid("/service", "%v: delete the retained volumes with `muster service move %s --confirm`", err, sv.id)
		}
	}
	return nil
}

// chargeQuota pays for another instance with the given index. If it does not start, recordUsage refunds the charge.
func (s *Scheduler) chargeQuota(sv *Service, a *app.App, index int) error {
	if _, limited := s.policy.QuotaOf(sv.id); !limited {
		return nil
	}
	s.refreshOrphans()
	before := sv.usage.byIndex[index]
	after := indexUsage{before.running.Add(placement.QuotaCost(a)), before.inheritable}
	if err := s.policy.ChargeQuota(quotaAccount(sv.id), a, after.total().Sub(before.total())); err != nil {
		return err
	}
	sv.usage.set(index, after)
	sv.usage.invalidate(index)
	s.changed[sv.id] = true
	return nil
}

// refuseForQuota is like chargeQuota, but records the reason why the instance must wait.
func (s *Scheduler) refuseForQuota(now time.Time, sv *Service, a *app.App, index int, n *placement.Node) bool {
	err := s.chargeQuota(sv, a, index)
	if err != nil && sv.refusals != nil {
		sv.refusals[n.Agent] = placement.Refusal{
			Agent: n.Agent, Host: n.Host, Time: now, Reason: placement.UnfulfilledConstraint, Text: err.Error(),
		}
	}
	return err != nil
}

// checkQuotaGrowth rejects an update that would stop instances with volumes, and then lack the quota to start them.
func (s *Scheduler) checkQuotaGrowth(sv *Service, next *app.App) error {
	group, limited := s.policy.QuotaOf(sv.id)
	if !limited {
		return nil
	}
	var more tenant.Amounts
	for _, i := range sv.Instances {
		if i.resident() && !i.Spare {
			paid := sv.usage.byIndex[i.Index].total()
			more = more.Add(placement.QuotaCost(next).Max(paid).Sub(paid))
		}
	}
	if err := group.CheckQuota(s.policy.Ledger.UsedWithoutRevocable(group.ID), more); err != nil {
		return invalid("/", "%v", err)
	}
	return nil
}
