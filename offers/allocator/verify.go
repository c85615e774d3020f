package allocator

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"muster/offers/resource"
)

// Verify recomputes the allocator's incrementally maintained state from scratch, and returns an error for the first
// difference. It is slow on large clusters and is meant only for tests, including the tests of other packages.
func (a *Allocator) Verify() error {
	for _, check := range []func() error{a.verifyAgents, a.verifyTree, a.verifyCharges, a.verifyFilters} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// AllocatedTo returns the resources that a framework is offered or uses on an agent.
func (a *Allocator) AllocatedTo(frameworkID, agentID string) resource.Set {
	f, ag := a.frameworks[frameworkID], a.agents[agentID]
	if f == nil || ag == nil {
		return resource.Set{}
	}
	return ag.heldBy(f)
}

// verifyAgents checks that each agent's available resources equal its total minus the resources that frameworks hold.
// This must be true even for an overcommitted agent.
func (a *Allocator) verifyAgents() error {
	sum := resource.Quantities{}
	for i, ag := range a.list {
		total, held := ag.options.Total, resource.Set{}
		for _, h := range ag.holdings {
			held = held.Add(h.set.Unallocate())
		}
		available := total.NonShared().Sub(held.NonShared()).Add(total.Shared())
		if !ag.available.Equal(available) || ag.overcommitted == total.Contains(held.NonShared()) {
			return fmt.Errorf("agent %s: the total is %s, but %s is held and %s is available",
				ag.id, total, held, ag.available)
		}
		if open := ag.active && !available.Empty(); open != (ag.open > 0) || open && a.open[ag.open-1] != ag {
			return fmt.Errorf("agent %s has the wrong membership in the list of open agents, want open = %v",
				ag.id, open)
		}
		if ag.index != i || a.agents[ag.id] != ag {
			return fmt.Errorf("agent %s is at the wrong position in the list", ag.id)
		}
		sum = sum.Add(ag.options.forShares())
	}
	if len(a.list) != len(a.agents) || !sum.Equal(a.total) {
		return fmt.Errorf("the list has %d agents and the map %d; their resources sum to %s, but the total is %s",
			len(a.list), len(a.agents), sum, a.total)
	}
	return nil
}

// verifyTree checks that the allocations of roles and clients match the holdings on the agents. It also checks that the
// DRF orders are sorted and contain exactly the clients that are entitled to offers.
func (a *Allocator) verifyTree() error {
	want := map[*item]resource.Quantities{}
	for _, ag := range a.list {
		held := map[*item]resource.Set{}
		for _, h := range ag.holdings {
			for _, it := range h.client.pathThrough(h.client.role) {
				held[it] = held[it].Add(h.set.Unallocate())
			}
		}
		for it, r := range held {
			want[it] = want[it].Add(r.Quantities())
		}
	}
	clients := map[*role]int{}
	for _, f := range a.frameworks {
		for _, c := range f.clients {
			for _, it := range c.pathThrough(c.role) {
				if !it.allocated.Equal(want[it]) {
					return fmt.Errorf("role %s: %s should have %s allocated, but has %s",
						c.role.name, it.name, want[it], it.allocated)
				}
			}
			if entitled := f.active && c.subscribed && !c.suppressed; entitled != (c.in == &c.under.clients) {
				return fmt.Errorf("framework %s in role %s has the wrong membership in the DRF order, want %v",
					f.id, c.role.name, entitled)
			} else if entitled {
				clients[c.under]++
				for _, q := range c.queues {
					clients[q.under]++
				}
			}
		}
	}
	for _, r := range a.roles {
		if len(r.clients.items) != clients[r] || r.users == 0 {
			return fmt.Errorf("role %s has inconsistent counts: %d of %d clients, %d users",
				r.name, len(r.clients.items), clients[r], r.users)
		}
		if err := cmp.Or(r.clients.verify(a), r.children.verify(a)); err != nil {
			return err
		}
	}
	return a.root.children.verify(a)
}

func (o *order) verify(a *Allocator) error {
	o.refresh(a)
	var last *item
	for it := range o.all {
		if it.key != it.fairness(a) || it.pending || it.in != o {
			return fmt.Errorf("%s has share %v, want %v", it.name, it.key, it.fairness(a))
		}
		if last != nil && compareItems(last, it) >= 0 {
			return fmt.Errorf("DRF order is wrong: %s is sorted before %s", last.name, it.name)
		}
		last = it
	}
	if len(o.pending) != 0 {
		return fmt.Errorf("%d items are pending", len(o.pending))
	}
	return nil
}

// verifyCharges checks that quota charges match the reservations and holdings, and that the required headroom matches
// the charges.
func (a *Allocator) verifyCharges() error {
	charged, headroom := map[*role]resource.Quantities{}, resource.Quantities{}
	charge := func(r *role, q resource.Quantities) {
		for ; r.parent != nil; r = r.parent {
			charged[r] = charged[r].Add(q)
		}
	}
	for _, ag := range a.list {
		for _, name := range ag.options.Total.ReservedRoles() {
			charge(a.roles[name], ag.options.Total.ReservedTo(name).Quantities())
		}
		for _, h := range ag.holdings {
			charge(h.client.role, h.set.Unreserved().NonRevocable().Quantities())
		}
		if ag.active {
			headroom = headroom.Add(ag.available.Unreserved().NonRevocable().Quantities())
		}
	}
	if !headroom.Equal(a.headroom) {
		return fmt.Errorf("headroom should be %s, but is %s", headroom, a.headroom)
	}
	quotas, owed := 0, map[*role]resource.Quantities{}
	for _, r := range a.roles {
		owed[r.parent] = owed[r.parent].Add(r.quota.need)
		if r.quota.set() {
			quotas++
		}
		if !r.quota.charged.Equal(charged[r]) {
			return fmt.Errorf("role %s should have quota usage %s, but has %s", r.name, charged[r], r.quota.charged)
		}
	}
	for _, r := range a.roles {
		if !r.quota.owed.Equal(owed[r]) || !r.quota.need.Equal(r.quota.guarantees.Sub(charged[r]).Max(owed[r])) {
			return fmt.Errorf("%s needs %s and owes %s", r.name, r.quota.need, r.quota.owed)
		}
	}
	if !a.root.quota.owed.Equal(owed[a.root]) || quotas != a.quotas {
		return fmt.Errorf("required headroom should be %s, but is %s; found %d quotas, but counted %d",
			owed[a.root], a.root.quota.owed, quotas, a.quotas)
	}
	return nil
}

// verifyFilters checks that refusals, their bitsets and the counters agree, and that every filter has an expiry.
func (a *Allocator) verifyFilters() error {
	filters, forgiven, bySlot := 0, 0, map[uint32]int{}
	for _, ag := range a.list {
		for _, r := range ag.refusals {
			set := 0
			for _, word := range r.bits {
				set += bits.OnesCount64(word)
			}
			if set != len(r.members) || set == 0 || !slices.IsSortedFunc(r.members, func(x, y member) int { return int(x.slot) - int(y.slot) }) {
				return fmt.Errorf("agent %s: %d bits, %d members", ag.id, set, len(r.members))
			}
			for _, m := range r.members {
				bySlot[m.slot]++
				if a.slots.clients[m.slot] != nil {
					filters++
				} else {
					forgiven++
				}
				if !r.has(m.slot) || !slices.ContainsFunc(a.expiries, func(e expiry) bool {
					return e.refusal == r && e.slot == m.slot && e.until == m.until
				}) {
					return fmt.Errorf("agent %s: an offer filter of client slot %d has no expiry entry", ag.id, m.slot)
				}
			}
		}
	}
	retired := 0
	for slot, c := range a.slots.clients {
		n := a.slots.filters[slot]
		free := slices.Contains(a.slots.free, uint32(slot))
		if n != bySlot[uint32(slot)] || c != nil && !c.framework.active && n > 0 || free != (c == nil && n == 0) {
			return fmt.Errorf("client slot %d (free = %t) has %d offer filters, but its counter is %d",
				slot, free, bySlot[uint32(slot)], n)
		}
		if c == nil && n > 0 {
			retired++
		}
	}
	if filters != a.filters || forgiven != a.staleFilters || retired != a.slots.retired {
		return fmt.Errorf(
			"filters: found %d, counted %d; stale filters: found %d, counted %d; retired slots: found %d, counted %d",
			filters, a.filters, forgiven, a.staleFilters, retired, a.slots.retired)
	}
	return nil
}
