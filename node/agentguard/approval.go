package agentguard

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/privilege"
	"muster/offers/resource"
)

// Approval holds values that an admin has chosen for a node. The node may report them instead of its pinned ones.
type Approval struct {
	Resources     resource.Set
	Attributes    []*mesos.Attribute
	HasAttributes bool
	Region, Zone  *string
}

// apply replaces the parts of a pinned description for which the node reports exactly the approved value.
func (a Approval) apply(pinned, reported *mesos.AgentInfo) {
	total, limit := resource.Of(reported.Resources...).Unallocate().Original(), resource.Of(pinned.Resources...)
	for _, name := range a.Resources.Names() {
		if approved := a.Resources.Named(name); approved.Equal(total.Named(name)) {
			limit = limit.Sub(limit.Named(name)).Add(approved)
		}
	}
	pinned.Resources = limit.Proto()

	expected := slices.Concat(a.Attributes, privilege.Advertised(reported.Attributes).Attributes())
	if a.HasAttributes && equalAttributes(reported.Attributes, expected) {
		pinned.Attributes = slices.Concat(a.Attributes, privilege.Advertised(pinned.Attributes).Attributes())
	}

	was, is := pinned.GetDomain().GetFaultDomain(), reported.GetDomain().GetFaultDomain()
	allows := func(approved *string, was, is string) bool { return is == was || approved != nil && is == *approved }
	if (a.Region != nil || a.Zone != nil) && allows(a.Region, was.GetRegion().GetName(), is.GetRegion().GetName()) &&
		allows(a.Zone, was.GetZone().GetName(), is.GetZone().GetName()) {
		pinned.Domain = reported.Domain
	}
}

func equalAttributes(a, b []*mesos.Attribute) bool {
	return slices.EqualFunc(a, b, func(x, y *mesos.Attribute) bool { return proto.Equal(x, y) })
}

func (l *agentLink) applyApprovals(pinned, reported *mesos.AgentInfo) error {
	if l.term.guard.cfg.Approvals == nil {
		return nil
	}
	approvals, err := l.term.guard.cfg.Approvals(l.peer)
	for _, a := range approvals {
		a.apply(pinned, reported)
	}
	return err
}
