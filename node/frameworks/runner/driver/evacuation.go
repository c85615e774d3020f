package driver

import (
	"maps"
	"slices"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// The leader sends inverse offers for agents that are being drained or have maintenance scheduled. It repeats them for
// as long as the framework has tasks on the agent. Each inverse offer starts or renews the evacuation of its agent. An
// evacuation expires unless it is renewed, so it stops after a maintenance window is canceled.
const (
	renewInterval     = 5 * time.Second
	evacuationTimeout = 30 * time.Second
)

// Evacuation is the reason why tasks should leave an agent.
type Evacuation int

const (
	NoEvacuation Evacuation = iota
	DiskFailure             // tasks without local data should move, but stop only after their replacements are ready
	Maintenance             // tasks should move to other agents if they can
	Drain                   // all tasks have to stop
)

type evacuation struct {
	reason  Evacuation
	expires time.Time
}

type evacuations struct {
	byAgent    map[string]evacuation
	nextExpiry time.Time       // earliest time at which an evacuation can expire
	changed    map[string]bool // IDs of the agents whose Evacuation has changed
}

// Evacuation returns why tasks should leave an agent, or NoEvacuation.
func (d *Driver) Evacuation(agent string) Evacuation { return d.evacuation.byAgent[agent].reason }

// EvacuationChanges returns the set of agents whose Evacuation has changed since the last call.
func (d *Driver) EvacuationChanges(now time.Time) map[string]bool {
	if d.evacuation.expire(now); len(d.evacuation.changed) == 0 {
		return nil
	}
	changed := d.evacuation.changed
	d.evacuation.changed = map[string]bool{}
	return changed
}

func (e *evacuations) expire(now time.Time) {
	if e.nextExpiry.IsZero() || !due(now, e.nextExpiry, evacuationTimeout) {
		return
	}
	e.nextExpiry = time.Time{}
	for _, agent := range slices.Sorted(maps.Keys(e.byAgent)) {
		if expires := e.byAgent[agent].expires; due(now, expires, evacuationTimeout) {
			e.cancel(agent)
		} else {
			e.nextExpiry = Earliest(e.nextExpiry, expires)
		}
	}
}

// handleInverseOffer accepts an inverse offer. An inverse offer that lists resources means that the agent is being
// drained, so the resources must be returned. A negative duration means that its disk has failed.
func (d *Driver) handleInverseOffer(now time.Time, o *mesos.InverseOffer) {
	agent, repeatAfter := o.GetAgentId().GetValue(), renewInterval
	switch window := MaintenanceWindow(o.GetUnavailability()); {
	case len(o.GetResources()) > 0:
		d.evacuation.renew(now, agent, Drain)
	case o.GetUnavailability().GetDuration().GetNanoseconds() < 0:
		if d.Evacuation(agent) <= DiskFailure {
			d.evacuation.renew(now, agent, DiskFailure)
		}
	case window.Contains(now):
		d.evacuation.renew(now, agent, Maintenance)
	case now.Before(window.Start):
		repeatAfter = min(window.Start.Sub(now), fullReconcileInterval)
	default:
		repeatAfter = fullReconcileInterval
	}
	d.Call(&scheduler.Call{
		Type: scheduler.Call_ACCEPT_INVERSE_OFFERS.Enum(),
		AcceptInverseOffers: &scheduler.Call_AcceptInverseOffers{
			InverseOfferIds: []*mesos.OfferID{o.GetId()},
			Filters:         &mesos.Filters{RefuseSeconds: new(repeatAfter.Seconds())},
		},
	})
}

func (e *evacuations) cancel(agent string) {
	if e.byAgent[agent].reason != NoEvacuation {
		delete(e.byAgent, agent)
		e.changed[agent] = true
	}
}

func (e *evacuations) renew(now time.Time, agent string, reason Evacuation) {
	if e.byAgent[agent].reason != reason {
		e.changed[agent] = true
	}
	expires := now.Add(evacuationTimeout)
	e.byAgent[agent] = evacuation{reason, expires}
	e.nextExpiry = Earliest(e.nextExpiry, expires)
}

// maintenanceLead is how long before scheduled maintenance an agent stops receiving new tasks. It equals Marathon's
// default for draining_seconds.
const maintenanceLead = 5 * time.Minute

// Window is the period in which an agent is kept free of tasks. The zero Window is empty.
type Window struct {
	Start time.Time
	End   time.Time // zero if the maintenance has no scheduled end
}

// MaintenanceWindow returns the window for scheduled maintenance, including the lead time. u may be nil.
func MaintenanceWindow(u *mesos.Unavailability) Window {
	if u == nil {
		return Window{}
	}
	start := time.Unix(0, u.GetStart().GetNanoseconds())
	w := Window{Start: start.Add(-maintenanceLead)}
	if u.Duration != nil {
		w.End = start.Add(time.Duration(u.GetDuration().GetNanoseconds()))
	}
	return w
}

// Contains reports whether t is inside the window.
func (w Window) Contains(t time.Time) bool {
	return !w.Start.IsZero() && !t.Before(w.Start) && (w.End.IsZero() || t.Before(w.End))
}
