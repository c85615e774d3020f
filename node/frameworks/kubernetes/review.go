package kubernetes

import (
	"time"

	"muster/node/frameworks/kubernetes/object"
)

// A Review holds the facts that the scheduler needs only before it deletes pods for lack of resources.
type Review struct {
	// Active is true for the agents that are connected and not deactivated. Others send no offers even if they are idle.
	Active  map[string]bool
	Budgets []object.Budget
}

// FinishReview completes a ReviewShortage effect.
func (s *Scheduler) FinishReview(now time.Time, podUID string, r Review) {
	if p := s.pods[podUID]; p != nil {
		p.review, p.reviewedAt = &r, now
		s.forget("preempt", podUID)
	}
}

// takeReview returns a recent Review for a pod, once. Otherwise it requests one and returns nil.
func (s *Scheduler) takeReview(p *pod, nodes ...*node) *Review {
	r := p.review
	if p.review = nil; r != nil && s.now.Sub(p.reviewedAt) < retryInterval {
		return r
	}
	if s.attempt("review", p.uid) {
		e := ReviewShortage{PodUID: p.uid}
		for _, n := range nodes {
			e.Agents = append(e.Agents, n.Agent)
		}
		s.emit(e)
	}
	return nil
}
