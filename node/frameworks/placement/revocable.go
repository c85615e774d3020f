package placement

// ExplainOversubscription lets the refusals of revocable tasks name an agent whose oversubscription is off.
func (b *Batch) ExplainOversubscription(p Policy) {
	oversubscriptionOff := p.OversubscriptionOff // allocates, so it is not done for each offer
	for _, o := range b.offers {
		o.oversubscriptionOff = oversubscriptionOff
	}
}

// wouldEvict reports whether a new instance with the given needs would displace a revocable task.
func (o *Offer) wouldEvict(needed [4]need) bool {
	for _, n := range needed {
		if spare, limited := o.spare.Get(n.name); limited && n.milli > spare {
			return true
		}
	}
	return false
}
