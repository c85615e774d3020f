package services

// tally is where the instances of a service are, counted once while it is placed on many offers.
type tally struct {
	here  map[string]int            // by agent; nil: not counted yet
	least int                       // no offer that does has fewer of them
	by    map[string]map[string]int // by fields of constraints, and their values: of the present configuration

	fewest map[string]int // that any value has, by fields and numbers of GROUP_BY; until there is another instance
}

func (t *tally) of(sv *Service) *tally {
	if t.here == nil {
		t.here = map[string]int{}
		for _, i := range sv.Instances {
			if i.Killed.IsZero() && !i.Dormant {
				t.here[i.Agent]++
			}
		}
	}
	return t
}

// values are how many instances have each value of a field.
func (t *tally) values(sv *Service, field string) map[string]int {
	if counts := t.by[field]; counts != nil {
		return counts
	}
	counts := map[string]int{}
	for _, i := range sv.Instances {
		if i.Killed.IsZero() && !i.Failing && i.Config == sv.Active.VersionInfo.LastConfigChange {
			if v, ok := i.At[field]; ok {
				counts[v]++
			}
		}
	}
	if t.by == nil {
		t.by, t.fewest = map[string]map[string]int{}, map[string]int{}
	}
	t.by[field] = counts
	return counts
}

// add counts an instance that was started on an offer whose agent had so many.
func (t *tally) add(sv *Service, o *offer, had int) {
	t.here[o.GetAgentId().GetValue()]++
	if len(sv.Active.Constraints) == 0 { // else another offer may do now
		t.least = had
	}
	clear(t.fewest)
	for field, v := range o.node.values(sv.Active.Constraints) {
		if counts := t.by[field]; counts != nil {
			counts[v]++
		}
	}
}
