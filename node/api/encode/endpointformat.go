package encode

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// endpointForm returns the resources with the legacy role and reservation fields set, for clients that do not support
// reservation refinement. Refined reservations have no legacy form. Mesos: src/common/resources_utils.cpp,
// convertResourceFormat, ENDPOINT.
func endpointForm(list []*mesos.Resource) []*mesos.Resource {
	out := make([]*mesos.Resource, len(list))
	for i, r := range list {
		r = shallow(r)
		switch all := r.GetReservations(); len(all) {
		case 0:
			r.Role = proto.String("*")
		case 1:
			r.Role = all[0].Role
			if all[0].GetType() == mesos.Resource_ReservationInfo_DYNAMIC {
				r.Reservation = &mesos.Resource_ReservationInfo{Principal: all[0].Principal, Labels: all[0].Labels}
			}
		}
		out[i] = r
	}
	return out
}

// shallow returns a shallow copy of a message.
func shallow[M proto.Message](m M) M {
	from := m.ProtoReflect()
	to := from.New()
	from.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		to.Set(f, v)
		return true
	})
	to.SetUnknown(from.GetUnknown())
	return to.Interface().(M)
}

// AgentForm returns a copy of an agent with its resources in the endpoint format.
func AgentForm(a *master.Response_GetAgents_Agent) *master.Response_GetAgents_Agent {
	a = shallow(a)
	a.TotalResources, a.AllocatedResources, a.OfferedResources = endpointForm(a.TotalResources), endpointForm(a.AllocatedResources), endpointForm(a.OfferedResources)
	return a
}

// FrameworkForm returns a copy of a framework with its resources in the endpoint format.
func FrameworkForm(f *master.Response_GetFrameworks_Framework) *master.Response_GetFrameworks_Framework {
	f = shallow(f)
	f.AllocatedResources, f.OfferedResources = endpointForm(f.AllocatedResources), endpointForm(f.OfferedResources)
	return f
}
