package view

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
)

// HideReservations returns a copy of the view in which the reservations and volumes that match hidden are anonymous.
// The copy has no operations, which describe them too.
func (v *View) HideReservations(hidden func(*mesos.Resource) bool) *View {
	out := *v
	out.owner, out.operations = new(owner), table[string, *mesos.Operation]{}
	for _, a := range v.agents.values() {
		if seen := HideReservationsIn(a, hidden); seen != a {
			out.agents.set(out.owner, a.GetAgentInfo().GetId().GetValue(), seen)
		}
	}
	for _, o := range v.offers.values() {
		out.offers.set(out.owner, o.GetId().GetValue(), HideReservationsIn(o, hidden))
	}
	for _, f := range v.frameworks.values() {
		out.framework(f.id).state = HideReservationsIn(f.state, hidden)
	}
	return &out
}

// HideReservationsIn removes the labels and volumes of the matching resources in m's own lists. Their quantities and
// roles remain. It returns a copy if anything changes.
func HideReservationsIn[M proto.Message](m M, hidden func(*mesos.Resource) bool) M {
	if len(findResources(m, hidden)) == 0 {
		return m
	}
	m = proto.CloneOf(m)
	for _, r := range findResources(m, hidden) {
		r.Reservation, r.Disk, r.Shared = nil, nil, nil
		for _, reservation := range r.Reservations {
			reservation.Labels = nil
		}
	}
	return m
}

func findResources(m proto.Message, match func(*mesos.Resource) bool) (found []*mesos.Resource) {
	m.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if field.IsList() && field.Message() != nil {
			for i := range value.List().Len() {
				if r, ok := value.List().Get(i).Message().Interface().(*mesos.Resource); ok && match(r) {
					found = append(found, r)
				}
			}
		}
		return true
	})
	return found
}
