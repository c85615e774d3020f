package allocator

import (
	"cmp"
	"slices"
	"time"

	"muster/offers/resource"
)

const (
	defaultRefusal = 5 * time.Second
	maxRefusal     = 365 * 24 * time.Hour

	// maxRefused is the maximum number of offer filters that one client has on one agent. Without a limit, filters
	// could accumulate. A framework that launches tasks of varying sizes declines a different remainder each time, and
	// its filters may last for days.
	maxRefused = 100
)

// refusal is a set of resources on one agent, together with the frameworks that have declined these resources. The
// declining frameworks are not offered the set or any subset of it.
//
// Many frameworks often decline the same offer, so one refusal replaces many Mesos offer filters. Checking whether a
// framework has declined takes a single bit test.
type refusal struct {
	agent   *agent
	refused resource.Set // without allocation info
	bits    []uint64     // bitset of the declining frameworks, indexed by client slot
	members []member     // sorted by slot
}

type member struct {
	slot  uint32
	until moment
}

func (r *refusal) has(slot uint32) bool {
	word := int(slot / 64)
	return word < len(r.bits) && r.bits[word]&(1<<(slot%64)) != 0
}

func (r *refusal) find(slot uint32) (int, bool) {
	return slices.BinarySearchFunc(r.members, slot, func(m member, slot uint32) int { return cmp.Compare(m.slot, slot) })
}

// lifetime returns how long a new offer filter lasts. As in Mesos, a filter lasts at least one allocation interval. A
// filter with a duration of zero lasts until the next periodic allocation. Otherwise the resources would be offered and
// declined in a busy loop.
func (a *Allocator) lifetime(refuse time.Duration) moment {
	interval := a.cfg.AllocationInterval
	switch {
	case refuse == 0:
		return a.lastBatch + moment(interval) - a.now
	case refuse < 0:
		refuse = defaultRefusal
	}
	return moment(max(interval, min(refuse, maxRefusal)))
}

// refuse installs an offer filter for the refused resources, which must not have allocation info. Mesos:
// src/master/allocator/mesos/hierarchical.cpp, recoverResources.
func (a *Allocator) refuse(c *client, ag *agent, refused resource.Set, refuse time.Duration) {
	if c.waiting != nil {
		a.recordRefusal(c, ag, refused)
	}
	lifetime := a.lifetime(refuse)
	if lifetime <= 0 {
		return
	}
	until := a.now + lifetime
	r := ag.refusal(refused)
	i, found := r.find(c.slot)
	if found {
		if r.members[i].until >= until {
			return
		}
		r.members[i].until = until
	} else {
		r.members = slices.Insert(r.members, i, member{c.slot, until})
		for int(c.slot/64) >= len(r.bits) {
			r.bits = append(r.bits, 0)
		}
		r.bits[c.slot/64] |= 1 << (c.slot % 64)
		a.slots.filters[c.slot]++
		a.filters++
		if len(ag.refusals) > maxRefused {
			a.dropFirst(c, r)
		}
	}
	a.expiries.push(expiry{until, r, c.slot})
	if len(a.expiries) > 2*(a.filters+a.staleFilters)+1024 {
		a.expiries.compact()
	}
}

// dropFirst enforces the limit maxRefused after a filter has been added. If the framework has too many filters on the
// agent, dropFirst removes the existing filter that expires first.
func (a *Allocator) dropFirst(c *client, latest *refusal) {
	n, first, ends := 0, (*refusal)(nil), moment(0)
	for _, r := range latest.agent.refusals {
		if i, found := r.find(c.slot); found && r != latest {
			if n++; first == nil || r.members[i].until < ends {
				first, ends = r, r.members[i].until
			}
		}
	}
	if n >= maxRefused {
		a.drop(first, c.slot)
	}
}

func (ag *agent) refusal(refused resource.Set) *refusal {
	for _, r := range ag.refusals {
		if r.refused.Equal(refused) {
			return r
		}
	}
	r := &refusal{agent: ag, refused: refused}
	ag.refusals = append(ag.refusals, r)
	return r
}

// drop removes the filter of the framework with the given slot number from r, if there is one.
func (a *Allocator) drop(r *refusal, slot uint32) {
	i, found := r.find(slot)
	if !found {
		return
	}
	r.members = slices.Delete(r.members, i, i+1)
	r.bits[slot/64] &^= 1 << (slot % 64)
	if a.slots.clients[slot] != nil {
		a.filters--
	} else {
		a.staleFilters--
	}
	a.slots.drop(slot)
	if len(r.members) == 0 {
		r.agent.refusals = slices.DeleteFunc(r.agent.refusals, func(o *refusal) bool { return o == r })
	}
}

// clearFilters cancels all offer filters of a framework in one role.
//
// The filters may be spread over all agents, so removing them would be slow. Instead, clearFilters assigns a new slot
// number to the framework, which makes the filters of the old slot stale. Stale filters are removed when they expire,
// or all at once when they outnumber the active filters.
func (a *Allocator) clearFilters(c *client) {
	n := a.slots.filters[c.slot]
	if n == 0 {
		return
	}
	a.slots.remove(c)
	a.slots.add(c)
	a.filters -= n
	a.staleFilters += n
	if a.staleFilters > a.filters+512 || a.slots.retired > a.slots.taken()+64 {
		a.dropStaleFilters()
	}
}

// dropStaleFilters removes all offer filters that have been canceled but are still stored. It finds them through the
// expiry heap, which has an entry for each filter.
func (a *Allocator) dropStaleFilters() {
	for _, e := range a.expiries {
		if a.slots.clients[e.slot] == nil {
			a.drop(e.refusal, e.slot)
		}
	}
	a.expiries.compact()
}

// clearAgentFilters removes all filters on an agent.
func (a *Allocator) clearAgentFilters(ag *agent) {
	for _, r := range slices.Backward(ag.refusals) {
		for _, m := range slices.Backward(r.members) {
			a.drop(r, m.slot)
		}
	}
}

// expireFilters removes expired offer filters, and marks their agents for the next allocation run.
func (a *Allocator) expireFilters() {
	for len(a.expiries) > 0 && a.expiries[0].until <= a.now {
		e := a.expiries.pop()
		if !e.current() {
			continue
		}
		inForce := a.slots.clients[e.slot] != nil
		if a.drop(e.refusal, e.slot); inForce {
			a.touch(e.refusal.agent)
		}
	}
}

// expiry is a heap entry for a filter's expiration. It is obsolete if the filter has since been renewed or removed.
type expiry struct {
	until   moment
	refusal *refusal
	slot    uint32
}

func (e expiry) current() bool {
	i, found := e.refusal.find(e.slot)
	return found && e.refusal.members[i].until == e.until
}

// expiries is a min-heap ordered by expiration time.
type expiries []expiry

func (h expiries) first() (moment, bool) {
	if len(h) == 0 {
		return 0, false
	}
	return h[0].until, true
}

func (h *expiries) push(e expiry) {
	*h = append(*h, e)
	s := *h
	i := len(s) - 1
	for i > 0 && e.until < s[(i-1)/2].until {
		s[i] = s[(i-1)/2]
		i = (i - 1) / 2
	}
	s[i] = e
}

func (h *expiries) pop() expiry {
	s := *h
	top, last := s[0], s[len(s)-1]
	s[len(s)-1] = expiry{}
	*h = s[:len(s)-1]
	if len(*h) > 0 {
		(*h).sink(0, last)
	}
	return top
}

// sink stores e at heap position i and sifts it down to restore the heap order.
func (h expiries) sink(i int, e expiry) {
	for {
		child := 2*i + 1
		if child >= len(h) {
			break
		}
		if child+1 < len(h) && h[child+1].until < h[child].until {
			child++
		}
		if e.until <= h[child].until {
			break
		}
		h[i] = h[child]
		i = child
	}
	h[i] = e
}

// compact removes obsolete entries.
func (h *expiries) compact() {
	*h = slices.DeleteFunc(*h, func(e expiry) bool { return !e.current() })
	for i := len(*h)/2 - 1; i >= 0; i-- {
		h.sink(i, (*h)[i])
	}
}

// FilterCounts returns the number of active filters by role.
func (a *Allocator) FilterCounts() map[string]int {
	out := map[string]int{}
	for slot, c := range a.slots.clients {
		if c != nil && (c.subscribed || a.slots.filters[slot] > 0) {
			out[c.role.name] += a.slots.filters[slot]
		}
	}
	return out
}
