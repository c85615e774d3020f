package services

import (
	"slices"
	"time"
)

// A recovered state can lack the pool, label or approved attribute for which a global service was started on a node. An
// adopted task therefore keeps running until its node has matched once, or a user decides. It is never restarted there.

// runsUnmatched reports whether an instance, which may be nil, runs an adopted task on a node that has not matched yet.
func (f *sighting) runsUnmatched(i *Instance) bool {
	return f != nil && f.Unmatched && i != nil && i.Task == f.Task && !i.Dormant && !i.Spare
}

// holdUnmatched reports whether an instance stays on a node that does not match. It records the first match.
func (s *Scheduler) holdUnmatched(sv *Service, i *Instance, m member, matches bool) bool {
	f := s.sightingOf(i.ID())
	if !f.runsUnmatched(i) {
		return false
	}
	switch inPool := m.PoolMismatch(sv.Active) == ""; {
	case matches, f.InPool && !inPool: // a change of pools after the recovery is deliberate
		f.Unmatched = false
		s.write(sightingKeys+f.ID(), f)
	case inPool && !f.InPool:
		f.InPool = true
		s.write(sightingKeys+f.ID(), f)
	}
	return f.Unmatched
}

func (s *Scheduler) describeUnmatched(sv *Service) []Difference {
	held := slices.DeleteFunc(s.sightingsOf(sv.id, decided), func(f *sighting) bool {
		_, admitted := s.agentTable.byID[f.Agent]
		return !admitted || !f.runsUnmatched(sv.Instances[f.Task])
	})
	if len(held) == 0 || !sv.App.IsGlobal() {
		return nil
	}
	d := NewDifference(UnmatchedNode, sv.id, "%s runs on nodes that its pools or constraints exclude, and will not "+
		"restart there: %s", sv.id, hostsOf(held))
	d.Remedy = "repeat your later changes to pools, labels, node settings or constraints"
	d.Discard, d.discard = "stop these instances, and keep their volumes", func(time.Time) {
		for _, f := range held {
			f.Unmatched = false
			s.storeSighting(f)
		}
	}
	return []Difference{d}
}
