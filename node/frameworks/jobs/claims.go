package jobs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// Small runs would starve a large run by taking resources as soon as they become free. In each round, a run that does
// not fit therefore claims the agents on which it will fit when the role's running job tasks have finished. Later runs
// do not start on those agents. If the run is waiting for quota, they do not start at all. A run that would not fit even
// then claims nothing, and blocks no other run.

// claimGrace is how long a claim lasts without being confirmed. A round can miss resources, for example those of a task
// that has just finished.
const claimGrace = 15 * time.Second

// claim is the set of agents that are kept free for a waiting run.
type claim struct {
	agents    []string
	confirmed time.Time
}

// claims holds the claims of one round.
type claims struct {
	byAgent map[string]*run
	quota   *run // the run that is waiting for the role's quota, or nil

	// These fields are nil until they are needed.
	drained   *placement.Batch // the round's offers plus the resources of the role's job tasks
	unoffered []placement.Machine
	byQuota   map[string][]*queue // the queues of the groups that have a quota, by group
}

// exclusion returns the value of Request.Exclude for a run. Claims do not apply to a run that has tasks on a claimed
// agent. These tasks may be waiting for the missing ones, and the claim counts on them to finish.
func (c *claims) exclusion(r *run) func(agent string) string {
	if len(c.byAgent) == 0 {
		return nil
	}
	for t := range r.tasks.all() {
		if t.active() && (c.byAgent[t.Agent].outranks(r) || c.quota.outranks(r)) {
			return nil
		}
	}
	return func(agent string) string {
		if c.quota.outranks(r) {
			return fmt.Sprintf("the role's quota is kept free for run %s, which is ahead in the queue", c.quota.ID)
		}
		if owner := c.byAgent[agent]; owner.outranks(r) {
			return fmt.Sprintf("it is kept free for run %s, which is ahead in the queue", owner.ID)
		}
		return ""
	}
}

// outranks reports whether the claim of r applies to a run that is behind it. r may be nil.
func (r *run) outranks(later *run) bool {
	return r != nil && r.sharesQueues(later) && (r.spec().StartTogether || r.spec().Priority > later.spec().Priority)
}

// claimAgents updates the claim of a run that did not fit the batch.
func (s *Scheduler) claimAgents(r *run, batch *placement.Batch, c *claims) {
	if c.drained == nil {
		c.drained = s.afterRuns(r, batch, r.sharesRole)
	}
	drained, a, count := c.drained, r.template.app, r.tasksAtOnce(s.now)
	var plan placement.Plan
	if drained.Covers(a, count) { // otherwise the run exceeds the quota or the cluster
		plan = s.includeUnoffered(r, drained, c).Plan(s.newRequest(r, c), count)
	}
	if plan.Instances == count {
		r.claim = claim{slices.Collect(maps.Keys(plan.ByAgent)), s.now}
	} else if s.now.Sub(r.claim.confirmed).Abs() > claimGrace {
		r.claim = claim{}
	}
	if len(r.claim.agents) > 0 && (c.quota == nil || r.spec().StartTogether) &&
		!batch.Covers(a, count) && s.includeUnoffered(r, batch, c).Covers(a, count) {
		c.quota = r
	}
	for _, agent := range r.claim.agents {
		if c.byAgent[agent] == nil || r.spec().StartTogether {
			c.byAgent[agent] = r
		}
	}
}

func (r *run) sharesQueues(other *run) bool {
	return r.queue == nil || other.queue == nil || r.queue.group == other.queue.group
}

func (r *run) sharesRole(other *run) bool { return r.spec().role() == other.spec().role() }

// afterRuns returns a copy of a round's batch in which the tasks of the selected runs have released their resources to
// the waiting run. It omits the tasks on agents that accept no new tasks.
func (s *Scheduler) afterRuns(waiting *run, batch *placement.Batch, selected func(*run) bool) *placement.Batch {
	var finished []placement.Occupant
	for id, r := range s.tasks {
		t, a := r.tasks.byID[id], r.template.app
		node := s.waiting.nodes[t.Agent]
		if t.active() && a != nil && node != nil && selected(r) && s.driver.Evacuation(t.Agent) == driver.NoEvacuation {
			finished = append(finished, placement.Occupant{Node: node, App: a})
		}
	}
	return batch.AfterRelease(finished, waiting.queue.role)
}
