package services

import (
	"fmt"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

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
	poll    ticker
}

// countOrphans enters the orphaned reservations on the machines in the ledger.
func (s *Scheduler) countOrphans(machines []placement.Machine) {
	usage := map[tenant.Account]tenant.Amounts{}
	for _, v := range s.Volumes(machines) {
		if _, limited := s.policy.QuotaOf(v.Service); limited && v.State == Orphaned {
			account := tenant.Account{Scheduler: orphanAccounts, Path: v.Service}
			usage[account] = usage[account].Add(v.Cost)
		}
	}
	s.policy.Ledger.Load(orphanAccounts, usage)
	s.orphans.exists, s.orphans.counted = len(usage) > 0, s.lastSettled
}

// refreshOrphans counts the orphans again, unless the count is recent and has found none.
func (s *Scheduler) refreshOrphans() {
	if age := s.lastSettled.Sub(s.orphans.counted).Abs(); age >= orphanMaxAge || s.orphans.exists && age > 0 {
		s.countOrphans(s.machines())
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
	group, limited := s.policy.QuotaOf(c.Owner)
	if !limited || !c.Reserves {
		return nil
	}
	// One volume may exceed the quota, so that a group at its quota can undo a wipe.
	s.countOrphans(machines)
	if limit, has := group.Quota["disk"]; has && s.policy.Ledger.Used(group.ID).ByName()["disk"] > limit {
		return fmt.Errorf("group %s exceeds its quota of disk: delete a volume in `muster volume list`, or ask an admin",
			group.ID)
	}
	return nil
}
