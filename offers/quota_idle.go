package offers

import (
	"slices"
	"time"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/reclaim"
	"muster/offers/resource"
	"muster/offers/task"
)

// The CPUs and memory that are withheld for an idle guarantee are also offered as revocable resources. The allocator
// still counts the originals as free, so non-revocable offers do not change and never wait for an eviction.

// overcommitGrace limits the grace period of a task that uses an idle guarantee's memory, because a non-revocable task
// can start on the same memory at any time.
const overcommitGrace = 3 * time.Second

// markIdleGuarantee labels the tasks of one launch if they exceed the agent's oversubscribed resources. The resources
// of their executor, which may be nil, count unless it is already running.
func (x *acceptance) markIdleGuarantee(e *mesos.ExecutorInfo, forExecutor resource.Set, tasks ...*task.Prepared) {
	a := x.agent
	if a.IdleGuarantees.Empty() {
		return
	}
	var needed resource.Quantities
	if a.Executors[x.framework.ID][e.GetExecutorId().GetValue()] == nil {
		needed = forExecutor.Revocable().Quantities()
	}
	for _, t := range tasks {
		needed = needed.Add(t.Resources.Revocable().Quantities())
	}
	if a.Revocable.Quantities().Sub(a.Allocated.Revocable().Quantities()).Contains(needed) {
		return
	}
	for _, t := range tasks {
		label := &mesos.Label{Key: new(protocol.IdleGuaranteeLabel), Value: new("true")}
		t.Info.Labels = &mesos.Labels{Labels: append(slices.Clone(t.Info.GetLabels().GetLabels()), label)}
	}
}

// idleGuarantees returns the resources that are withheld for roles that have waited for fewer than the given number of
// checks.
func (r *roles) idleGuarantees(lookUp func(string) reclaim.Role, checks int) resource.Quantities {
	all := map[string]reclaim.Role{}
	for _, q := range r.Registry.Quotas() {
		for name := q.GetRole(); name != "" && len(q.GetGuarantees()) > 0; name = resource.ParentRole(name) {
			all[name] = lookUp(name)
		}
	}
	if len(all) == 0 {
		return resource.Quantities{}
	}
	return reclaim.IdleGuarantees(all, r.unused(), func(name string) bool { return r.unmet[name].checks >= checks })
}

// offerIdleGuarantees divides the given resources among the agents, as revocable resources.
func (r *roles) offerIdleGuarantees(agents []*cluster.Agent, idle resource.Quantities) {
	var hosts []reclaim.Host
	for _, a := range agents {
		if !idle.Empty() && r.Offerable(a) && a.AcceptsIdleGuarantees {
			unused := unusedOn(a).Min(a.Total.Named("cpus", "mem").Quantities())
			hosts = append(hosts, reclaim.Host{ID: a.ID, Unused: unused, InUse: beyondEstimate(a)})
		}
	}
	amounts := reclaim.Distribute(idle, hosts)
	for _, a := range agents {
		r.SetIdleGuarantees(a, amounts[a.ID])
	}
}

// evictDisplaced evicts tasks that run on idle guarantees if non-revocable tasks have taken their place on the agent.
func (r *roles) evictDisplaced(a *cluster.Agent) {
	candidates, inUse := idleGuaranteeTasks(a)
	if len(candidates) == 0 {
		return
	}
	victims := slices.Concat(reclaim.SelectNewest(candidates, inUse.Sub(unusedOn(a)))...)
	r.evict(victims, "it ran on an idle guarantee, and non-revocable tasks now need the resources")
}

// evictBeyondIdle evicts tasks that run on guarantees that are no longer idle. The waiting role may need the ports or
// other non-revocable resources of these tasks. Tasks of waiting roles are not evicted.
func (r *roles) evictBeyondIdle(agents []*cluster.Agent, idle resource.Quantities) {
	var all []reclaim.Candidate[[]*task.Task]
	var total resource.Quantities
	for _, a := range agents {
		if !r.Offerable(a) {
			continue
		}
		candidates, inUse := idleGuaranteeTasks(a)
		total = total.Add(inUse)
		for _, c := range candidates {
			if r.isWaiting(c.Task[0].Resources.AllocatedRoles()[0]) {
				idle = idle.Add(c.Resources) // the task uses its own role's guarantee
			} else {
				all = append(all, c)
			}
		}
	}
	victims := slices.Concat(reclaim.SelectNewest(all, total.Sub(idle))...)
	r.evict(victims, "it ran on an idle guarantee, whose role now has waiting work")
}

// isWaiting reports whether a role waits for the guarantee that applies to it: its own, or else its closest ancestor's.
func (r *roles) isWaiting(role string) bool {
	for role != "" && len(r.Registry.Quota(role).GetGuarantees()) == 0 {
		role = resource.ParentRole(role)
	}
	return r.unmet[role].checks > 0
}

// beyondEstimate returns the revocable resources in use that exceed the agent's oversubscribed resources.
func beyondEstimate(a *cluster.Agent) resource.Quantities {
	return a.Allocated.Revocable().Quantities().Sub(a.Revocable.Quantities())
}

// idleGuaranteeTasks returns the agent's tasks that run on idle guarantees, and how much of these guarantees they use.
// It omits tasks that are stopping.
func idleGuaranteeTasks(a *cluster.Agent) (candidates []reclaim.Candidate[[]*task.Task], inUse resource.Quantities) {
	beyond := beyondEstimate(a)
	if beyond.Empty() {
		return nil, inUse
	}
	add := func(used resource.Set, tasks ...*task.Task) {
		for _, t := range tasks {
			used = used.Add(*t.Resources)
		}
		revocable, running := used.Revocable().Quantities(), slices.DeleteFunc(slices.Clone(tasks), isStopping)
		if len(running) == 0 {
			beyond = beyond.Sub(revocable)
		} else if slices.ContainsFunc(tasks, usesIdleGuarantee) {
			inUse = inUse.Add(revocable)
			candidates = append(candidates, reclaim.Candidate[[]*task.Task]{
				Task: running, Agent: a.ID, Resources: revocable, Started: startTime(running[0]),
			})
		}
	}
	for _, s := range tasksByExecutor(a) {
		if s.independent() {
			s.tasks = s.evictable()
		} else if s.executor != nil && !s.executor.Resources.Revocable().Empty() {
			add(s.executor.Resources, s.tasks...) // a revocable executor is evicted with all its tasks
			continue
		}
		for _, t := range s.tasks {
			add(resource.Set{}, t)
		}
	}
	return candidates, inUse.Min(beyond)
}

func usesIdleGuarantee(t *task.Task) bool { return protocol.UsesIdleGuarantee(t.Msg.GetLabels()) }
