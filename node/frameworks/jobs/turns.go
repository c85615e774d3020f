package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// Runs of equal priority take turns: a run that has launched tasks goes to the back. A large task keeps its turn until
// it fits. The allocator holds nodes for it, and later runs leave it enough of the group's quota.

// quotaClaimInterval is the minimum time between two checks of a claim, each of which visits all tasks.
const quotaClaimInterval = time.Second

// quotaClaim records whether keeping quota free would let a waiting run start.
type quotaClaim struct {
	checked   time.Time
	confirmed time.Time
	enforced  bool // a later run has declined offers because of it
}

// endTurn moves a waiting run behind all others of its priority.
func (s *Scheduler) endTurn(r *run) {
	s.waiting.tickets++
	r.ticket = s.waiting.tickets
	r.queue.runs.MoveToBack(r.position)
}

func compareTurns(a, b *run) int {
	return cmp.Or(cmp.Compare(b.spec().Priority, a.spec().Priority), cmp.Compare(a.ticket, b.ticket))
}

// runAheadInQuota returns the first waiting run for which r must leave some of their group's quota, or nil.
func (s *Scheduler) runAheadInQuota(r *run, batch *placement.Batch, c *claims) *run {
	if len(s.waiting.queues) < 2 || r.spec().Revocable {
		return nil
	}
	quotas := s.policy.QuotasOf(tenant.PathOfJob(r.Job))
	if len(quotas) == 0 {
		return nil
	}
	if c.byQuota == nil {
		c.byQuota = s.queuesByQuota()
	}

	var earlier []*run
	for _, q := range c.byQuota[quotas[0].ID] {
		if q.runs.Len() > 0 && compareTurns(q.first(), r) < 0 {
			earlier = append(earlier, q.first())
		}
	}
	slices.SortFunc(earlier, compareTurns)

	for _, other := range earlier {
		if s.claimsQuota(other, batch, c) {
			return other
		}
	}
	return nil
}

// queuesByQuota returns the queues by the outermost group that has a quota.
func (s *Scheduler) queuesByQuota() map[string][]*queue {
	byGroup := map[string][]*queue{}
	for _, q := range s.waiting.queues {
		quotas := s.policy.QuotasOf(tenant.PathOfJob(q.first().Job))
		if len(quotas) > 0 && !q.revocable && q.first().template.app != nil {
			byGroup[quotas[0].ID] = append(byGroup[quotas[0].ID], q)
		}
	}
	return byGroup
}

// claimsQuota reports whether later runs must leave quota for a run. One that could not start anyway blocks no other.
func (s *Scheduler) claimsQuota(r *run, batch *placement.Batch, c *claims) bool {
	claim := &r.quotaClaim
	if s.now.Sub(claim.checked).Abs() >= quotaClaimInterval {
		claim.checked = s.now
		exceeds := func(group tenant.Settings) bool { return !s.fitsQuotaAfterBacklog(r, group) }
		if !slices.ContainsFunc(s.policy.QuotasOf(tenant.PathOfJob(r.Job)), exceeds) && s.fitsNodesAfterJobs(r, batch, c) {
			claim.confirmed = s.now
		}
	}
	return s.now.Sub(claim.confirmed).Abs() <= claimGrace
}

// fitsQuotaAfterBacklog reports whether a run fits its group's quota without the tasks of the jobs that have more work
// waiting. Holding those jobs back does not free the quota that services and other jobs use.
func (s *Scheduler) fitsQuotaAfterBacklog(r *run, group tenant.Settings) bool {
	backlogged := map[string]bool{}
	for _, other := range s.runs {
		if other.queue != nil && !other.spec().Revocable && tenant.Contains(group.ID, tenant.PathOfJob(other.Job)) {
			backlogged[other.Job] = true
		}
	}

	used := s.policy.Ledger.UsedWithoutRevocable(group.ID)
	for _, other := range s.runs {
		if backlogged[other.Job] {
			used = used.Sub(other.quotaCost(len(other.tasks.active)))
		}
	}
	return group.CheckQuota(used, r.quotaCost(r.tasksAtOnce(s.now))) == nil
}

// fitsNodesAfterJobs reports whether a run's next tasks could be placed once all job tasks have finished.
func (s *Scheduler) fitsNodesAfterJobs(r *run, batch *placement.Batch, c *claims) bool {
	drained := s.afterRuns(r, batch, func(*run) bool { return true })
	count := r.tasksAtOnce(s.now)
	return s.includeUnoffered(r, drained, c).Plan(s.newRequest(r, &claims{}), count).Instances == count
}

// checkQuotaRemains returns an error if a charge fits its quotas, but leaves too little of one for ahead, which may be
// nil.
func (s *Scheduler) checkQuotaRemains(quotas tenant.Quotas, cost tenant.Amounts, ahead *run) error {
	if ahead == nil || s.policy.Ledger.Check(quotas, cost) != nil {
		return nil
	}

	claimed := ahead.quotaCost(ahead.tasksAtOnce(s.now))
	for _, group := range quotas {
		used := s.policy.Ledger.UsedWithoutRevocable(group.ID)
		if tenant.Contains(group.ID, tenant.PathOfJob(ahead.Job)) && group.CheckQuota(used.Add(claimed), cost) != nil {
			ahead.quotaClaim.enforced = true
			return fmt.Errorf("the quota of group %s is kept free for run %s, which is ahead in the queue", group.ID, ahead.ID)
		}
	}
	return nil
}

// releaseQuotaClaim drops the claim of a run that no longer waits.
func (s *Scheduler) releaseQuotaClaim(r *run) {
	if r.quotaClaim.enforced {
		s.driver.Revive()
	}
	r.quotaClaim = quotaClaim{}
}
