package e2e

import (
	"fmt"
	"maps"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// TakeOffer waits for an offer and removes it from the list of outstanding offers. If host is not empty, the offer must
// come from that host.
func (f *Framework) TakeOffer(host string) *mesos.Offer {
	f.T.Helper()
	return f.TakeOfferWith(host, 1) // skip small leftover offers, because tests launch several tasks
}

// TakeOfferWith is like TakeOffer for an offer with at least the given CPUs.
func (f *Framework) TakeOfferWith(host string, cpus float64) *mesos.Offer {
	f.T.Helper()
	var found *mesos.Offer
	Await(f.T, "an offer of "+host, func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for id, o := range f.Offers {
			if (host == "" || o.GetHostname() == host) && Scalar(o, "cpus") >= cpus {
				found = o
				delete(f.Offers, id)
				return true
			}
		}
		return false
	})
	return found
}

// AwaitOfferWith waits for an offer with at least the given revocable or non-revocable resources.
func (f *Framework) AwaitOfferWith(cpus, mem float64, revocable bool) *mesos.Offer {
	f.T.Helper()
	var found *mesos.Offer
	Await(f.T, fmt.Sprintf("an offer of cpus %v, mem %v, revocable: %v", cpus, mem, revocable), func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for id, o := range f.Offers {
			if ScalarOf(o, "cpus", revocable) >= cpus && ScalarOf(o, "mem", revocable) >= mem {
				found = o
				delete(f.Offers, id)
				return true
			}
		}
		if len(f.Offers) > 1 { // the leader combines the parts when it offers them again
			var ids []*mesos.OfferID
			for _, o := range f.Offers {
				ids = append(ids, o.GetId())
			}
			clear(f.Offers)
			NoError(f.T, f.Session.Decline(f.T.Context(), 0, ids...))
		}
		return false
	})
	return found
}

// AwaitOffered waits until the framework holds an offer from host or, if want is false, holds none.
func (f *Framework) AwaitOffered(host string, want bool) {
	f.T.Helper()
	Await(f.T, map[bool]string{true: "an offer of ", false: "the offers to be rescinded for "}[want]+host, func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for _, o := range f.Offers {
			if o.GetHostname() == host {
				return want
			}
		}
		return !want
	})
}

// OutstandingOffers returns the offers that have not been used.
func (f *Framework) OutstandingOffers() map[string]*mesos.Offer {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return maps.Clone(f.Offers)
}

// ApplyOperations accepts an offer and applies the given operations to it in a single call.
func (f *Framework) ApplyOperations(o *mesos.Offer, ops ...*mesos.Offer_Operation) {
	f.T.Helper()
	err := f.Session.Call(f.T.Context(), &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
		OfferIds: []*mesos.OfferID{o.GetId()}, Operations: ops, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(1)},
	}})
	if err != nil {
		f.T.Fatalf("accept: %v", err)
	}
}

// Scalar returns the total amount of the named resource in an offer.
func Scalar(o *mesos.Offer, name string) (amount float64) {
	for _, r := range o.GetResources() {
		if r.GetName() == name {
			amount += r.GetScalar().GetValue()
		}
	}
	return amount
}

// ScalarOf sums the revocable or the non-revocable resources with the given name in an offer.
func ScalarOf(o *mesos.Offer, name string, revocable bool) (sum float64) {
	for _, r := range o.GetResources() {
		if r.GetName() == name && (r.GetRevocable() != nil) == revocable {
			sum += r.GetScalar().GetValue()
		}
	}
	return sum
}

// ReservedResource returns a resource that the admin has reserved.
func ReservedResource(role, name string, amount float64) *mesos.Resource {
	return &mesos.Resource{
		Name: new(name), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &amount},
		Reservations: []*mesos.Resource_ReservationInfo{
			{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role, Principal: new("admin")},
		},
	}
}

// PersistentVolume returns a volume of the given size in MiB, mounted at "data".
func PersistentVolume(role, id string, amount float64) *mesos.Resource {
	r := ReservedResource(role, "disk", amount)
	r.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id, Principal: new("admin")},
		Volume:      &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()},
	}
	return r
}
