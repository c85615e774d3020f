package problems

// Limit is a cluster-wide limit, or a share of one, that is nearly used up.
type Limit struct {
	Name, Cause, Remedy string
	Group               string // the group whose share it is, and whose users see the problem; may be ""
}

func (f *findings) checkLimits(s *Snapshot) {
	for _, l := range s.Limits {
		p := f.add(LimitNearlyReached, l.Name, l.Cause)
		p.Remedy, p.owner = l.Remedy, ownerOfLimit(l.Group)
	}
}
