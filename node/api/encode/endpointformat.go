package encode

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// The functions in this file copy messages field by field, because copying by reflection takes longer than encoding.
// TestEndpointFormsKeepEveryField fails if a field is missing.

var defaultRole = new("*")

// resourcePool is a reusable buffer for resources that are converted to the format of the HTTP endpoints. Setting the
// field used to 0 recycles the buffer. This avoids most allocations when a large cluster is encoded.
type resourcePool struct {
	all  []*mesos.Resource
	used int
}

func (p *resourcePool) next() *mesos.Resource {
	if p.used == len(p.all) {
		p.all = append(p.all, &mesos.Resource{})
	}
	p.used++
	return p.all[p.used-1]
}

// endpointForm returns the resources with the legacy role and reservation fields set. Clients that do not support
// reservation refinement need these fields. Refined reservations cannot be expressed that way and are left unchanged.
// Mesos: src/common/resources_utils.cpp, convertResourceFormat, ENDPOINT.
func (p *resourcePool) endpointForm(list []*mesos.Resource) []*mesos.Resource {
	// Always allocate a new slice, because mesos.Encoder recognizes a list by its address.
	out := make([]*mesos.Resource, len(list))
	for i, from := range list {
		r := p.next()
		*r = mesos.Resource{
			ProviderId: from.ProviderId, Name: from.Name, Type: from.Type,
			Scalar: from.Scalar, Ranges: from.Ranges, Set: from.Set,
			Role: from.Role, AllocationInfo: from.AllocationInfo,
			Reservation: from.Reservation, Reservations: from.Reservations,
			Disk: from.Disk, Revocable: from.Revocable, Shared: from.Shared,
		}
		copyUnknownFields(r, from)
		switch all := r.GetReservations(); len(all) {
		case 0:
			r.Role = defaultRole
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

func copyUnknownFields(to, from proto.Message) {
	if unknown := from.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		to.ProtoReflect().SetUnknown(unknown)
	}
}

// AgentForm returns a function that copies an agent with its resources in the endpoint format. Each copy is valid until
// the next call.
func AgentForm() func(*master.Response_GetAgents_Agent) *master.Response_GetAgents_Agent {
	return new(resourcePool).agentForm
}

func (p *resourcePool) agentForm(a *master.Response_GetAgents_Agent) *master.Response_GetAgents_Agent {
	p.used = 0
	out := &master.Response_GetAgents_Agent{
		AgentInfo: a.AgentInfo, Active: a.Active, Deactivated: a.Deactivated, Version: a.Version, Pid: a.Pid,
		RegisteredTime: a.RegisteredTime, ReregisteredTime: a.ReregisteredTime,
		Capabilities: a.Capabilities, ResourceProviders: a.ResourceProviders,
		DrainInfo: a.DrainInfo, EstimatedDrainStartTime: a.EstimatedDrainStartTime, Withheld: a.Withheld,

		TotalResources:     p.endpointForm(a.TotalResources),
		AllocatedResources: p.endpointForm(a.AllocatedResources),
		OfferedResources:   p.endpointForm(a.OfferedResources),
	}
	copyUnknownFields(out, a)
	return out
}

// FrameworkForm returns a copy of a framework with its resources in the endpoint format.
func FrameworkForm(f *master.Response_GetFrameworks_Framework) *master.Response_GetFrameworks_Framework {
	var p resourcePool
	out := &master.Response_GetFrameworks_Framework{
		FrameworkInfo: f.FrameworkInfo, Active: f.Active, Connected: f.Connected, Recovered: f.Recovered,
		RegisteredTime: f.RegisteredTime, ReregisteredTime: f.ReregisteredTime, UnregisteredTime: f.UnregisteredTime,
		Offers: f.Offers, InverseOffers: f.InverseOffers, OfferConstraints: f.OfferConstraints,

		AllocatedResources: p.endpointForm(f.AllocatedResources),
		OfferedResources:   p.endpointForm(f.OfferedResources),
	}
	copyUnknownFields(out, f)
	return out
}
