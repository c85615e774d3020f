package cluster

import (
	"muster/offers/allocator"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Options returns the framework's settings for the allocator.
func (f *Framework) Options() allocator.FrameworkOptions {
	return allocator.FrameworkOptions{
		Roles:          f.Roles,
		Suppressed:     f.Suppressed,
		Active:         f.Active(),
		Capabilities:   f.Caps,
		MinAllocatable: minAllocatable(f.Info),
		Constraints:    f.Compiled,
		Pools:          pool.OfFramework(f.Info),
		Confined:       f.Group != "",
		Group:          f.Share,
		Kind:           f.taskKind(),
	}
}

func (f *Framework) taskKind() allocator.TaskKind {
	switch {
	case f.BuiltIn() && f.Info.GetName() == "metronome":
		return allocator.FiniteTasks
	case f.BuiltIn() && f.Info.GetName() == "marathon":
		return allocator.LongRunningTasks
	}
	return allocator.OtherTasks
}

// minAllocatable returns the framework's minimum offer sizes, by role.
func minAllocatable(info *mesos.FrameworkInfo) map[string][]resource.Quantities {
	var out map[string][]resource.Quantities
	for role, filter := range info.GetOfferFilters() {
		if filter.GetMinAllocatableResources() == nil {
			continue
		}
		least := []resource.Quantities{}
		for _, q := range filter.GetMinAllocatableResources().GetQuantities() {
			if sum, err := resource.QuantitiesFromProto(q.GetQuantities()); err == nil {
				least = append(least, sum)
			}
		}
		if out == nil {
			out = map[string][]resource.Quantities{}
		}
		out[role] = least
	}
	return out
}

// Options returns the agent's settings for the allocator.
func (a *Agent) Options() allocator.AgentOptions {
	return allocator.AgentOptions{
		Hostname: a.Info.GetHostname(), Total: a.Capacity(), Duplicated: a.Lending.Unallocated.Quantities(),
		Attributes: a.Info.GetAttributes(), Domain: a.Info.GetDomain(),
		NoMultiRole:         !a.HasCapability(mesos.AgentInfo_Capability_MULTI_ROLE),
		NoHierarchicalRoles: !a.HasCapability(mesos.AgentInfo_Capability_HIERARCHICAL_ROLE),
	}
}
