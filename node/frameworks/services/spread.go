package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// This file keeps the replicas of a set on different nodes, and reports those that share one needlessly.

// addOtherReplicas makes a request avoid the nodes of the set's other services. Constraints do not count them.
func (sv *Service) addOtherReplicas(r *placement.Request) {
	for _, other := range sv.replicaSet() {
		if other == sv {
			continue
		}
		for agent, n := range countReplicas(other) {
			for range n {
				r.Add(agent, nil)
			}
		}
	}
}

// chooseOffer returns the best offer for a new instance, or nil. A volume stays where it is created, so a replica
// waits for one round of offers before it shares a node, if a node without replicas has not been offered yet.
func (p placer) chooseOffer(r *placement.Request) *placement.Offer {
	o := p.batch.Choose(r)
	if o == nil || p.shortlist.exceedsLimit(r, o.Node.Agent) {
		return nil
	}
	if !r.App.IsResident() || r.InstancesOn(o.Node.Agent) == 0 {
		return o
	}
	if p.now.Sub(p.since).Abs() < offerWait && p.expectsOfferWithoutReplicas(r) {
		return nil
	}
	return o
}

func (p placer) expectsOfferWithoutReplicas(r *placement.Request) bool {
	offered := map[string]bool{}
	for _, o := range p.batch.Offers() {
		offered[o.Node.Agent] = offered[o.Node.Agent] || o.Role == r.App.Role
	}
	return slices.ContainsFunc(p.agentTable.RecentMachines(p.lastSettled), func(m placement.Machine) bool {
		agent := m.Node().Agent
		refusal := p.refusals[agent].Reason
		if offered[agent] || r.InstancesOn(agent) > 0 || (refusal != "" && refusal != placement.UnfulfilledRole) {
			return false
		}
		return m.UnavailableReason() == "" && r.Exclude(agent) == "" && m.UnmetConstraint(r) == "" &&
			m.PermanentRefusal(r.App).Reason == ""
	})
}

// Colocation is a node whose loss would leave a replica set without a majority, and a move that improves that.
type Colocation struct {
	Services     []string
	Host         string
	Count, Total int // replicas on Host, and on all nodes

	Service         string // the move
	Index           int
	ToAgent, ToHost string
	ExceedsQuota    bool // only an admin may start it
}

// Colocations returns the replica sets that a move would spread better, sorted by service.
func (s *Scheduler) Colocations(now time.Time, machines []placement.Machine) (all []Colocation) {
	for _, similar := range s.replicaSets {
		for _, sv := range similar {
			set := sv.replicaSet()
			if set[0] != sv {
				continue
			}
			if c, found := s.findColocation(now, set, machines); found {
				all = append(all, c)
			}
		}
	}
	slices.SortFunc(all, func(a, b Colocation) int { return cmp.Compare(a.Service, b.Service) })
	return all
}

func (s *Scheduler) findColocation(now time.Time, set []*Service, machines []placement.Machine) (Colocation, bool) {
	var c Colocation
	counts := countReplicas(set...)
	for _, n := range counts {
		c.Count = max(c.Count, n)
		c.Total += n
	}
	if c.Count < 2 || 2*c.Count < c.Total || s.isDisrupted(set) {
		return c, false
	}

	for _, sv := range set {
		c.Services = append(c.Services, sv.id)
	}
	targets := slices.DeleteFunc(slices.Clone(machines), func(m placement.Machine) bool {
		return counts[m.Node().Agent]+2 > c.Count || !s.agentTable.Responds(m.Node().Agent)
	})

	// The first replica is often the primary, so prefer the last.
	for _, sv := range slices.Backward(set) {
		for _, i := range slices.Backward(sv.sortedInstances()) {
			if !sv.isReplica(i) || counts[i.Agent] != c.Count {
				continue
			}
			target, possible := s.storage.PlanSeparation(now, sv.volume, i.Index, targets)
			if !possible {
				break // the service's other instances have the same needs
			}
			c.Host = i.Host
			c.Service, c.Index = sv.id, i.Index
			c.ToAgent, c.ToHost = target.Agent, target.Host
			c.ExceedsQuota = sv.volume.ExceedsQuota(i.Index)
			return c, true
		}
	}
	return c, false
}

// isDisrupted reports whether a replica is down, moving or being updated. A move could then cost the set its majority.
func (s *Scheduler) isDisrupted(set []*Service) bool {
	down := s.downMatcher()
	for _, sv := range set {
		if sv.deployment != nil {
			return true
		}
		for _, i := range sv.Instances {
			if !i.Spare && (!sv.coversStop(i) || down(i) || sv.volume.HasMove(i.Index)) {
				return true
			}
		}
	}
	return false
}
