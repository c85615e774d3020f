package allocator

import (
	"time"

	"muster/offers/resource"
)

// Request describes resources that a framework wants to receive in a single offer. If Agent is set, the offer must come
// from that agent. A request that names an agent and no resources matches any offer from that agent.
type Request struct {
	Agent     string
	Resources resource.Set // reservations are ignored
}

// requestList holds a framework's requests. All of the framework's roles share the list.
type requestList struct {
	requests []request
	users    int    // number of roles that share the list
	met      *agent // the agent that most recently matched one of the requests
	seen     uint64 // ID of the agent view that was last compared with the requests
	fits     bool   // whether that agent view matched one of the requests
}

// demand holds the resource requests of a framework in one role. As long as some agent could satisfy one of the
// requests, the framework gets only offers that match a request. An agent could satisfy a request if the request would
// fit with the agent idle and the framework's quota unused.
type demand struct {
	*requestList
	place    int    // index in Allocator.demanding
	met      *agent // an agent that could satisfy a request; if nil, offers are unrestricted
	revision uint64 // the Allocator.revision for which the field met is valid
	next     int    // index in Allocator.list at which an interrupted search continues
	began    uint64 // the Allocator.revision at which the interrupted search began
}

// maxSearchBudget is the maximum number of comparisons between requests and agents in one allocation interval. It is
// about the number of agents in the largest clusters. The remaining comparisons wait for the next interval.
//
// The limit prevents thousands of demands from delaying the offers to other frameworks. Results may be a second out of
// date, which does little harm.
const maxSearchBudget = 1 << 16

type request struct {
	agent     string
	revocable bool
	least     resource.Quantities // the requested scalars
	rest      resource.Set        // the requested non-scalar resources
}

// Request replaces a framework's resource requests, for all roles that the framework currently subscribes to. An empty
// list removes the requests. Requests never increase a framework's share. Their only effect is that offers which match
// no request go to other frameworks.
func (a *Allocator) Request(now time.Time, id string, requests []Request) {
	a.advanceClock(now)
	compiled := make([]request, len(requests))
	for i, r := range requests {
		set := r.Resources.Unallocate().StripReservations()
		compiled[i] = request{agent: r.Agent, revocable: !set.Revocable().Empty(), least: set.Quantities()}
		var scalars []string
		for name := range compiled[i].least.All {
			scalars = append(scalars, name)
		}
		compiled[i].rest = set.Without(scalars...)
	}
	w := &requestList{requests: compiled}
	for _, c := range a.subscribedClients(id, nil) {
		if len(compiled) == 0 {
			a.clearDemand(c)
			continue
		}
		a.removeDemand(c) // the client keeps its holds if its need stays the same
		if w.users++; w.users == 1 {
			a.countNamed(w, 1)
		}
		c.demand = &demand{requestList: w, place: len(a.demanding)}
		a.demanding = append(a.demanding, c)
		a.updateRequestedNeed(c)
		a.markFresh(c)
	}
}

// clearDemand removes a client's demand, and the need that follows from it.
func (a *Allocator) clearDemand(c *client) {
	a.removeDemand(c)
	a.updateRequestedNeed(c)
}

func (a *Allocator) removeDemand(c *client) {
	d := c.demand
	if d == nil {
		return
	}
	last := len(a.demanding) - 1
	a.demanding[last].demand.place = d.place
	a.demanding[d.place], a.demanding[last] = a.demanding[last], nil
	a.demanding = a.demanding[:last]
	c.demand = nil
	if d.users--; d.users == 0 {
		a.countNamed(d.requestList, -1)
	}
	a.markFresh(c)
}

// countNamed adds the given amount to the request count of each agent that the requests in w refer to.
func (a *Allocator) countNamed(w *requestList, by int) {
	for i := range w.requests {
		name := w.requests[i].agent
		if name == "" {
			continue
		}
		if a.requestedAgents[name] += by; a.requestedAgents[name] == 0 {
			delete(a.requestedAgents, name)
		}
	}
}

// recheckDemands determines again which frameworks have resource requests that some agent could satisfy. It checks the
// frameworks round-robin until the search budget is used up. If no agent can satisfy a framework's requests any longer,
// the framework receives unrestricted offers again.
func (a *Allocator) recheckDemands(batch bool) {
	if batch {
		a.searchBudget = maxSearchBudget
	}
	for range a.demanding {
		if a.searchBudget <= 0 {
			return
		}
		a.nextDemand %= len(a.demanding)
		c := a.demanding[a.nextDemand]
		if c.demand.revision != a.revision && !a.recheckDemand(c) {
			return // out of budget; the search continues with this client in the next batch
		}
		a.nextDemand++
	}
}

// recheckDemand searches for an agent that could satisfy a client's demand, starting with the agent that matched last
// time. It reports whether the search finished within the budget.
func (a *Allocator) recheckDemand(c *client) bool {
	held := c.demand.met != nil
	done := a.findMatchingAgent(c)
	if held && c.demand.met == nil {
		a.markFresh(c)
	}
	return done
}

func (a *Allocator) findMatchingAgent(c *client) (done bool) {
	d := c.demand
	for _, last := range []*agent{d.met, d.requestList.met} {
		if last != nil && a.canSatisfy(c, last) {
			d.met, d.next, d.revision = last, 0, a.revision
			return true
		}
	}
	if d.met = nil; d.next == 0 {
		d.began = a.revision
	}
	for d.met == nil && d.next < len(a.list) {
		if a.searchBudget <= 0 {
			return false
		}
		if ag := a.list[d.next]; a.canSatisfy(c, ag) {
			d.met, d.requestList.met = ag, ag
		}
		d.next++
	}
	// If the revision changed during the search, the search will be repeated.
	d.next, d.revision = 0, d.began
	return true
}

// canSatisfy reports whether an agent is active and its total resources could satisfy the client's demand.
func (a *Allocator) canSatisfy(c *client, ag *agent) bool {
	a.searchBudget -= len(c.demand.requests)
	if !ag.active || ag.incompatibility(c, &a.cfg) != "" {
		return false
	}
	if c.constraintSet != nil {
		excludes, work := c.constraintSet.excludes(ag)
		if a.searchBudget -= work; excludes {
			return false
		}
	}
	total := readableBy(ag.options.Total.AllocatableTo(c.role.name), classOf(c.framework.caps))
	for r := c.role; r.parent != nil; r = r.parent {
		total = total.Chop(r.quota.limits)
	}
	return c.demand.fit(ag.id, &total)
}

// excludes reports whether the demand prevents set from being offered on the given agent.
func (d *demand) excludes(agent string, set *resource.Set) bool {
	return d.met != nil && !d.fit(agent, set)
}

// excludesView is like excludes, but caches the result. The cache helps because different roles of one framework are
// often eligible for the same resources on an agent.
func (d *demand) excludesView(agent string, v *view) bool {
	if d.met == nil {
		return false
	}
	if d.seen != v.number {
		d.seen, d.fits = v.number, d.fit(agent, &v.set)
	}
	return !d.fits
}

// fit reports whether the given resources on the given agent satisfy any of the requests.
func (w *requestList) fit(agent string, set *resource.Set) bool {
	have := set.Quantities()
	for i := range w.requests {
		r := &w.requests[i]
		if (r.agent == "" || r.agent == agent) && have.Contains(r.least) &&
			(r.rest.Empty() || set.Unallocate().StripReservations().Contains(r.rest)) {
			return true
		}
	}
	return false
}

// namedFirst moves the agents that are named in requests to the front of the list. A framework then gets the agent that
// it requested before it has used up its fair share on other agents.
func (a *Allocator) namedFirst(agents []*agent) {
	if len(a.requestedAgents) == 0 || len(agents) < 2 {
		return
	}
	moveToFront(agents, func(ag *agent) bool { return a.requestedAgents[ag.id] > 0 })
}
