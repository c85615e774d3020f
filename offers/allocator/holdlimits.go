package allocator

import (
	"slices"
	"time"

	"muster/offers/resource"
)

// A hold may wait for a task that never finishes. A group or role may therefore keep only its own deficit idle for good,
// or one task's resources. Tasks that start together may exceed that while their holds make progress, and for at most
// a tenth of the time. A hold that has stalled also counts as usage, so that it starves no group with a smaller share.

const (
	// Holds beyond the deficit end when nothing has been freed for as long as they had made progress, within these limits.
	minStall, maxStall = moment(time.Minute), moment(10 * time.Minute)
	// overdraftPause is the time without new holds of that kind for each unit of time that they were beyond the deficit.
	overdraftPause = 9
)

// holdAccount limits the holds of one group or top-level role during an update.
type holdAccount struct {
	deficit float64
	held    resource.Quantities // by first holds
	idle    resource.Quantities // the free part of all holds
}

// progress tracks the holds of one client.
type progress struct {
	began, last moment
	idle        float64 // the largest share that has been free beyond the deficit

	peak     float64 // the largest share that has been free
	peakTime moment
}

// stalled reports whether a client's holds have collected nothing more for minStall. p may be nil.
func (p *progress) stalled(now moment) bool { return p != nil && now-p.peakTime >= minStall }

// yieldsTo reports whether a hold has stalled, and keeps so much idle that its group is behind the client's in the DRF
// order. The base of a built-in scheduler does not count, because it serves all groups.
func (h *hold) yieldsTo(a *Allocator, c *client) bool {
	mine, theirs := h.client.under.top(), c.under.top()
	if mine == theirs || c.base == nil && c.framework.kind != OtherTasks || !h.client.waiting.progress.stalled(a.now) {
		return false
	}
	share := func(r *role) float64 {
		used := r.below.allocated.Sub(r.usage.inGroups)
		if r == mine {
			used = used.Add(r.heldIdle)
		}
		return used.DominantShare(&a.ordinary) / r.below.weight
	}
	return share(theirs) < share(mine)
}

// admits reports whether a client may have holds for its first need, in addition to those that the account has counted.
func (acc *holdAccount) admits(a *Allocator, c *client) bool {
	w, b := c.waiting, c.framework.budget
	all := acc.held.Add(w.needs[0].Resources.Times(w.needs[0].Tasks))
	switch {
	case b != nil && !b.Ordinary.Contains(all):
		return false
	case all.DominantShare(&a.ordinary) <= acc.deficit:
		return true
	}
	return acc.held.Empty() && (w.needs[0].Tasks == 1 || len(w.held) > 0 || a.now >= c.under.top().overdraftUntil)
}

// count adds a client's first holds to the account. It ends them instead if they exceed the deficit and have stalled.
func (acc *holdAccount) count(a *Allocator, c *client) {
	w := c.waiting
	var held, idle resource.Quantities
	for _, ag := range w.held {
		held, idle = held.Add(ag.hold.amount), idle.Add(ag.hold.amount.Min(chargeable(&ag.available)))
	}
	if len(w.held) == 0 || w.progress == nil {
		w.progress = &progress{began: a.now, last: a.now, peakTime: a.now}
	}
	p, share := w.progress, idleShare(a, idle, held)
	if share > p.peak {
		p.peak, p.peakTime = share, a.now
	} else if share > 0 && p.stalled(a.now) {
		for _, ag := range slices.Concat(w.held, w.extra) {
			a.touch(ag)
		}
	}
	if w.needs[0].Tasks == 1 || share <= acc.deficit && p.idle == 0 { // yielding does not renew an overdraft
		p.last = a.now
	} else if share > acc.deficit {
		top := c.under.top()
		top.overdraftUntil = max(top.overdraftUntil, a.now) + (overdraftPause+1)*holdInterval
		if share > p.idle {
			p.last, p.idle = a.now, share
		}
	}
	if a.now-p.last > min(max(p.last-p.began, minStall), maxStall) {
		w.progress = nil
		a.releaseHolds(c)
		return
	}
	acc.held, acc.idle = acc.held.Add(held), acc.idle.Add(idle)
}

// addExtra counts the free part of an extra hold, and reports whether the deficit allows it.
func (acc *holdAccount) addExtra(a *Allocator, ag *agent, amount resource.Quantities) bool {
	idle := acc.idle.Add(amount.Min(chargeable(&ag.available)))
	if idleShare(a, idle, amount) > acc.deficit {
		return false
	}
	acc.idle = idle
	return true
}

// idleShare returns the share of the cluster that is idle in the dominant resource of a held amount.
func idleShare(a *Allocator, idle, held resource.Quantities) (share float64) {
	dominant := 0.0
	for name, milli := range held.All {
		if total := float64(a.ordinary.Get(name)); total > 0 && float64(milli)/total > dominant {
			dominant, share = float64(milli)/total, float64(idle.Get(name))/total
		}
	}
	return share
}
