package allocator

import (
	"slices"
	"time"

	"muster/offers/resource"
)

// Allocate returns new offers, grouped by framework. The offered resources count as allocated. Allocate considers the
// agents that events have affected since the last call. Once per AllocationInterval, it considers all agents. The
// result is valid until the next call, which reuses the slice. DESIGN.md defines touched, fresh, batch and hold.
func (a *Allocator) Allocate(now time.Time) []Offer {
	a.advanceClock(now)
	a.expireFilters()
	if a.awaiting() { // see PauseForRecovery
		return nil
	}
	a.runs++

	// Select the agents. The periodic work comes first, because it can touch agents and make clients fresh.
	a.doPeriodicWork()
	fresh := a.takeFresh()
	candidates := a.candidates()
	if len(candidates) == 0 {
		return nil
	}

	// Visit the agents once per stage. Unmet guarantees are served on all agents before any other offer is made.
	r := run{Allocator: a, fresh: fresh, split: a.splitting()}
	r.out = slices.Grow(a.scratch.offers, len(candidates))
	if !a.root.quota.owed.Empty() {
		r.runStage(guaranteeStage, candidates)
	}
	r.runStage(fairShareStage, candidates)

	// The run has counted offers toward their groups to keep its DRF order current. Undo that, because the caller
	// counts each offer itself with CountOffer.
	for _, o := range r.counted {
		a.CountUsage(o.Framework, o.Group, o.Resources, -1)
	}

	r.byFramework()
	a.scratch.recycle(candidates, r.out)
	return r.out
}

// doPeriodicWork starts a batch if one is due, and does the work that is too expensive to do after every event.
func (a *Allocator) doPeriodicWork() {
	batch := a.now >= a.lastBatch+moment(a.cfg.AllocationInterval)
	if batch {
		a.lastBatch = a.now
		a.all = true
		a.renewShares()
	}
	if batch || a.quotaChanged {
		a.reconsiderQuotas()
	}
	a.recheckDemands(batch)
	if len(a.waiting) > 0 && a.now >= a.nextHoldUpdate {
		a.updateHolds()
	}
}

// scratch holds buffers that are reused between allocation runs. A run can make an offer for every agent, and
// allocating new memory for these offers would take longer than computing them.
type scratch struct {
	offers     []Offer
	candidates []*agent
}

// maxScratch is the maximum capacity of an offer buffer that is kept for reuse.
const maxScratch = 1 << 16

// recycle keeps the buffers of a finished run for the next one.
func (s *scratch) recycle(candidates []*agent, offers []Offer) {
	clear(candidates)
	s.candidates = candidates[:0]
	if cap(offers) <= maxScratch {
		s.offers = offers[:0]
	}
}

// candidates returns the agents to consider in this allocation run. Normally these are the agents that have changed. A
// full run also includes each agent with available resources that has not been checked against every framework.
func (a *Allocator) candidates() []*agent {
	from, out := a.touched, a.scratch.candidates
	if a.all {
		from = a.open
	}
	for _, ag := range from {
		if a.includeQuiet || ag.touched || !ag.quiet {
			out = append(out, ag)
		}
	}
	for _, ag := range a.touched {
		ag.touched = false
	}
	clear(a.touched)
	a.touched = a.touched[:0]
	a.all = false
	a.includeQuiet = false
	return out
}

// takeFresh clears the list of newly eligible frameworks, and returns those that still compete for offers.
func (a *Allocator) takeFresh() []*client {
	out := a.fresh[:0]
	for _, c := range a.fresh {
		c.fresh = false
		if c.in != nil {
			out = append(out, c)
		}
	}
	a.fresh = nil
	return out
}

// stage is a pass of an allocation run over all candidate agents. Only runStage changes it.
// Mesos: src/master/allocator/mesos/hierarchical.cpp, __generateOffers.
type stage uint8

const (
	// fairShareStage makes all remaining offers, and ends every run. It is the zero value, because Grant and Explain
	// apply its rules outside a run.
	fairShareStage stage = iota
	// guaranteeStage comes first if a quota guarantee is unmet. It makes only offers that count toward a guarantee.
	guaranteeStage
)

// run holds the state of one allocation run.
type run struct {
	*Allocator
	fresh         []*client
	freshTree     *freshTree // role tree of the newly eligible frameworks; built on first use
	out           []Offer    // offers, in the order in which they were made
	to            []*framework
	counted       []Offer // offers that count toward a group until the caller takes over after the run
	stage         stage
	offeredShared map[*agent]resource.Set // shared volumes offered in this run
	prefetchSink  int
	forMute       bool // this pass serves the muted frameworks, which come last
	checks        int  // number of framework-agent checks so far
	agentVisit
	split
}

// maxChecksPerRun is the maximum number of framework-agent checks in one allocation run, and corresponds to about 40
// ms. The remaining agents wait for the next run.
//
// A typical run needs only a few checks per agent. The limit is reached when thousands of clients reject every agent,
// or when a framework revives a thousand roles.
const maxChecksPerRun = 1 << 20

// runStage visits the agents in random order, until all are visited or the run has used up its checks.
func (r *run) runStage(s stage, agents []*agent) {
	r.stage = s

	r.rand.Shuffle(len(agents), func(i, j int) { agents[i], agents[j] = agents[j], agents[i] })
	r.namedFirst(agents)
	if r.resuming {
		// Agents that the last run has postponed come last, in both stages.
		moveToFront(agents, func(ag *agent) bool { return !ag.postponed })
		if s == fairShareStage {
			r.resuming = false
		}
	}

	for i, ag := range agents {
		if r.checks > r.maxChecks {
			r.postpone(agents[i:])
			return
		}
		if i%prefetchBatch == 0 {
			r.prefetchSink += prefetch(agents[i:min(i+prefetchBatch, len(agents))])
		}
		if ag.open > 0 {
			r.left = len(agents) - i
			r.visit(ag)
		}
	}
}

// postpone defers agents to the next allocation run, which is due immediately. The next run visits these agents after
// the agents that new events have affected.
func (r *run) postpone(agents []*agent) {
	for _, ag := range agents {
		if ag.open > 0 {
			ag.postponed = true
		}
		if ag.open > 0 && !ag.touched { // the first stage may already have postponed the agent
			ag.touched = true
			r.touched = append(r.touched, ag)
		}
	}
	for _, c := range r.fresh {
		c.fresh = true
	}
	r.Allocator.fresh = r.fresh
	r.resuming = true
}

// moveToFront moves the agents that match a predicate to the front, and otherwise preserves the order.
func moveToFront(agents []*agent, are func(*agent) bool) {
	var others []*agent
	n := 0
	for _, ag := range agents {
		if are(ag) {
			agents[n] = ag
			n++
		} else {
			others = append(others, ag)
		}
	}
	copy(agents[n:], others)
}

// prefetchBatch is the number of agents that are prefetched together.
const prefetchBatch = 16

// prefetch loads the most used fields of the given agents into the CPU cache. The agents are scattered in memory, and
// one cache miss per visit would take half of a run's time. Loading them together lets the misses overlap. The return
// value exists only to keep the compiler from removing the loads.
func prefetch(agents []*agent) (n int) {
	if len(agents) == 1 {
		return 0
	}
	for _, ag := range agents {
		if !ag.available.Plain() {
			n += ag.open
		}
		n += len(ag.refusals)
	}
	for _, ag := range agents {
		if len(ag.holdings) > 0 && ag.holdings[len(ag.holdings)-1].set.Plain() {
			n++
		}
		for _, r := range ag.refusals {
			n += len(r.bits)
		}
	}
	return n
}

// visit offers an agent's available resources to the clients that accept them, in DRF order.
func (r *run) visit(ag *agent) {
	r.beginAgent(ag)
	if ag.hold != nil {
		ag.hold.recordProgress(ag)
	}
	offers := len(r.out)
	wasQuiet := ag.quiet // for a quiet agent, only newly eligible frameworks need to be checked
	if !wasQuiet {
		ag.withheld = false
	}

	// Divide the agent if more frameworks have nothing than there are agents left.
	if r.starving > r.left && r.stage == fairShareStage {
		r.divide()
	}
	divided := r.parts > 0

	// Offer the agent. Muted frameworks get only what the others have left.
	r.offerInOrder(wasQuiet)
	if r.mutedCount > 0 && !ag.available.Empty() {
		r.forMute = true
		r.offerInOrder(wasQuiet)
		r.forMute = false
	}
	r.setOpen(ag)
	if r.stage == guaranteeStage {
		return // the agent is visited again in the next stage
	}
	ag.postponed = false

	// Mark the agent as quiet, so that it is not checked again until something changes. Frameworks that did not take
	// the agent's resources will not take a subset of them either.
	//
	// There are two exceptions. A shared volume can be offered again to another framework. A framework that got one
	// part of a split agent was not considered for the other parts.
	ag.quiet = ag.available.Shared().Empty() && !divided
	if ag.withheld {
		r.minSurplus = r.minSurplus.Min(r.spare)
	}
	if r.revisit && len(r.out) > offers {
		r.touch(ag)
	}
}

// offerInOrder tries to offer the current agent to frameworks in DRF order. It considers either all frameworks or only
// the newly eligible ones.
func (r *run) offerInOrder(fresh bool) {
	switch {
	case fresh:
		r.visitFresh()
	case r.stage == guaranteeStage:
		r.root.walkOwed(r.Allocator, r.visitRole)
	case !r.allWithheld():
		r.root.walk(r.Allocator, r.lastRank(), r.visitRole)
	}
}

// visitRole tries to offer the current agent to the frameworks of a role. It returns false if the agent has no
// resources left.
func (r *run) visitRole(role *role) bool {
	if r.agent.available.Empty() {
		return false
	}
	if isGroup(role.name) {
		return r.visitGroup(role)
	}
	r.selectRole(role)
	if r.stage == guaranteeStage && !r.advancesGuarantee() {
		return true
	}
	all := r.view(allCapabilities)
	if all.set.Empty() || (!all.enough && role.overrides == 0) {
		return true
	}
	role.clients.refresh(r.Allocator)
	for _, it := range role.clients.items {
		if !r.consider(it.client) {
			continue
		}
		if r.agent.available.Empty() {
			return false
		}
		if r.stage == guaranteeStage && !r.advancesGuarantee() {
			return true
		}
	}
	return true
}

// consider offers the client all resources of the current agent for which the client is eligible. It reports whether it
// made an offer.
func (r *run) consider(c *client) bool {
	inOtherPass := r.mutedCount > 0 && c.framework.mute != r.forMute
	if c.framework.rationUsed || inOtherPass {
		return false
	}
	if r.stage == fairShareStage {
		r.checks++
	}
	v, why := r.evaluate(c)
	if why != OfferDue || (r.parts > 0 && r.hasPart(c)) {
		return false
	}
	set := v.set
	if r.starving > 0 {
		set = r.part(c, set)
	}
	r.recordOvertaking(c, set)
	r.offer(c, set)
	if c.under != c.role {
		o := r.out[len(r.out)-1]
		o.Group = c.under.name
		r.CountUsage(o.Framework, o.Group, o.Resources, 1)
		r.counted = append(r.counted, o)
	}
	return true
}

// evaluate returns the resources of the current agent for which the framework is eligible. The returned reason is
// OfferDue if these resources can be offered.
func (r *run) evaluate(c *client) (*view, Reason) {
	if !c.selects(r.agent) {
		return nil, NotRequested
	}
	budget := c.framework.budget
	if (r.agent.restricted || c.framework.pools != nil || budget != nil) && r.agent.incompatibility(c, &r.cfg) != "" {
		return nil, Incompatible
	}
	v := r.view(classOf(c.framework.caps))
	if (c.minimum == nil && !v.enough) || (c.minimum != nil && !enough(v.set, c.minimum)) {
		return v, BelowMinimum
	}
	if budget != nil {
		v = r.fillView(&view{}, r.agent.limitPorts(c.framework.group, budget.trim(v.set)))
		if !enough(v.set, r.minimum(c)) {
			return v, GroupQuotaLimited
		}
	}
	if r.agent.hold != nil || c.base != nil || len(c.queues) > 0 {
		var why Reason
		v, why = r.applyNeeds(c, v)
		if why != OfferDue {
			return v, why
		}
	}
	for _, refusal := range v.refusals {
		if refusal.has(c.slot) {
			return v, Filtered
		}
	}
	if c.constraintSet != nil {
		excludes, work := c.constraintSet.excludes(r.agent)
		r.checks += work
		if excludes {
			return v, Constrained
		}
	}
	if c.demand != nil && c.demand.excludesView(r.agent.id, v) {
		return v, NotRequested
	}
	return v, OfferDue
}

// offer grants resources of the current agent to a client, and updates the state that decides the following offers.
func (r *run) offer(c *client, set resource.Set) {
	ag := r.agent
	allocated := set.Allocate(c.role.name)
	r.out = append(r.out, Offer{c.framework.id, c.role.name, ag.id, allocated, c.group})
	r.to = append(r.to, c.framework)

	// Charge the client. A queue charges its scheduler's client too.
	if c.base == nil {
		r.grant(c, ag, allocated)
	} else {
		r.grant(c.base, ag, allocated)
		c.adjust(allocated.Quantities(), resource.Quantities{})
	}
	if c.framework.budget != nil {
		c.framework.budget.subtract(set)
	}
	c.framework.rationUsed = c.framework.rationed
	c.countAllocation()
	if r.freshTree != nil {
		r.freshTree.moved = append(r.freshTree.moved, c)
	}

	// Take the resources from the agent. A shared volume stays available.
	if set.Plain() {
		ag.available = ag.available.Sub(set)
	} else {
		ag.available = ag.available.Sub(set.NonShared())
		if shared := set.Shared(); !shared.Empty() {
			r.recordSharedOffer(shared)
		}
	}
	if ag.hold != nil {
		r.recordHeldOffer(c, ag)
	}
	// Without quotas, updating the headroom once at the end of the agent's visit is sufficient.
	if r.quotas > 0 {
		r.countHeadroom(ag)
	}
	r.availableChanged()
}

// byFramework groups the offers by framework. The groups are ordered by each framework's first offer.
func (r *run) byFramework() {
	var frameworks []*framework
	for _, f := range r.to {
		f.offers++
		if f.offers == 1 {
			frameworks = append(frameworks, f)
		}
	}
	next := 0
	for _, f := range frameworks {
		f.offers, next = next, next+f.offers // f.offers becomes the position of the framework's next offer
	}
	places := make([]int, len(r.to))
	for i, f := range r.to {
		places[i] = f.offers
		f.offers++
	}
	for i := range places {
		for p := places[i]; p != i; p = places[i] {
			r.out[i], r.out[p] = r.out[p], r.out[i]
			places[i], places[p] = places[p], p
		}
	}
	for _, f := range frameworks {
		f.offers = 0
	}
}
