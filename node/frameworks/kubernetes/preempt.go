package kubernetes

import (
	"cmp"
	"math"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/object"
)

// kube-scheduler preempts only for the resources that it tracks itself. If a quota or another framework limits the
// cluster, the nodes look half empty to kube-scheduler, so this scheduler chooses the victims.

// preemptionTimeout limits how long a victim that does not exit can delay other pods.
const preemptionTimeout = 2 * time.Minute

// A preemption frees resources on one agent for a pod.
type preemption struct {
	agent      string
	victims    []*pod
	priority   int32 // of the most important victim
	violations int   // victims that a disruption budget protects
	deadline   time.Time
}

// preempting reports whether a pod is waiting for its victims to exit, or for their resources to be offered.
func (s *Scheduler) preempting(p *pod) bool {
	if p.preemption == nil {
		return false
	}
	exited := !slices.ContainsFunc(p.preemption.victims, func(v *pod) bool { return v.task != nil })
	if exited && s.lasted("victims exited", p.uid, retryTimeout) || s.reached(p.preemption.deadline) {
		p.preemption = nil
	}
	return p.preemption != nil
}

// preemptFor deletes pods of lower priority on one of a pod's candidates. It prefers the node with the fewest violations
// of disruption budgets, then the one whose victims have the lowest priority, and then the one with the fewest victims.
// Kubernetes: pkg/scheduler/framework/preemption/preemption.go, pickOneNodeForPreemption.
func (s *Scheduler) preemptFor(p *pod) {
	nodes := slices.DeleteFunc(s.candidateNodes(p), func(n *node) bool { return s.planPreemption(p, n, nil) == nil })
	if p.Spec.PreemptionPolicy == "Never" || len(nodes) == 0 {
		return
	}
	review := s.takeReview(p, nodes...)
	if review == nil {
		return
	}
	var options []*preemption
	for _, n := range nodes {
		if option := s.planPreemption(p, n, review.Budgets); option != nil && review.Active[n.Agent] {
			options = append(options, option)
		}
	}
	if len(options) == 0 {
		return
	}
	p.preemption = slices.MinFunc(options, func(a, b *preemption) int {
		return cmp.Or(cmp.Compare(a.violations, b.violations),
			cmp.Compare(a.priority, b.priority), cmp.Compare(len(a.victims), len(b.victims)))
	})
	for _, victim := range p.preemption.victims {
		victim.preempted = "preempted by pod " + p.uid + ", which has a higher priority"
		s.deletePod(s.touchPod(victim.uid), victim.preempted)
	}
}

// planPreemption returns a minimal set of victims on a node, or nil if their resources would not be enough.
func (s *Scheduler) planPreemption(p *pod, n *node, budgets []object.Budget) *preemption {
	a, needs := s.agent(n.Agent), s.needs(p)
	need, free := needs[len(needs)-1], a.spare
	if len(a.offers) == 0 {
		free = a.returned
	}
	var lower []*pod
	for _, other := range s.podsByNode[n.Name] {
		if other.task != nil && other.preempted == "" && other.Spec.Priority < p.Spec.Priority {
			lower, free = append(lower, other), free.plus(other.allocation())
		}
	}
	if !free.contains(need) {
		return nil
	}
	// Spare as many pods as possible, starting with the most important and oldest ones that are not terminating.
	slices.SortFunc(lower, func(a, b *pod) int {
		return cmp.Or(cmp.Compare(a.DeletionTimestamp, b.DeletionTimestamp),
			cmp.Compare(b.Spec.Priority, a.Spec.Priority), a.queuedAt.Compare(b.queuedAt), cmp.Compare(a.uid, b.uid))
	})
	protected, others := splitByBudget(lower, budgets)
	plan := &preemption{agent: n.Agent, priority: math.MinInt32, deadline: s.now.Add(preemptionTimeout)}
	for i, other := range slices.Concat(protected, others) {
		if rest := free.minus(other.allocation()); rest.contains(need) {
			free = rest
			continue
		}
		plan.victims, plan.priority = append(plan.victims, other), max(plan.priority, other.Spec.Priority)
		if i < len(protected) {
			plan.violations++
		}
	}
	if len(plan.victims) == 0 {
		return nil
	}
	return plan
}

// splitByBudget separates the pods whose deletion would exceed a disruption budget, and keeps their order. The last pods
// use up the allowed disruptions.
func splitByBudget(pods []*pod, budgets []object.Budget) (protected, others []*pod) {
	exceeds := map[*pod]bool{}
	for _, b := range budgets {
		allowed := b.Status.DisruptionsAllowed
		for _, p := range slices.Backward(pods) {
			if b.Covers(p.Pod) {
				allowed--
				exceeds[p] = exceeds[p] || allowed < 0
			}
		}
	}
	for _, p := range pods {
		if exceeds[p] {
			protected = append(protected, p)
		} else {
			others = append(others, p)
		}
	}
	return protected, others
}
