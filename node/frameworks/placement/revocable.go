package placement

// wouldEvict reports whether a new instance with the given needs would displace a revocable task.
func (o *Offer) wouldEvict(needed []need) bool {
	for _, n := range needed {
		if spare, limited := o.spare.Get(n.name); limited && n.milli > spare {
			return true
		}
	}
	return false
}
