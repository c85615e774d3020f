package allocator

import (
	"time"

	"muster/offers/resource"
)

// Request is what a framework would like to be offered together: of the agent it
// names, or of any. One that names an agent and nothing else wants anything of it.
type Request struct {
	Agent     string
	Resources resource.Set // however they are reserved
}

// wish is what a framework asked for, the same under each of its roles.
type wish struct {
	requests []request
	users    int    // demands that have it
	met      *agent // that met the last of them for which one was found
	seen     uint64 // view that was held against it last
	fits     bool   // what that came to
}

// demand is what a client asked for. It is offered nothing else, as long as
// an agent is known that could meet one of the requests if all of it were free and
// the client had nothing yet.
type demand struct {
	*wish
	place    int    // in the list of those demanding
	met      *agent // one that could, nil: none is known, and the demand does not hold
	revision uint64 // when that was so
	next     int    // of all agents, the one with which the search for one goes on
	began    uint64 // revision when it began
}

// maxLooks is how many requests are held against agents from one batch to the next: about
// as many as there are agents in the largest clusters. What is left to look at
// waits: a demand that is known to be met for a second too long, or too late, does
// little harm, and thousands of them cannot keep others from their offers.
const maxLooks = 1 << 16

type request struct {
	agent string
	least resource.Quantities // of scalars
	rest  resource.Set        // other than scalars
}

// Request replaces what a framework asked for, under all roles that it
// subscribes to now; no requests are none to heed. It never gets anything by it
// that it was not entitled to: it leaves to others what it does not ask for.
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

// forgo ends a client's demand.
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

// countNamed keeps by how many wishes each agent is asked for by name.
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

// reweigh looks which demands can be met, after something has changed: in turn, as
// far as that may go until the next batch. Who asked for what nobody has any more
// takes again what there is.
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
			return // its search goes on here
		}
		a.turn++
	}
}

// meet finds an agent that could meet a client's demand, the last one if it still
// can. It reports whether it came to an end.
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
	d.next, d.revision = 0, d.began // if something has changed since, it begins anew
	return true
}

// could reports whether an agent that is still there could meet the client's demand.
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

// leaves reports whether the client asked for something else than what it would
// be offered of an agent.
func (d *demand) leaves(agent string, set *resource.Set) bool {
	return d.met != nil && !d.fit(agent, set)
}

// leavesView is leaves for a view, which clients of one framework often share.
func (d *demand) leavesView(agent string, v *view) bool {
	if d.met == nil {
		return false
	}
	if d.seen != v.number {
		d.seen, d.fits = v.number, d.fit(agent, &v.set)
	}
	return !d.fits
}

// fit reports whether one of the requests is met.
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

// namedFirst moves the agents that were asked for by name to the front: who
// asked for one and is entitled to something gets that, not another.
func (a *Allocator) namedFirst(agents []*agent) {
	if len(a.sought) == 0 || len(agents) < 2 {
		return
	}
	first(agents, func(ag *agent) bool { return a.sought[ag.id] > 0 })
}
