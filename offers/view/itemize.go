package view

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

// HoldsReservations reports whether any reserved resources are allocated or offered to a framework.
func HoldsReservations(f *master.Response_GetFrameworks_Framework) bool {
	return slices.ContainsFunc(f.GetAllocatedResources(), mayBeReserved) ||
		slices.ContainsFunc(f.GetOfferedResources(), mayBeReserved)
}

// ItemizeReservations returns a copy of the view in which the frameworks list each reservation and volume, as the v1
// API requires. The leader publishes only their totals by role. It must be called before Filter, which hides tasks.
func (v *View) ItemizeReservations() *View {
	out := *v
	out.owner = new(owner)
	for _, f := range v.frameworks.values() {
		if HoldsReservations(f.state) {
			out.framework(f.id).state = v.ItemizeReservationsOf(f.state)
		}
	}
	return &out
}

// ItemizeReservationsOf returns a copy of f with the resources of its tasks, executors and offers in the view.
func (v *View) ItemizeReservationsOf(f *master.Response_GetFrameworks_Framework) *master.Response_GetFrameworks_Framework {
	id := f.GetFrameworkInfo().GetId().GetValue()
	var allocated, offered []resource.Set
	for _, t := range v.Tasks(id) {
		if !t.GetState().Terminal() {
			allocated = append(allocated, scalarsOf(t.GetResources()))
		}
	}
	for _, e := range v.Executors() {
		if info := e.GetExecutorInfo(); info.GetFrameworkId().GetValue() == id {
			allocated = append(allocated, scalarsOf(info.GetResources()))
		}
	}
	for _, o := range v.Offers(id) {
		offered = append(offered, scalarsOf(o.GetResources()))
	}
	f = proto.CloneOf(f)
	f.AllocatedResources, f.OfferedResources = resource.Sum(allocated...).Proto(), resource.Sum(offered...).Proto()
	return f
}

func scalarsOf(list []*mesos.Resource) resource.Set { return resource.Of(list...).Scalars() }
