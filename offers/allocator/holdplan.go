package allocator

import (
	"cmp"
	"slices"

	"muster/offers/resource"
)

// holdSample is the number of agents that are compared for a hold, if they have room for the tasks.
const holdSample = 256

// holdCandidate is an agent with the number of a need's tasks that fit on it.
type holdCandidate struct {
	agent *agent
	tasks int // planned

	free      int     // now
	held      int     // under the client's current hold
	afterJobs int     // when the finite tasks have finished
	afterAll  int     // when all but the long-running tasks have finished
	missing   float64 // the largest fraction of a task that is still in use, for the first task that does not fit now
}

// planHolds chooses the agents to hold for a client's first need, or none if it would not fit however long it waited.
// It keeps the agents that are already held, so the wait is at most as long as their tasks run. Among the others, it
// prefers those whose tasks are known to finish, and then those that lack the least.
func (a *Allocator) planHolds(c *client) []holdCandidate {
	w := c.waiting
	candidates := a.holdCandidates(c)
	slices.SortStableFunc(candidates, func(x, y holdCandidate) int {
		return cmp.Or(cmp.Compare(y.held, x.held), cmp.Compare(x.missing, y.missing))
	})
	left := w.needs[0].Tasks
	for stage := range 4 {
		for i := range candidates {
			p := &candidates[i]
			more := min(left, max(0, [...]int{p.free, p.held, p.afterJobs, p.afterAll}[stage]-p.tasks))
			p.tasks, left = p.tasks+more, left-more
		}
	}
	if left > 0 {
		w.avoided = nil
		return nil
	}
	return slices.DeleteFunc(candidates, func(p holdCandidate) bool { return p.tasks == 0 })
}

// planExtraHolds chooses up to count agents that are not held, and that will have room for a single task. It
// prefers those that the client has held so far.
func (a *Allocator) planExtraHolds(c *client, count int, earlier []*agent) (plan []holdCandidate) {
	unsuitable := func(p holdCandidate) bool { return p.agent.hold != nil || p.free > 0 || p.afterJobs == 0 }
	for _, ag := range earlier {
		plan = append(plan, a.holdCandidate(c, ag))
	}
	if plan = slices.DeleteFunc(plan, unsuitable); len(plan) < count {
		plan = append(plan, slices.DeleteFunc(a.sampleCandidates(c, 0), func(p holdCandidate) bool {
			return unsuitable(p) || slices.Contains(earlier, p.agent)
		})...)
	}
	slices.SortStableFunc(plan, func(x, y holdCandidate) int { return cmp.Compare(x.missing, y.missing) })
	return plan[:min(count, len(plan))]
}

// holdCandidates returns the held agents and a sample of the others, as far as they could run the client's first need.
func (a *Allocator) holdCandidates(c *client) (all []holdCandidate) {
	w, missing := c.waiting, c.waiting.needs[0].Tasks
	for _, ag := range w.held {
		if p := a.holdCandidate(c, ag); p.afterAll > 0 {
			all, missing = append(all, p), missing-p.afterAll
		}
	}
	if w.needs[0].Tasks == 1 && len(all) > 0 && all[0].afterJobs > 0 { // the task is offered any agent that has room sooner
		return all
	}
	return append(all, a.sampleCandidates(c, missing)...)
}

// sampleCandidates returns random agents that are not held: holdSample, or more to have room for the tasks.
func (a *Allocator) sampleCandidates(c *client, tasks int) (all []holdCandidate) {
	first := a.rand.IntN(len(a.list) + 1)
	for i := range a.list {
		if len(all) >= holdSample && tasks <= 0 {
			break
		}
		if ag := a.list[(first+i)%len(a.list)]; ag.hold == nil {
			if p := a.holdCandidate(c, ag); p.afterAll > 0 {
				all, tasks = append(all, p), tasks-p.afterAll
			}
		}
	}
	if tasks > 0 && len(a.list) > holdSample { // searching a large cluster in vain is expensive
		c.waiting.retryAt = a.now + minHoldBackoff
	}
	return all
}

func (a *Allocator) holdCandidate(c *client, ag *agent) holdCandidate {
	n, p := &c.waiting.needs[0], holdCandidate{agent: ag}
	if !ag.active || !n.suits(ag) || c.waiting.avoided[ag.id] || ag.incompatibility(c, &a.cfg) != "" {
		return p
	}
	if c.constraintSet != nil {
		if excludes, _ := c.constraintSet.excludes(ag); excludes {
			return p
		}
	}
	free := chargeable(&ag.available)
	afterJobs, afterAll := ag.freeLater()
	p.free, p.afterJobs, p.afterAll = n.slots(free), n.slots(afterJobs), n.slots(afterAll)
	if h := ag.hold; h != nil && (p.afterJobs > 0 || n.Tasks > 1) {
		p.held = min(h.tasks, p.afterAll)
	}
	missing := n.Resources.Times(p.free + 1).Sub(free)
	if p.missing = missing.DominantShare(&n.Resources); ag.hold != nil {
		p.missing = 0
	}
	return p
}

// freeLater returns an agent's free resources once its finite tasks have finished, and once all but the long-running
// tasks have.
func (ag *agent) freeLater() (afterJobs, afterAll resource.Quantities) {
	afterJobs = chargeable(&ag.available)
	afterAll = afterJobs
	for i := range ag.holdings {
		h := &ag.holdings[i]
		switch h.client.framework.kind {
		case FiniteTasks:
			afterJobs = afterJobs.Add(chargeable(&h.set))
			afterAll = afterAll.Add(chargeable(&h.set))
		case OtherTasks:
			afterAll = afterAll.Add(chargeable(&h.set))
		}
	}
	return afterJobs, afterAll
}
