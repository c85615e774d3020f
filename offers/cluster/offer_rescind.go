package cluster

import (
	"time"

	"muster/offers/mesos/scheduler"
	"muster/offers/view"
)

// TakeOffer ends an offer; what becomes of its resources is the caller's to say.
func (c *Cluster) TakeOffer(o *Offer) {
	c.Timers.Stop(o.Expiry)
	delete(c.Offers, o.ID)
	delete(o.Framework.Offers, o.ID)
	o.Framework.LastHeld = c.Now
	delete(o.Agent.Offers, o.ID)
	o.Agent.Offered = o.Agent.Offered.Sub(o.Resources)
	o.Framework.Offered = o.Framework.Offered.Sub(o.Resources.Scalars())
	if f := o.Framework; f.Silence.Lasts > 0 && len(f.Offers) == 0 {
		c.Allocator.Ration(f.ID, true)
	}
	c.Dirty.Usage(o.Framework, o.Agent)
	c.Publish(view.OfferRemovedEvent(o.ID))
}

// Discard ends an offer without a word to its framework.
func (c *Cluster) Discard(o *Offer, refuse *time.Duration) {
	c.TakeOffer(o)
	c.Recover(o.Framework.ID, o.Agent.ID, o.Resources, refuse)
}

// Rescind takes an offer back and tells its framework.
func (c *Cluster) Rescind(o *Offer, refuse *time.Duration) {
	c.Discard(o, refuse)
	c.Event(o.Framework, &scheduler.Event{
		Type:    scheduler.Event_RESCIND.Enum(),
		Rescind: &scheduler.Event_Rescind{OfferId: OfferID(o.ID)},
	})
}
