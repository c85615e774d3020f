package jobs

import (
	"encoding/json"
	"path"

	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// Policy returns the cluster's restrictions on tasks.
func (s *Scheduler) Policy() placement.Policy { return s.policy }

// quotaKey separates the queues of groups, so that a run that waits for its quota blocks no other group.
func quotaKey(j *Job) string {
	limits, _ := json.Marshal(j.Run.ResourceLimits) // cannot fail: it was decoded from JSON
	return path.Dir(tenant.PathOfJob(j.ID)) + " " + string(limits)
}

func (r *run) isRevocable() bool {
	return r.template != nil && r.template.app != nil && r.template.app.Revocable
}

func (r *run) quotaAccount() tenant.Account {
	return tenant.Account{Scheduler: Store, Path: tenant.PathOfJob(r.Job), Run: r.ID, Revocable: r.isRevocable()}
}

// quotaCost returns how much of its group's quota the given number of a run's tasks use. Revocable tasks use none.
func (r *run) quotaCost(tasks int) tenant.Amounts {
	if r.template == nil || r.isRevocable() {
		return tenant.Amounts{}
	}
	return r.template.cost.Times(tasks)
}

// quotaOf returns the quota that selects the default limits of a run's tasks, or nil.
func (s *Scheduler) quotaOf(r *run) tenant.Quota {
	if r.isRevocable() {
		return nil
	}
	return s.policy.QuotasOf(tenant.PathOfJob(r.Job)).Lowest()
}

// loadUsage enters all stored runs in the ledger.
func (s *Scheduler) loadUsage() {
	usage := map[tenant.Account]tenant.Amounts{}
	for _, r := range s.runs {
		usage[r.quotaAccount()] = r.quotaCost(len(r.tasks.active))
	}
	s.policy.Ledger.Load(Store, usage)
}

// recordUsage updates the ledger after a run has changed. It refunds charges for tasks that were not launched.
func (s *Scheduler) recordUsage(r *run) {
	s.noteVolumeUser(r.Job, r.template)
	s.policy.Ledger.Set(r.quotaAccount(), r.quotaCost(len(r.tasks.active)))
}

// chargeQuota pays for more tasks of a waiting run. If the group's quota does not allow them, it records the reason.
// A job without limits counts with its requests, which are never zero.
// Unless ahead is nil, enough must remain for the next tasks of that run.
func (s *Scheduler) chargeQuota(r *run, tasks int, ahead *run) bool {
	account := r.quotaAccount()
	quotas := s.policy.QuotasOf(account.Path)
	cost := r.quotaCost(tasks)

	err := s.checkQuotaRemains(quotas, cost, ahead)
	if err == nil {
		err = s.policy.Ledger.Charge(quotas, account, cost)
	}
	r.queue.overQuota = err != nil
	if err != nil {
		r.queue.refusal = "waiting: " + err.Error()
	}
	return err == nil
}
