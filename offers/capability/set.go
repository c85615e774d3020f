package capability

import "muster/offers/mesos"

// Set holds the capabilities of a framework.
type Set struct {
	Revocable      bool // accepts revocable resources
	GPU            bool // accepts offers from agents with GPUs
	Shared         bool // supports volumes shared by several tasks
	PartitionAware bool // supports TASK_UNREACHABLE and the other partition-aware states
	MultiRole      bool // supports several roles, and resources allocated to a role
	Refinement     bool // supports refined (stacked) reservations
	RegionAware    bool // accepts offers from agents in other regions
}

// Of returns the capabilities that a framework declares.
func Of(info *mesos.FrameworkInfo) Set {
	var c Set
	for _, has := range info.GetCapabilities() {
		switch has.GetType() {
		case mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES:
			c.Revocable = true
		case mesos.FrameworkInfo_Capability_GPU_RESOURCES:
			c.GPU = true
		case mesos.FrameworkInfo_Capability_SHARED_RESOURCES:
			c.Shared = true
		case mesos.FrameworkInfo_Capability_PARTITION_AWARE:
			c.PartitionAware = true
		case mesos.FrameworkInfo_Capability_MULTI_ROLE:
			c.MultiRole = true
		case mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT:
			c.Refinement = true
		case mesos.FrameworkInfo_Capability_REGION_AWARE:
			c.RegionAware = true
		}
	}
	return c
}

// Roles returns the roles that a framework subscribes to. A framework without MULTI_ROLE has exactly one role.
func Roles(info *mesos.FrameworkInfo) []string {
	if Of(info).MultiRole {
		return info.GetRoles()
	}
	return []string{info.GetRole()}
}
