package allocator

// measure finds what the role may have by the quotas, and notes that somebody
// gets less for them.
func (r *run) measure() {
	r.cut = false
	if r.quotas == 0 {
		return
	}
	r.room = r.under.room()
	limited := !r.room.Contains(r.loose)
	if !r.spare.Empty() {
		spare := r.spare.Add(r.under.claim())
		if !spare.Contains(r.loose) {
			r.agent.kept, r.cut = true, true
		}
		r.room = r.room.Min(spare)
	}
	if r.cut = r.cut || limited; !r.cut {
		return
	}
	r.forgetViews()
	for role := r.under; role.parent != nil; role = role.parent {
		role.quota.bound = role.quota.set()
	}
}

// progress reports whether the role gets nearer to a guarantee by what it may
// have of the agent.
func (r *run) progress() bool {
	return !common(r.room.Cap(r.loose), r.under.claim()).Empty()
}

// allKept reports whether nobody may have enough of the agent, as its scalars
// are kept for guarantees, and those it helps towards one do not want it.
func (r *run) allKept() bool {
	if r.spare.Empty() || !r.plain || r.root.overrides > 0 || len(r.cfg.MinAllocatable) == 0 ||
		reaches(r.spare.Cap(r.loose), r.cfg.MinAllocatable) {
		return false
	}
	r.agent.kept = true
	return true
}
