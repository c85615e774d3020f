package allocator

// Reason explains why an agent's resources are not offered to a framework.
type Reason int

const (
	OfferDue             Reason = iota // the next run offers the resources, unless another framework gets them first
	FullyAllocated                     // all resources that the role may use are allocated
	Inactive                           // the agent is not offered to any framework
	Reserved                           // all of the agent's resources are reserved for other roles
	Incompatible                       // the framework or the agent lacks a capability that the other requires
	UnsupportedResources               // the framework lacks a capability that the available resources require
	QuotaLimited                       // the role or an ancestor is at its quota limit
	HeldForGuarantees                  // the available resources are withheld for other roles' guarantees
	BelowMinimum                       // the available resources are below the minimum offer size
	Filtered                           // the framework has declined the resources, and its filter is still active
	Constrained                        // the framework's offer constraints exclude the agent
	NotRequested                       // the resources match none of the framework's requests
	OfferLimitReached                  // the framework is limited to one offer at a time and already has an offer
	OtherPool                          // the framework does not select the agent's node pool
	GroupQuotaLimited                  // the quota of the framework's group is in use or offered
	HeldForWaitingTask                 // the available resources are kept free for another waiting task
)

// String returns the reason's name in muster's API.
func (r Reason) String() string {
	return [...]string{
		"due", "taken", "inactive", "reserved_to_others", "unsuited", "capability_missing", "quota_limit", "kept_for_guarantees",
		"below_minimum", "refused", "constraint", "not_requested", "unanswered_offer", "pool", "group_quota",
		"held",
	}[r]
}
