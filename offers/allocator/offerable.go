package allocator

import (
	"slices"

	"muster/offers/capability"
	"muster/offers/resource"
)

// agentVisit holds the state of an allocation run for the agent and role that it is currently considering.
type agentVisit struct {
	agent          *agent
	under          *role
	unreserved     resource.Quantities // the agent's available unreserved non-revocable scalars
	spare          resource.Limits     // cluster headroom beyond what quota guarantees require
	quotaRemaining resource.Limits     // unreserved resources that quotas still allow the role to take
	cut            bool                // quotas allow less than the agent's unreserved resources, so offers must be trimmed
	views          [8]view             // offerable resources, cached by capability class; see classOf
	plain          bool                // offerable resources depend on neither role nor capabilities, unless cut is set
	revisit        bool                // a client was skipped for its queue, and may want what the others leave
	general        bool                // offerable resources do not depend on the role, unless cut is set
}

// view holds the resources of an agent that can be offered to frameworks with a given role and given capabilities. It
// also holds the offer filters that apply to these resources.
type view struct {
	ready    bool
	enough   bool // the resources meet the minimum offer size, Config.MinAllocatable
	number   uint64
	set      resource.Set
	refusals []*refusal
}

// beginAgent makes ag the current agent.
func (r *run) beginAgent(ag *agent) {
	r.agent, r.under, r.cut, r.parts, r.revisit = ag, nil, false, 0, false
	r.availableChanged()
}

// selectRole sets the current role, and invalidates the cached offerable resources if they depend on the role.
func (r *run) selectRole(role *role) {
	if r.under == role {
		return
	}
	if !r.general || r.cut {
		r.invalidateViews()
	}
	r.under = role
	r.applyQuota()
}

// availableChanged updates the visit's state after the agent's available resources have changed.
func (r *run) availableChanged() {
	r.plain = r.agent.available.Plain()
	r.general = r.plain || r.agent.available.Reserved().Empty()
	r.invalidateViews()
	if r.quotas == 0 {
		return
	}
	r.unreserved, r.spare = chargeable(&r.agent.available), r.surplus()
	if r.under != nil {
		r.applyQuota()
	}
}

// lastRank returns the last quota rank whose roles can be offered any of the agent's resources. Roles that are at their
// quota limit can be offered only reserved or revocable resources.
func (r *run) lastRank() rank {
	if r.plain {
		return rankOrdinary
	}
	return rankAtLimit
}

// recordSharedOffer records that shared volumes of the current agent were offered in this run.
func (r *run) recordSharedOffer(shared resource.Set) {
	if r.offeredShared == nil {
		r.offeredShared = make(map[*agent]resource.Set)
	}
	r.offeredShared[r.agent] = r.offeredShared[r.agent].Add(shared)
}

func (r *run) invalidateViews() {
	for i := range r.views {
		r.views[i].ready = false
	}
}

func (r *run) view(class int) *view {
	if r.plain {
		class = allCapabilities
	}
	v := &r.views[class]
	if !v.ready {
		r.computeView(v, class)
	}
	return v
}

// allCapabilities is the capability class (see classOf) of a framework that supports all kinds of resources.
const allCapabilities = 7

// classOf returns a bit mask of a framework's capabilities for shared, revocable and refined resources.
func classOf(c capability.Set) int {
	class := 0
	for i, has := range [...]bool{c.Shared, c.Revocable, c.Refinement} {
		if has {
			class |= 1 << i
		}
	}
	return class
}

func (r *run) computeView(v *view, class int) {
	set := r.agent.available
	if !r.plain {
		set = set.AllocatableTo(r.under.name).Sub(r.offeredShared[r.agent])
	}
	if r.cut {
		set = set.Chop(r.quotaRemaining)
	}
	r.fillView(v, readableBy(set, class))
}

// fillView sets the resources of v, and returns v.
func (r *run) fillView(v *view, set resource.Set) *view {
	r.viewCount++
	v.ready, v.set, v.number = true, set, r.viewCount
	v.enough = enough(set, r.cfg.MinAllocatable)
	v.refusals = v.refusals[:0]
	for _, refusal := range r.agent.refusals {
		if refusal.refused.Contains(set) {
			v.refusals = append(v.refusals, refusal)
		}
	}
	return v
}

// readableBy returns the resources in set that a framework of the given capability class supports.
func readableBy(set resource.Set, class int) resource.Set {
	if class&1 == 0 {
		set = set.NonShared()
	}
	if class&2 == 0 {
		set = set.NonRevocable()
	}
	if class&4 == 0 {
		set = set.Unrefined()
	}
	return set
}

// enough reports whether set is large enough to be offered.
func enough(set resource.Set, minimum []resource.Quantities) bool {
	return !set.Empty() && (len(minimum) == 0 || reaches(set.Quantities(), minimum))
}

// minimum returns the minimum offer sizes that apply to the client.
func (a *Allocator) minimum(c *client) []resource.Quantities {
	if c.minimum != nil {
		return c.minimum
	}
	return a.cfg.MinAllocatable
}

// reaches reports whether q meets at least one of the minimum offer sizes.
func reaches(q resource.Quantities, minimum []resource.Quantities) bool {
	return slices.ContainsFunc(minimum, q.Contains)
}
