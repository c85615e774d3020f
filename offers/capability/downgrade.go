package capability

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/task"
)

// The methods in this file downgrade messages for a framework according to its capabilities.
// Mesos: src/common/resources_utils.cpp, and src/master/master.cpp, Master::offer.

// State returns the task state to report to the framework. If the framework lacks the PARTITION_AWARE capability, the
// states that were introduced with that capability are reported as TASK_LOST.
func (c Set) State(s mesos.TaskState) mesos.TaskState {
	if c.PartitionAware {
		return s
	}
	switch s {
	case mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_GONE,
		mesos.TaskState_TASK_GONE_BY_OPERATOR, mesos.TaskState_TASK_UNKNOWN:
		return mesos.TaskState_TASK_LOST
	}
	return s
}

// SupportsAllResources reports whether the framework understands resources without any downgrade.
func (c Set) SupportsAllResources() bool { return c.MultiRole && c.Refinement }

// Resources converts resources to a format that the framework understands. Without MULTI_ROLE, the allocation info is
// removed. Without RESERVATION_REFINEMENT, the older reservation format is used, and refined reservations are omitted
// because that format cannot express them.
func (c Set) Resources(res resource.Set) []*mesos.Resource {
	if !c.MultiRole {
		res = res.Unallocate()
	}
	if !c.Refinement {
		if old, err := res.Unrefined().PreRefinement(); err == nil {
			return old
		}
	}
	return res.Proto()
}

// downgradeResources converts a resource list from an agent in the same way as the Resources method. It returns nil if
// the list is invalid.
func (c Set) downgradeResources(rs []*mesos.Resource) []*mesos.Resource {
	if len(rs) == 0 || c.SupportsAllResources() {
		return rs
	}
	res, err := resource.FromProto(rs)
	if err != nil {
		return nil
	}
	return c.Resources(res)
}

// TaskStatus returns a task status downgraded for the framework.
func (c Set) TaskStatus(s *mesos.TaskStatus) *mesos.TaskStatus {
	state := c.State(s.GetState())
	limited := len(s.GetLimitation().GetResources()) > 0 && !c.SupportsAllResources()
	if state == s.GetState() && !limited {
		return s
	}
	s = task.CopyStatus(s)
	s.State = state.Enum()
	if limited {
		s.Limitation = &mesos.TaskResourceLimitation{Resources: c.downgradeResources(s.GetLimitation().GetResources())}
	}
	return s
}

// OperationStatus returns an operation status downgraded for the framework.
func (c Set) OperationStatus(s *mesos.OperationStatus) *mesos.OperationStatus {
	if len(s.GetConvertedResources()) == 0 || c.SupportsAllResources() {
		return s
	}
	s = proto.CloneOf(s)
	s.ConvertedResources = c.downgradeResources(s.GetConvertedResources())
	return s
}

// Offer returns an offer in a format that the framework understands. The argument offered holds the offer's resources.
func (c Set) Offer(o *mesos.Offer, offered resource.Set) *mesos.Offer {
	if c.SupportsAllResources() {
		return o
	}
	read := &mesos.Offer{
		Id: o.Id, FrameworkId: o.FrameworkId, AgentId: o.AgentId, Hostname: o.Hostname, Url: o.Url,
		Domain: o.Domain, Resources: c.Resources(offered), Attributes: o.Attributes, ExecutorIds: o.ExecutorIds,
		AllocationInfo: o.AllocationInfo, Unavailability: o.Unavailability, Group: o.Group,
	}
	if !c.MultiRole {
		read.AllocationInfo = nil
	}
	return read
}
