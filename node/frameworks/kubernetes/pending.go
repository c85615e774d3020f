package kubernetes

import (
	"cmp"
	"fmt"
	"slices"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
)

// maxListedPods limits the length of Workload.Pending.
const maxListedPods = 10

// pendingPods counts the pods without a node, and describes those that have waited longest.
func (s *Scheduler) pendingPods() (count int, listed []spec.PendingPod) {
	pods := slices.DeleteFunc(sorted(s.unsettled), func(p *pod) bool { return p.Pod == nil || p.Spec.NodeName != "" })
	slices.SortStableFunc(pods, func(a, b *pod) int { return a.queuedAt.Compare(b.queuedAt) })
	for _, p := range pods[:min(len(pods), maxListedPods)] {
		listed = append(listed, spec.PendingPod{Name: p.Ref().String(), Reason: s.pendingReason(p)})
	}
	return len(pods), listed
}

func (s *Scheduler) pendingReason(p *pod) string {
	nodes, needs := s.candidateNodes(p), s.needs(p)
	switch {
	case p.overQuota != nil:
		return p.overQuota.Error()
	case p.preemption != nil:
		return "waiting for preempted pods to exit"
	case len(nodes) == 0 || !p.passedAt.IsZero() || s.now.Before(p.ignoreUntil):
		return cmp.Or(object.FindCondition(p.Status.Conditions, "PodScheduled").Message, "waiting for its scheduler")
	}
	need := needs[len(needs)-1]
	missing := func(n *node) amount {
		a := s.agent(n.Agent)
		if len(a.offers) > 0 {
			return need.minus(a.available)
		}
		return need.minus(a.returned)
	}
	best := slices.MinFunc(nodes, func(a, b *node) int {
		x, y := missing(a), missing(b)
		return slices.Compare(x[:], y[:])
	})
	if missing(best) == (amount{}) {
		return "waiting for its turn on node " + best.Name
	}
	return fmt.Sprintf("needs %s, and the best offer (node %s) lacks %s: free resources there, or check the quota of "+
		"role %s", need, best.Name, missing(best), s.cluster.Role)
}

// allocationProblems reports the pods that keep running without tasks of their size.
func (s *Scheduler) allocationProblems() (problems []string) {
	for _, p := range sorted(s.unsettled) {
		switch {
		case p.Pod == nil:
		case p.agentInactive && p.task == nil:
			problems = append(problems, fmt.Sprintf("pod %s has no resources, because the machine of node %s is "+
				"disconnected or deactivated", p.Ref(), p.Spec.NodeName))
		case s.age("oversized", p.uid) >= 3*resizeTimeout:
			problems = append(problems, fmt.Sprintf("failed to revert the resize of pod %s: lower its requests to %s",
				p.Ref(), p.allocation()))
		}
	}
	return problems
}
