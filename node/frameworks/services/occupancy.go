package services

import (
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// occupancy caches where the instances of a large replicated service run, as its placement requests count them.
type occupancy struct {
	app     *definition.App // the active definition that the counts apply to
	counts  placement.Request
	byIndex map[int][]occupant
	stale   map[int]bool
	request *placement.Request // the last one that shares the counts
}

// occupant holds the arguments of placement.Request.Add for an instance.
type occupant struct {
	agent  string
	values map[string]string
}

// invalidate makes the next request count an index again. o may be nil.
func (o *occupancy) invalidate(index int) {
	if o != nil {
		o.stale[index] = true
	}
}

// recordLaunch records an instance that the launch has added to a request. o may be nil.
func (o *occupancy) recordLaunch(r *placement.Request, index int, n *placement.Node) {
	if o != nil && r == o.request {
		o.byIndex[index] = append(o.byIndex[index], occupant{n.Agent, n.ConstraintValues(r.App.Constraints)})
		o.stale[index] = true
	}
}

// mayShareCounts reports whether a request counts only the service's own instances in the usual way, and whether there
// are enough of them for a cache.
func (p placer) mayShareCounts(r *placement.Request) bool {
	if len(p.Instances) < largeService || r.App != p.Active || p.canaryIndexes != nil || p.Rebalancing {
		return false
	}
	return !r.App.IsResident() && len(p.replicaSet()) == 0
}

// shareCounts brings the service's occupancy up to date, and makes a request use it.
func (p placer) shareCounts(r *placement.Request) {
	o := p.occupancies[p.id]
	if o == nil || o.app != p.Active {
		o = &occupancy{app: p.Active, byIndex: map[int][]occupant{}, stale: map[int]bool{}}
		for index := range p.placed.AtIndex {
			o.stale[index] = true
		}
		setKey(&p.occupancies, p.id, o)
	}

	stale := o.stale
	o.stale = map[int]bool{}
	for index := range stale {
		for _, old := range o.byIndex[index] {
			o.counts.Remove(old.agent, old.values)
		}
		occupants := o.byIndex[index][:0]
		for _, i := range p.placed.AtIndex[index] {
			if values, counts := p.occupantValues(i, p.Active, false); counts {
				o.counts.Add(i.Agent, values)
				occupants = append(occupants, occupant{i.Agent, values})
			}
			if !i.Unreachable.IsZero() { // it becomes inactive without an event
				o.stale[index] = true
			}
		}
		if len(occupants) > 0 {
			o.byIndex[index] = occupants
		} else {
			delete(o.byIndex, index)
		}
	}
	r.ShareCounts(&o.counts)
	o.request = r
}

// recordOfferedNode caches an agent's properties, on which the constraint values of its instances depend.
func (s *state) recordOfferedNode(n *placement.Node) {
	before := s.agents[n.Agent]
	s.agents[n.Agent] = n
	if len(s.occupancies) == 0 || (before != nil && before.Equal(n)) {
		return
	}
	for id, o := range s.occupancies {
		for _, i := range s.services[id].placed.OnAgent[n.Agent] {
			o.invalidate(i.Index)
		}
	}
}
