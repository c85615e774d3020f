package operation

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Offered tracks the remaining resources of the offers in an ACCEPT call. The call's operations convert and consume
// these resources in order.
type Offered struct {
	first     resource.Set // the resources as originally offered
	remaining resource.Set
	shared    resource.Set // shared volumes, which any number of tasks may use
	resized   resource.Set // resized volumes, which later operations in the same call may not use
}

// NewOffered returns an Offered that starts with the resources r.
func NewOffered(r resource.Set) *Offered { return &Offered{first: r, remaining: r, shared: r.Shared()} }

// Available returns the resources that the next task may use. Shared volumes remain available after they are used.
func (o *Offered) Available() resource.Set { return o.remaining.NonShared().Add(o.shared) }

// Consume subtracts the resources of a task or executor. If more copies of a shared volume are used than were offered,
// it returns the additional copies.
func (o *Offered) Consume(used resource.Set) (more resource.Set) {
	more = used.Shared().Sub(o.remaining.Shared())
	o.remaining = o.remaining.Sub(used)
	return more
}

// Convert applies the conversions of op to the remaining resources. As in Mesos, a resized volume is not available
// again until the call has finished.
func (o *Offered) Convert(op *mesos.Offer_Operation, conversions []resource.Conversion) error {
	switch op.GetType() {
	case mesos.Offer_Operation_GROW_VOLUME, mesos.Offer_Operation_SHRINK_VOLUME:
		c := conversions[0]
		if !o.remaining.Contains(c.Consumed) {
			return mesos.Errorf("Invalid %s operation: %s does not contain %s", op.GetType(), o.remaining, c.Consumed)
		}
		o.remaining = o.remaining.Sub(c.Consumed)
		o.resized = o.resized.Add(c.Converted)
		return nil
	}
	remaining, err := o.remaining.Apply(conversions...)
	if err != nil {
		return err
	}
	o.remaining = remaining
	if op.GetType() == mesos.Offer_Operation_CREATE || op.GetType() == mesos.Offer_Operation_DESTROY {
		o.shared = remaining.Shared()
	}
	return nil
}

// Remaining returns the unused resources in two parts: the resources that operations produced, and the resources that
// are unchanged from the offers.
func (o *Offered) Remaining() (made, declined resource.Set) {
	left := o.remaining.Add(o.resized)
	made = left.Sub(o.first)
	return made, left.Sub(made)
}
