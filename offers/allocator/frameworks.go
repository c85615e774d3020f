package allocator

import (
	"slices"
	"strings"
	"time"

	"muster/offers/capability"
	"muster/offers/extension/pool"
	"muster/offers/resource"
)

// framework is the allocator's state for a framework. It can exist before AddFramework is called, if an agent reports
// resources that the framework uses. The field known is false until AddFramework is called.
type framework struct {
	id         string
	known      bool
	active     bool
	mute       bool // the framework is offered only resources that no other framework takes
	rationed   bool // the framework is offered only one agent at a time
	rationUsed bool // the framework is limited to one offer and has received it
	kind       TaskKind
	group      string // see FrameworkOptions.Group
	caps       capability.Set
	pools      pool.Selector
	budget     *Budget   // nil unless the framework belongs to a group
	clients    []*client // sorted by role
	offers     int       // temporary counter for run.byFramework
}

// client represents one role of one framework. A client exists while the framework is subscribed to the role or holds
// resources in that role.
type client struct {
	item
	framework     *framework
	role          *role
	under         *role  // the node in whose DRF order the client competes: its role, or a group
	slot          uint32 // the client's bit index in refusals; clearFilters assigns a new one
	subscribed    bool
	suppressed    bool
	fresh         bool                  // the client may be eligible for more resources than in the last allocation run
	minimum       []resource.Quantities // minimum offer size; nil selects Config.MinAllocatable
	constraintSet *constraintSet        // offer constraints; nil if there are none
	demand        *demand               // resource requests; nil if the client accepts any offer
	selection     map[string]bool       // IDs of the only agents to offer, or nil for all; see ReviveAgents
	holds         int                   // number of agents on which the client holds resources

	waiting *waiting  // nil unless the client has needs
	queues  []*client // of a built-in scheduler, sorted by group
	base    *client   // set only in a queue
	group   string    // likewise
}

// slots assigns small consecutive numbers to clients (frameworks in a role), for use as bit indexes. A released number
// is reused only after all offer filters with that number have been removed.
type slots struct {
	clients []*client // by slot; nil if the slot is free or retired
	filters []int     // number of filters, by slot
	free    []uint32
	retired int // number of slots that have no client but still have filters
}

// taken returns the number of slots that are in use.
func (s *slots) taken() int { return len(s.clients) - len(s.free) - s.retired }

func (s *slots) add(c *client) {
	if n := len(s.free); n > 0 {
		c.slot, s.free = s.free[n-1], s.free[:n-1]
		s.clients[c.slot] = c
		return
	}
	c.slot = uint32(len(s.clients))
	s.clients, s.filters = append(s.clients, c), append(s.filters, 0)
}

func (s *slots) remove(c *client) {
	s.clients[c.slot] = nil
	if s.filters[c.slot] == 0 {
		s.free = append(s.free, c.slot)
	} else {
		s.retired++
	}
}

// drop records that one of a slot's offer filters was removed. If the slot is unused and has no filters left, it
// becomes free.
func (s *slots) drop(slot uint32) {
	if s.filters[slot]--; s.filters[slot] == 0 && s.clients[slot] == nil {
		s.free = append(s.free, slot)
		s.retired--
	}
}

// AddFramework adds a framework. If agents have already reported resources that the framework uses, these allocations
// are kept.
func (a *Allocator) AddFramework(now time.Time, id string, o FrameworkOptions) {
	a.advanceClock(now)
	f := a.framework(id)
	f.known = true
	a.configure(f, o)
}

// UpdateFramework replaces a framework's options. It removes the offer filters of the roles that the framework has
// left. The filters of the remaining roles are kept.
func (a *Allocator) UpdateFramework(now time.Time, id string, o FrameworkOptions) {
	a.advanceClock(now)
	if f := a.known(id); f != nil {
		a.configure(f, o)
	}
}

// RemoveFramework removes a framework and frees all its resources.
func (a *Allocator) RemoveFramework(id string) {
	f := a.frameworks[id]
	if f == nil {
		return
	}
	a.SetLowPriority(id, false)
	f.known, f.active = false, false
	for _, ag := range a.list {
		if !f.holds() {
			break // usual case: the master has already recovered all resources
		}
		if held := ag.heldBy(f); !held.Empty() {
			a.freeResources(f, ag, held)
		}
	}
	for _, c := range slices.Clone(f.clients) {
		c.subscribed = false
		a.setQueues(c, nil)
		a.updateClient(c)
	}
	delete(a.frameworks, id) // the loop above does not delete a framework that has no roles
}

// holds reports whether the framework holds resources on any agent.
func (f *framework) holds() bool {
	return slices.ContainsFunc(f.clients, func(c *client) bool { return c.holds > 0 })
}

// ActivateFramework allows offers to a framework that has connected.
func (a *Allocator) ActivateFramework(now time.Time, id string) {
	a.advanceClock(now)
	a.setActive(id, true)
}

// DeactivateFramework stops offers to a framework and clears its filters. Its allocations are not affected.
func (a *Allocator) DeactivateFramework(now time.Time, id string) {
	a.advanceClock(now)
	a.setActive(id, false)
}

func (a *Allocator) setActive(id string, active bool) {
	f := a.known(id)
	if f == nil || f.active == active {
		return
	}
	f.active = active
	a.SetLowPriority(id, false)
	a.SetSingleOffer(id, false)
	for _, c := range slices.Clone(f.clients) {
		if !active {
			a.clearFilters(c)
			a.clearDemand(c)
			a.setQueues(c, nil)
		}
		a.updateClient(c)
	}
}

// SetLowPriority sets whether a framework gets offers only after all other frameworks. The caller mutes unresponsive
// frameworks.
func (a *Allocator) SetLowPriority(id string, mute bool) {
	f := a.known(id)
	if f == nil || f.mute == mute {
		return
	}
	if f.mute = mute; mute {
		a.mutedCount++
	} else {
		a.mutedCount--
	}
}

// SetSingleOffer sets whether a framework is limited to one offer at a time. After one offer, a limited framework gets
// no further offers until SetSingleOffer is called again.
func (a *Allocator) SetSingleOffer(id string, rations bool) {
	f := a.known(id)
	if f == nil {
		return
	}
	f.rationed = rations
	if !f.rationUsed {
		return
	}
	f.rationUsed = false
	for _, c := range f.clients {
		a.markFresh(c) // recheck all agents, because the framework was skipped since its last offer
	}
}

// Suppress stops offers for the given roles of a framework, or for all its roles if the list is empty.
func (a *Allocator) Suppress(id string, roles []string) {
	for _, c := range a.subscribedClients(id, roles) {
		c.suppressed = true
		a.clearDemand(c)
		a.updateClient(c)
	}
}

// Revive reverses Suppress and clears the filters of the given roles, or of all roles if the list is empty.
func (a *Allocator) Revive(now time.Time, id string, roles []string) {
	a.advanceClock(now)
	for _, c := range a.subscribedClients(id, roles) {
		c.suppressed, c.selection = false, nil
		a.updateClient(c)
		for _, revived := range append([]*client{c}, c.queues...) {
			a.clearFilters(revived)
			a.markFresh(revived)
		}
	}
}

// subscribedClients returns a framework's subscribed clients for the given roles, or for all roles if the list is
// empty.
func (a *Allocator) subscribedClients(id string, roles []string) []*client {
	f := a.known(id)
	if f == nil {
		return nil
	}
	out := slices.Clone(f.clients)
	if len(roles) > 0 {
		out = out[:0]
		for _, role := range roles {
			if c := f.find(role); c != nil {
				out = append(out, c)
			}
		}
	}
	return slices.DeleteFunc(out, func(c *client) bool { return !c.subscribed })
}

func (a *Allocator) configure(f *framework, o FrameworkOptions) {
	a.revision++
	f.caps, f.pools, f.active = o.Capabilities, o.Pools, o.Active
	f.group, f.kind = o.Group, o.Kind
	if o.Confined && f.budget == nil {
		f.budget = &Budget{Paused: true}
	}
	for _, c := range f.clients {
		c.subscribed, c.suppressed = false, false
	}
	for _, role := range o.Roles {
		f.client(a, role).subscribed = true
	}
	for _, role := range o.Suppressed {
		if c := f.find(role); c != nil {
			c.suppressed = true
		}
	}
	for _, c := range slices.Clone(f.clients) {
		if !c.subscribed || !f.active {
			a.clearFilters(c)
			a.clearDemand(c)
		}
		if !f.active {
			a.setQueues(c, nil)
		}
		a.competeAs(c, f.group)
		a.updateRequestedNeed(c)
		a.setMinimum(c, o.MinAllocatable)
		a.setConstraints(c, o.Constraints[c.role.name])
		a.updateClient(c)
		a.markFresh(c)
	}
}

func (a *Allocator) setMinimum(c *client, minimum map[string][]resource.Quantities) {
	had := c.minimum != nil
	c.minimum = nil
	m, has := minimum[c.role.name]
	if has {
		c.minimum = append([]resource.Quantities{}, m...)
	}
	if had == has {
		return
	}
	for r := c.role; r != nil; r = r.parent {
		if has {
			r.overrides++
		} else {
			r.overrides--
		}
		r.below.touch()
	}
}

// updateClient adds the client to its role's DRF order if the client is entitled to offers, and removes it otherwise.
// It deletes a client that is not subscribed and holds no resources.
func (a *Allocator) updateClient(c *client) {
	entitled := c.framework.active && c.subscribed && !c.suppressed
	if !entitled {
		c.selection = nil
	}
	a.setEntitled(c, entitled)
	for _, q := range c.queues {
		a.setEntitled(q, entitled)
	}
	if c.subscribed || c.holds > 0 || len(c.queues) > 0 {
		return
	}
	a.competeAs(c, "")
	a.clearFilters(c)
	a.setMinimum(c, nil)
	a.setConstraints(c, nil)
	a.clearDemand(c)
	a.slots.remove(c)
	c.framework.clients = slices.DeleteFunc(c.framework.clients, func(o *client) bool { return o == c })
	delete(c.role.byFramework, c.framework.id)
	a.releaseRole(c.role)
	a.removeIfUnused(c.framework)
}

func (a *Allocator) setEntitled(c *client, entitled bool) {
	switch {
	case entitled && c.in == nil:
		c.under.addCompetitor(c)
		a.markFresh(c)
	case !entitled && c.in != nil:
		c.under.removeCompetitor(c)
		if c.waiting != nil {
			a.releaseHolds(c)
		}
	}
}

// removeIfUnused deletes a framework that has no clients left and for which AddFramework was never called.
func (a *Allocator) removeIfUnused(f *framework) {
	if !f.known && len(f.clients) == 0 {
		delete(a.frameworks, f.id)
	}
}

// markFresh marks a client as newly eligible for offers. The next allocation run checks the client against every agent
// that has available resources, or against its selection.
func (a *Allocator) markFresh(c *client) {
	if c.in == nil {
		return
	}
	if c.selection != nil {
		a.touchSelection(c)
		return
	}
	a.all, a.includeQuiet = true, true
	if !c.fresh {
		c.fresh = true
		a.fresh = append(a.fresh, c)
	}
}

// framework returns the framework with the given ID, and creates it if necessary.
func (a *Allocator) framework(id string) *framework {
	f := a.frameworks[id]
	if f == nil {
		f = &framework{id: id}
		a.frameworks[id] = f
	}
	return f
}

func (a *Allocator) known(id string) *framework {
	if f := a.frameworks[id]; f != nil && f.known {
		return f
	}
	return nil
}

// place returns the position of the role in f.clients, and whether a client for it exists.
func (f *framework) place(role string) (int, bool) {
	return slices.BinarySearchFunc(f.clients, role, func(c *client, role string) int { return strings.Compare(c.role.name, role) })
}

// find returns the framework's client for the role, or nil.
func (f *framework) find(role string) *client {
	if i, found := f.place(role); found {
		return f.clients[i]
	}
	return nil
}

// client returns the framework's client for the role, and creates it if necessary.
func (f *framework) client(a *Allocator, role string) *client {
	i, found := f.place(role)
	if found {
		return f.clients[i]
	}
	r := a.role(role)
	r.users++
	c := &client{framework: f, role: r, under: r}
	c.item = item{name: f.id, client: c, weight: 1}
	a.slots.add(c)
	f.clients = slices.Insert(f.clients, i, c)
	if r.byFramework == nil {
		r.byFramework = map[string]*client{}
	}
	r.byFramework[f.id] = c
	return c
}
