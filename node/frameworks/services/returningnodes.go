package services

import (
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// When all nodes restart, the first one that is usable would get every instance that an update has yet to start. A new
// leader therefore gives a node only its share for a while. That share always lets a service start somewhere.

// returnWait is how long a new leader leaves room for the nodes that ran a service before.
const returnWait = 20 * time.Second

// recordFormerNodes must be called when the scheduler takes over. For each service on several nodes, it counts the
// current instances on each of them.
func (s *state) recordFormerNodes() {
	for id, sv := range s.services {
		if sv.stage() != stageReplicated || len(sv.placed.OnAgent) < 2 {
			continue
		}
		counts := map[string]int{}
		for agent := range sv.placed.OnAgent {
			counts[agent] = sv.countCurrentOn(agent)
		}
		setKey(&s.formerNodes, id, counts)
	}
}

func (s *state) expireFormerNodes(now time.Time) {
	if now.Sub(s.tookOver).Abs() >= returnWait {
		s.formerNodes = nil
	}
}

func (sv *Service) countCurrentOn(agent string) int {
	isCurrent := func(i *Instance) bool { return i.Phase() == instance.Active && !i.Spare && sv.upToDate(i) }
	return countInstances(isCurrent, sv.placed.OnAgent[agent])
}

// takeReturning removes the slots that leave room for returning nodes from a list. An instance that has crashed under
// this leader does not.
func (sv *Service) takeReturning(slots *[]*slot) (returning []*slot) {
	if sv.formerNodes[sv.id] == nil {
		return nil
	}
	*slots = slices.DeleteFunc(*slots, func(sl *slot) bool {
		hasCrashed := sl.dormant != nil && !sl.dormant.ReadySince.IsZero() && sv.upToDate(sl.dormant)
		if !hasCrashed {
			returning = append(returning, sl)
		}
		return !hasCrashed
	})
	return returning
}

// fillUpToShare is fillSlots for the nodes that have less than their share, or fewer instances than before.
func (p placer) fillUpToShare(slots []*slot, maxRefusals int) error {
	if len(slots) == 0 {
		return nil
	}
	former, expected := p.formerNodes[p.id], 0
	p.agentTable.Refresh()
	matches := placement.Matcher(p.Active)
	for agent := range former {
		m := p.agentTable.ByID[agent]
		if m.State == agents.Active && p.driver.Evacuation(agent) == driver.NoEvacuation && matches(m.Node) {
			expected++
		}
	}

	r := p.request(p.Active, maxRefusals, false)
	if expected > 1 {
		share, exclude := (p.Active.Instances+expected-1)/expected, r.Exclude
		r.Exclude = func(agent string) string {
			if p.countCurrentOn(agent) >= max(share, former[agent]) {
				return "it has its share of the instances, and the other nodes may be restarting"
			}
			if exclude != nil {
				return exclude(agent)
			}
			return ""
		}
	}
	return p.fillSlots(r, func() []*slot { return slots })
}
