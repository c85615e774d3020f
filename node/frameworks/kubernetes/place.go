package kubernetes

import (
	"math"
	"time"
)

const (
	// holdTime is how long offers are held for kube-scheduler's next request about a new or filtered pod.
	holdTime = time.Second
	// retryTimeout is how long offers are held after a RetryPod. kube-scheduler's backoff is at most 10 seconds.
	retryTimeout = 12 * time.Second
	// ignoreTime is how long a pod's candidates are ignored after kube-scheduler has not proposed them again.
	ignoreTime = time.Minute
	// A rejected pod first waits for offers on its candidates, then for a new node, and then preempts other pods.
	scaleUpDelay = time.Second
	preemptDelay = 3 * time.Second
)

// placePods distributes the spare resources among the pods that need a node, in the given order.
func (s *Scheduler) placePods(waiting []*pod) {
	if len(waiting) == 0 {
		return
	}
	growth, restart, inherited := s.planGrowth(), s.lastRestart(), s.inheritedRestart()
	// Pods up to this priority must wait, or the replacements of preempted pods would take the freed resources.
	blockedPriority := int64(math.MinInt64)
	for _, p := range waiting {
		blocked := ""
		if p.overQuota = s.checkQuota(p); p.overQuota != nil {
			blocked = p.overQuota.Error()
		} else if why := s.volumeObstacle(p); why != "" {
			blocked = why
		} else if int64(p.Spec.Priority) <= blockedPriority {
			blocked = "muster is freeing resources for a pod of higher priority"
		} else if p.queuedAt.Before(restart) || inherited && !s.appearedAfter(p, s.syncedAt) {
			blocked = "muster is keeping resources for the pods of a restarting node"
		}
		if r := s.requests[p.uid]; r != nil {
			s.filterNodes(p, r, blocked)
		}
		if blocked == "" {
			s.placePod(p, growth)
		}
		if s.preempting(p) {
			blockedPriority = max(blockedPriority, int64(p.preemption.priority))
		}
	}
}

func (s *Scheduler) placePod(p *pod, g *growth) {
	switch {
	case !s.reached(p.passedAt.Add(holdTime)): // a bind request is about to arrive
		s.wantOffers("place", p.uid)
		for _, n := range s.candidateNodes(p) {
			s.agent(n.Agent).hold = true
		}
	case p.candidates != nil && p.passedAt.IsZero() && s.reached(p.ignoreUntil):
		s.placeRejectedPod(p, g)
	case p.Unschedulable() && s.reached(p.passedAt.Add(retryTimeout)) || len(g.settled) == 0:
		if !g.hasEmptyNodeFor(p, nil) {
			g.addNodeFor(p)
		}
	case p.candidates == nil && !s.reached(p.queuedAt.Add(holdTime)): // a filter request is about to arrive
		s.wantOffers("place", p.uid)
		g.holdOffers()
	}
}

// placeRejectedPod finds resources for a pod that has failed the filter.
func (s *Scheduler) placeRejectedPod(p *pod, g *growth) {
	s.wantOffers("place", p.uid)
	needs := s.needs(p)
	for _, n := range s.candidateNodes(p) {
		a := s.agent(n.Agent)
		need, fits := a.spare.choose(needs)
		if !fits {
			continue
		}
		if s.lasted("retry ignored", p.uid, retryTimeout) {
			p.ignoreUntil = s.now.Add(ignoreTime)
			s.reached(s.now.Add(scaleUpDelay))
			return
		}
		if a.earmark(need); s.attempt("retry pod", p.uid) {
			s.emit(RetryPod{p.Ref()})
		}
		return
	}
	switch {
	case s.preempting(p):
		s.agent(p.preemption.agent).earmark(p.request())
	case !s.lasted("rejected", p.uid, scaleUpDelay):
	case !g.hasEmptyNodeFor(p, p.candidates) && g.addNodeFor(p):
	case s.lasted("no new node", p.uid, preemptDelay-scaleUpDelay) && s.attempt("preempt", p.uid):
		s.preemptFor(p)
	}
}

func (s *Scheduler) candidateNodes(p *pod) (nodes []*node) {
	for _, name := range p.candidates {
		if n := s.nodes[name]; n != nil && n.schedulable() && p.matchesVerifiedLabels(n) && p.allowsPool(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// needs returns a pod's alternatives, including the disk space for the volumes that must be created for it.
func (s *Scheduler) needs(p *pod) []amount {
	needs := p.alternatives()
	for _, name := range p.Claims() {
		c := s.claims[name]
		if c != nil && usesProvisioner(c) && c.Spec.VolumeName == "" && s.volumeOf(c) == nil {
			needs[0] = needs[0].plus(claimAmount(c)) // a pod with claims has only one alternative
		}
	}
	return needs
}
