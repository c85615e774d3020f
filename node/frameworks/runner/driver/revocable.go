package driver

import (
	"slices"
	"time"

	"muster/offers/mesos"
)

// revocableLinger is how long the framework keeps the capability, because each change of it is a replicated write.
const revocableLinger = time.Hour

// revocableDemand tracks whether the framework has the capability REVOCABLE_RESOURCES. The leader lends resources
// while any framework has it, so a scheduler declares it only when it has revocable work.
type revocableDemand struct {
	always   bool
	wanted   bool
	until    time.Time
	declared bool // the value of wanted that was last sent to the leader
	offered  bool // an offer has confirmed the declaration
}

// AlwaysWantRevocable declares the capability for good. It must be called before the first subscription.
func (d *Driver) AlwaysWantRevocable() { d.revocable.always = true }

// WantRevocable records whether revocable work is waiting. Call it before each Tick.
func (d *Driver) WantRevocable(now time.Time, waiting bool) {
	if r := &d.revocable; waiting {
		r.wanted, r.until = true, now.Add(revocableLinger)
	} else if due(now, r.until, revocableLinger) {
		r.wanted, r.offered = false, false
	}
}

func (r *revocableDemand) recordOffer(o *mesos.Offer) {
	r.offered = r.offered || r.declared &&
		slices.ContainsFunc(o.GetResources(), func(res *mesos.Resource) bool { return res.Revocable != nil })
}

// declare reports whether the framework must be updated. With retry, it repeats a declaration that may have been lost.
func (r *revocableDemand) declare(retry bool) bool {
	update := r.declared != r.wanted || retry && r.wanted && !r.offered
	r.declared = r.wanted
	return update
}
