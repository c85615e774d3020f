package allocator

// applyQuota computes how much of the current agent the quotas allow the current role to take. If that is less than is
// available, it marks the agent and the quotas, so that reconsiderQuotas can revisit them.
func (r *run) applyQuota() {
	r.cut = false
	if r.quotas == 0 {
		return
	}
	r.quotaRemaining = r.under.quotaRemaining()
	limited := !r.quotaRemaining.Contains(r.unreserved)
	if !r.spare.Empty() {
		spare := r.spare.Add(r.under.claim())
		if !spare.Contains(r.unreserved) {
			r.agent.withheld, r.cut = true, true
		}
		r.quotaRemaining = r.quotaRemaining.Min(spare)
	}
	if r.cut = r.cut || limited; !r.cut {
		return
	}
	r.invalidateViews()
	for role := r.under; role.parent != nil; role = role.parent {
		role.quota.bound = role.quota.set()
	}
}

// advancesGuarantee reports whether the resources that the current role may take from the agent count towards an unmet
// guarantee.
func (r *run) advancesGuarantee() bool {
	return !intersection(r.quotaRemaining.Cap(r.unreserved), r.under.claim()).Empty()
}

// allWithheld reports whether so much of the agent is withheld for quota guarantees that the rest is too small to
// offer. The roles with those guarantees were already considered for the agent in the first allocation stage.
func (r *run) allWithheld() bool {
	if r.spare.Empty() || !r.plain || r.root.overrides > 0 || len(r.cfg.MinAllocatable) == 0 ||
		reaches(r.spare.Cap(r.unreserved), r.cfg.MinAllocatable) {
		return false
	}
	r.agent.withheld = true
	return true
}
