package allocator

import (
	"time"

	"muster/offers/resource"
)

// Request describes resources that a framework wants in a single offer, from the given agent or from any agent if Agent
// is empty. A request with an agent and no resources matches any offer from that agent.
type Request struct {
	Agent     string
	Resources resource.Set // reservations are ignored
}

// requestList holds a framework's requests. It is shared by the demands of all the framework's roles.
type wish struct {
	requests []request
	users    int    // number of demands that share the list
	met      *agent // the agent that most recently satisfied one of those demands
	seen     uint64 // number of the view that was last compared with the requests
	fits     bool   // result of that comparison
}

// demand is a client's requests. The client gets only matching offers, provided that some agent could satisfy a request
// if it were empty and the client had used none of its quota.
type demand struct {
	*wish
	place    int    // index in Allocator.demanding
	met      *agent // an agent that could satisfy a request; if nil, the demand does not restrict offers
	revision uint64 // the Allocator.revision for which met is valid
	next     int    // index in Allocator.list at which an interrupted search continues
	began    uint64 // the Allocator.revision at which that search began
}

// maxSearchBudget limits the comparisons of requests with agents per batch. It is about the number of agents in the
// largest clusters. Remaining work waits for the next batch. A result that is a second out of date does little harm,
// and the limit prevents thousands of demands from delaying other frameworks' offers.
const maxLooks = 1 << 16

type request struct {
	agent string
	least resource.Quantities // the requested scalars
	rest  resource.Set        // the requested non-scalar resources
}

// Request replaces a framework's requests for all the roles that it currently subscribes to. An empty list removes
// them. Requests never increase a framework's entitlement. They only leave non-matching resources to other frameworks.
func (a *Allocator) Request(now time.Time, id string, requests []Request) {
	a.observe(now)
	compiled := make([]request, len(requests))
	for i, r := range requests {
		set := r.Resources.Unallocate().StripReservations()
		compiled[i] = request{agent: r.Agent, least: set.Quantities()}
		var scalars []string
		for name := range compiled[i].least.All {
			scalars = append(scalars, name)
		}
		compiled[i].rest = set.Without(scalars...)
	}
	w := &wish{requests: compiled}
	for _, c := range a.named(id, nil) {
		a.forgo(c)
		if len(compiled) == 0 {
			continue
		}
		if w.users++; w.users == 1 {
			a.countNamed(w, 1)
		}
		c.demand = &demand{wish: w, place: len(a.demanding)}
		a.demanding = append(a.demanding, c)
		a.freshen(c)
	}
}

// clearDemand removes a client's demand.
func (a *Allocator) forgo(c *client) {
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
		a.countNamed(d.wish, -1)
	}
	a.freshen(c)
}

// countNamed adds by to the request count of each agent that w names.
func (a *Allocator) countNamed(w *wish, by int) {
	for i := range w.requests {
		name := w.requests[i].agent
		if name == "" {
			continue
		}
		if a.sought[name] += by; a.sought[name] == 0 {
			delete(a.sought, name)
		}
	}
}

// recheckDemands updates which demands can be satisfied after a change. It checks them round-robin until the search
// budget is used up. A client whose demand can no longer be satisfied gets all offers again.
func (a *Allocator) reweigh(batch bool) {
	if batch {
		a.looks = maxLooks
	}
	for range a.demanding {
		if a.looks <= 0 {
			return
		}
		a.turn %= len(a.demanding)
		c := a.demanding[a.turn]
		if c.demand.revision != a.revision && !a.meet(c) {
			return // out of budget; the search continues with this client in the next batch
		}
		a.turn++
	}
}

// recheckDemand looks for an agent that could satisfy a client's demand, starting with the previous match. It reports
// whether the search finished.
func (a *Allocator) meet(c *client) bool {
	held := c.demand.met != nil
	done := a.search(c)
	if held && c.demand.met == nil {
		a.freshen(c)
	}
	return done
}

func (a *Allocator) search(c *client) (done bool) {
	d := c.demand
	for _, last := range []*agent{d.met, d.wish.met} {
		if last != nil && a.could(c, last) {
			d.met, d.next, d.revision = last, 0, a.revision
			return true
		}
	}
	if d.met = nil; d.next == 0 {
		d.began = a.revision
	}
	for d.met == nil && d.next < len(a.list) {
		if a.looks <= 0 {
			return false
		}
		if ag := a.list[d.next]; a.could(c, ag) {
			d.met, d.wish.met = ag, ag
		}
		d.next++
	}
	d.next, d.revision = 0, d.began // if the revision changed during the search, it will be repeated
	return true
}

// canSatisfy reports whether an agent is active and its total resources could satisfy the client's demand.
func (a *Allocator) could(c *client, ag *agent) bool {
	a.looks -= len(c.demand.requests)
	if !ag.active || ag.unsuited(c, &a.cfg) != "" {
		return false
	}
	if c.screen != nil {
		excludes, work := c.screen.excludes(ag)
		if a.looks -= work; excludes {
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
func (d *demand) leaves(agent string, set *resource.Set) bool {
	return d.met != nil && !d.fit(agent, set)
}

// excludesView is like excludes, but caches the result, because the clients of one framework often share a view.
func (d *demand) leavesView(agent string, v *view) bool {
	if d.met == nil {
		return false
	}
	if d.seen != v.number {
		d.seen, d.fits = v.number, d.fit(agent, &v.set)
	}
	return !d.fits
}

// fit reports whether set, on the given agent, satisfies any of the requests.
func (w *wish) fit(agent string, set *resource.Set) bool {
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

// namedFirst moves the agents that requests name to the front, so that a framework spends its entitlement on the agent
// that it asked for.
func (a *Allocator) namedFirst(agents []*agent) {
	if len(a.sought) == 0 || len(agents) < 2 {
		return
	}
	first(agents, func(ag *agent) bool { return a.sought[ag.id] > 0 })
}
