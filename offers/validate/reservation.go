package validate

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/capability"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// validateReserve validates a RESERVE operation. The reservations must be dynamic, must be supported by the agent, must
// be for a single role, and must name the client's own principal. Mesos: src/master/validation.cpp,
// operation::validate(Reserve).
func validateReserve(op *mesos.Offer_Operation_Reserve, a *Agent, by Client) error {
	if err := cmp.Or(validateCommon(op.GetResources()), validateSource(op)); err != nil {
		return err
	}
	for _, r := range op.GetResources() {
		if !dynamic(r) {
			return mesos.Errorf("Resource %s is not dynamically reserved", resource.Of(r))
		}
		if err := validateStack(r, a, "Resource", "reserved"); err != nil {
			return err
		}
		last := r.LastReservation()
		switch {
		case by.Principal == "":
		case last.Principal == nil:
			return mesos.Errorf("A reserve operation was attempted by principal '%s', but there is a reserved resource in the request "+
				"with no principal set", by.Principal)
		case last.GetPrincipal() != by.Principal:
			return mesos.Errorf("A reserve operation was attempted by authenticated principal '%s', which does not match a reserved "+
				"resource in the request with principal '%s'", by.Principal, last.GetPrincipal())
		}
		if err := validateReserver(r, by); err != nil {
			return err
		}
	}
	if by.Framework == nil {
		return nil
	}
	return prefixed("Invalid reservation resources: ", oneRole(resource.Of(op.GetResources()...)))
}

// validateSource validates a RESERVE that replaces existing reservations. Static reservations cannot be changed,
// because they come from the agent's settings.
func validateSource(op *mesos.Offer_Operation_Reserve) error {
	if len(op.GetSource()) == 0 {
		return nil
	}
	if err := cmp.Or(
		prefixed("Invalid source: ", cmp.Or(validateResources(op.GetSource()), sameReservations(op.GetSource()))),
		prefixed("Invalid resources: ", sameReservations(op.GetResources())),
	); err != nil {
		return err
	}
	source, target := resource.Of(op.GetSource()...), resource.Of(op.GetResources()...)
	if from, to := source.StripReservations(), target.StripReservations(); !from.Equal(to) {
		return mesos.Errorf("Source and target resources should refer to identical resource quantities: %s vs. %s", from, to)
	}
	if !source.Original().Equal(target.Original()) {
		return mesos.Errorf("Static reservations cannot be changed: %s vs. %s", source.Original(), target.Original())
	}
	return nil
}

// sameReservations checks that all resources have the same reservations.
func sameReservations(rs []*mesos.Resource) error {
	if len(rs) == 0 {
		return mesos.Error("Resource cannot be empty")
	}
	for _, r := range rs[1:] {
		if !slices.EqualFunc(r.GetReservations(), rs[0].GetReservations(), func(a, b *mesos.Resource_ReservationInfo) bool { return proto.Equal(a, b) }) {
			return mesos.Errorf("Mixed reservations are not supported: %s", resource.Of(rs...))
		}
	}
	return nil
}

// validateReserver checks that the client may reserve the resource for its role.
func validateReserver(r *mesos.Resource, by Client) error {
	role, allocated := r.LastReservation().GetRole(), r.GetAllocationInfo().GetRole()
	switch {
	case by.Framework == nil && r.AllocationInfo != nil:
		return mesos.Error("A reserve operation was attempted with an allocated resource, but the operator API only allows " +
			"reservations to be made to unallocated resources")
	case by.Framework == nil:
		return nil
	case allocated != role:
		return mesos.Errorf("A reserve operation was attempted for a resource with role '%s', but the resource was allocated to role '%s'",
			role, allocated)
	case !slices.Contains(capability.Roles(by.Framework), role):
		return mesos.Errorf("A reserve operation was attempted for a resource allocated to role '%s', but the framework only has roles '%s'",
			role, strings.Join(capability.Roles(by.Framework), ", "))
	}
	return nil
}

// validateUnreserve checks that each resource is dynamically reserved and is not a persistent volume.
func validateUnreserve(op *mesos.Offer_Operation_Unreserve) error {
	if err := validateCommon(op.GetResources()); err != nil {
		return err
	}
	for _, r := range op.GetResources() {
		switch {
		case !dynamic(r):
			return mesos.Errorf("Resource %s is not dynamically reserved", resource.Of(r))
		case r.GetDisk().GetPersistence() != nil:
			return mesos.Errorf("A dynamically reserved persistent volume %s cannot be unreserved directly. Please destroy the persistent "+
				"volume first then unreserve the resource", resource.Of(r))
		}
	}
	return nil
}

// validateStack checks that the agent has the capabilities that a resource's reservations require.
func validateStack(r *mesos.Resource, a *Agent, noun, verb string) error {
	switch role := r.LastReservation().GetRole(); {
	case strings.Contains(role, "/") && !a.Capabilities.Has(mesos.AgentInfo_Capability_HIERARCHICAL_ROLE):
		return mesos.Errorf("%s %s with reservation for hierarchical role '%s' cannot be %s on an agent without HIERARCHICAL_ROLE capability",
			noun, resource.Of(r), role, verb)
	case len(r.GetReservations()) > 1 && !a.Capabilities.Has(mesos.AgentInfo_Capability_RESERVATION_REFINEMENT):
		return mesos.Errorf("%s %s with reservation refinement cannot be %s on an agent without RESERVATION_REFINEMENT capability",
			noun, resource.Of(r), verb)
	}
	return nil
}
