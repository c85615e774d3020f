package allocator

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// agent holds an agent's total, allocated and available resources. The fields that allocation reads come first, for
// cache locality.
type agent struct {
	available       resource.Set // resources that are neither offered nor used, plus all shared volumes
	holdings        []holding
	refusals        []*refusal
	hold            *hold // nil unless resources are kept free for a waiting task
	open            int   // index in Allocator.open plus 1, or 0 if the agent is not in that list
	active          bool  // the agent's resources may be offered
	quiet           bool  // no framework wanted the available resources at the last check
	postponed       bool  // the last allocation run stopped before it reached this agent
	withheld        bool  // the last allocation withheld resources for quota guarantees
	restricted      bool  // some frameworks cannot use this agent; see incompatibility
	overcommitted   bool  // more resources are allocated than the agent has
	touched         bool  // the agent is in Allocator.touched
	id              string
	headroom        resource.Quantities // this agent's contribution to Allocator.headroom
	constraintCache []uint64            // cached results of offer constraints; see constraintSet

	index   int // index in Allocator.list
	pool    string
	gpu     bool
	remote  bool // the agent is outside the cluster's home region
	options AgentOptions
}

// holding is the set of resources that one framework is offered or uses on an agent, in one role.
type holding struct {
	client *client
	set    resource.Set
}

// Usage holds the resources that a framework uses on an agent. Each resource must be allocated to a role.
type Usage struct {
	Framework string
	Resources resource.Set
}

// AddAgent adds an active agent, together with the resources that frameworks use on the agent. Each framework may
// appear only once in used. The frameworks need not have been added to the Allocator yet.
func (a *Allocator) AddAgent(now time.Time, id string, o AgentOptions, used []Usage) {
	a.advanceClock(now)
	if a.agents[id] != nil {
		a.RemoveAgent(now, id)
	}
	ag := &agent{id: id, active: true, index: len(a.list)}
	a.agents[id] = ag
	a.list = append(a.list, ag)
	a.setAgentOptions(ag, o)
	ag.holdings = make([]holding, 0, len(used))
	for i := range used {
		if !used[i].Resources.Empty() {
			a.recordHoldings(a.framework(used[i].Framework), ag, used[i].Resources)
		}
	}
	a.setTotal(a.total.Add(o.forShares()))
	a.recompute(ag)
	a.touch(ag)
}

// ReconcileUsage compares the resources in used with the recorded allocations on an agent, and records any resources
// that are missing.
func (a *Allocator) ReconcileUsage(now time.Time, id string, used []Usage) {
	a.advanceClock(now)
	ag := a.agents[id]
	if ag == nil {
		return
	}
	for i := range used {
		f := a.framework(used[i].Framework)
		a.addUsage(f, ag, used[i].Resources.Sub(ag.heldBy(f)))
		a.removeIfUnused(f)
	}
}

// UpdateAgent replaces an agent's options. If its attributes have changed, all filters on the agent are removed,
// because frameworks declined it based on the old attributes.
// Mesos: src/master/allocator/mesos/hierarchical.cpp, updateSlave.
func (a *Allocator) UpdateAgent(now time.Time, id string, o AgentOptions) {
	a.advanceClock(now)
	ag := a.agents[id]
	if ag == nil {
		return
	}
	old := ag.options
	same := sameAttributes(old.Attributes, o.Attributes)
	if !same {
		a.clearAgentFilters(ag)
	}
	if !sameTraits(&old, &o) {
		ag.constraintCache = nil
	}
	a.setAgentOptions(ag, o)
	if same && old.Total.Equal(o.Total) && old.Duplicated.Equal(o.Duplicated) &&
		old.Hostname == o.Hostname && proto.Equal(old.Domain, o.Domain) &&
		old.NoMultiRole == o.NoMultiRole && old.NoHierarchicalRoles == o.NoHierarchicalRoles {
		return
	}
	a.setTotal(a.total.Sub(old.forShares()).Add(o.forShares()))
	a.recompute(ag)
	a.touch(ag)
}

// RemoveAgent removes an agent and all allocations on it.
func (a *Allocator) RemoveAgent(now time.Time, id string) {
	a.advanceClock(now)
	ag := a.agents[id]
	if ag == nil {
		return
	}
	for len(ag.holdings) > 0 {
		h := ag.holdings[len(ag.holdings)-1]
		a.reclaim(h.client, ag, h.set)
		a.updateClient(h.client)
	}
	a.clearAgentFilters(ag)
	if ag.hold != nil {
		a.releaseHolds(ag.hold.client)
	}
	a.ordinary = a.ordinary.Sub(ag.options.Total.NonRevocable().Quantities())
	ag.active = false
	a.revision++
	a.setOpen(ag)
	last := a.list[len(a.list)-1]
	a.list[ag.index], last.index = last, ag.index
	a.list[len(a.list)-1] = nil
	a.list = a.list[:len(a.list)-1]
	delete(a.agents, id)
	a.setTotal(a.total.Sub(ag.options.forShares()))
	a.chargeReservations(ag.options.Total, resource.Set{})
}

// UpdateRevocable replaces the revocable part of an agent's total. It returns the revocable resources that frameworks
// hold in excess of the new total. The caller should rescind offers that contain these excess resources.
func (a *Allocator) UpdateRevocable(now time.Time, id string, revocable resource.Set) resource.Set {
	ag := a.agents[id]
	if ag == nil {
		return resource.Set{}
	}
	o := ag.options
	o.Total = o.Total.NonRevocable().Add(revocable.Unallocate().Revocable())
	a.UpdateAgent(now, id, o)
	held := resource.Set{}
	for _, h := range ag.holdings {
		held = held.Add(h.set.Unallocate().Revocable())
	}
	return held.Sub(o.Total)
}

// ActivateAgent allows an agent's resources to be offered.
func (a *Allocator) ActivateAgent(now time.Time, id string) {
	a.advanceClock(now)
	if ag := a.agents[id]; ag != nil && !ag.active {
		ag.active = true
		a.revision++
		a.touch(ag)
	}
}

// DeactivateAgent stops offering an agent's resources. Existing allocations are not affected.
func (a *Allocator) DeactivateAgent(now time.Time, id string) {
	a.advanceClock(now)
	if ag := a.agents[id]; ag != nil {
		ag.active = false
		a.revision++
		a.setOpen(ag)
	}
}

func (a *Allocator) setAgentOptions(ag *agent, o AgentOptions) {
	o.Total = o.Total.Unallocate()
	a.chargeReservations(ag.options.Total, o.Total)
	a.ordinary = a.ordinary.Add(o.Total.NonRevocable().Quantities()).Sub(ag.options.Total.NonRevocable().Quantities())
	ag.options = o
	a.revision++
	ag.gpu = o.Total.Scalar("gpus") > 0
	region := o.Domain.GetFaultDomain().GetRegion().GetName()
	ag.remote = a.cfg.Region != "" && region != "" && region != a.cfg.Region
	ag.pool = pool.Of(o.Attributes)
	ag.restricted = ag.gpu && !a.cfg.GPUsForAll || ag.remote || o.NoMultiRole || o.NoHierarchicalRoles ||
		ag.pool != pool.Default
}

// incompatibility describes a mismatch of pools or capabilities between the client and the agent, or returns "".
// Mesos: src/master/allocator/mesos/hierarchical.cpp, isCapableOfReceivingAgent, isFiltered.
func (ag *agent) incompatibility(c *client, cfg *Config) string {
	caps := &c.framework.caps
	switch {
	case !c.framework.pools.Includes(ag.pool):
		return "the framework does not select the agent's pool"
	case c.framework.budget != nil && !c.framework.budget.Pools.Includes(ag.pool):
		return "the framework's group may not use the agent's pool"
	case ag.gpu && !caps.GPU && !cfg.GPUsForAll:
		return "the framework lacks GPU_RESOURCES"
	case ag.remote && !caps.RegionAware:
		return "the framework lacks REGION_AWARE"
	case ag.options.NoMultiRole && caps.MultiRole:
		return "the agent lacks MULTI_ROLE"
	case ag.options.NoHierarchicalRoles && c.role.parent.parent != nil:
		return "the agent lacks HIERARCHICAL_ROLE"
	}
	return ""
}

// touch marks the agent to be considered in the next allocation run.
func (a *Allocator) touch(ag *agent) {
	ag.quiet = false
	a.setOpen(ag)
	if !ag.touched && ag.open > 0 {
		ag.touched = true
		a.touched = append(a.touched, ag)
	}
}

// setOpen adds the agent to the list of agents that have resources to offer, or removes it from the list. It also
// updates the allocator's headroom.
func (a *Allocator) setOpen(ag *agent) {
	a.countHeadroom(ag)
	open := ag.active && !ag.available.Empty()
	switch {
	case open && ag.open == 0:
		a.open = append(a.open, ag)
		ag.open = len(a.open)
	case !open && ag.open > 0:
		last := a.open[len(a.open)-1]
		a.open[ag.open-1], last.open = last, ag.open
		a.open[len(a.open)-1] = nil
		a.open = a.open[:len(a.open)-1]
		ag.open = 0
	}
}

// sameAttributes reports whether a and b contain the same attributes, in any order.
func sameAttributes(a, b []*mesos.Attribute) bool {
	return slices.Equal(attributeKeys(a), attributeKeys(b))
}

func attributeKeys(attributes []*mesos.Attribute) []string {
	keys := make([]string, len(attributes))
	for i, attribute := range attributes {
		keys[i] = attribute.String()
	}
	slices.Sort(keys)
	return keys
}
