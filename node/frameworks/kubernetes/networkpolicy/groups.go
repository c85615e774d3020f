package networkpolicy

import "slices"

// The leader writes the rules of a namespace's muster group as policies with these names. Unlike other policies, they
// have a filter of their own, so that no policy of the namespace's users can add to what they allow.
const (
	// GroupPolicy always applies.
	GroupPolicy = "muster-group"
	// GroupDefaultPolicy applies to the pods that no other policy isolates in the same direction.
	GroupDefaultPolicy = GroupPolicy + "-default"
)

// EnforcedReason is the reason in the UnavailableCondition of a node that enforces all policies. A node whose image
// treats those of groups like any other has another one.
const EnforcedReason = "EnforcedWithGroups"

// IsOfGroup reports whether the policy holds the rules of a muster group.
func (p *Policy) IsOfGroup() bool { return p.Name == GroupPolicy || p.Name == GroupDefaultPolicy }

// compileFilters returns the filters of one direction. A connection must pass both.
func (c compiler) compileFilters(direction string, policies []*Policy) (own, ofGroups Filter) {
	own = c.compileFilter(direction, slices.DeleteFunc(slices.Clone(policies), (*Policy).IsOfGroup), nil)
	isOwn := func(p *Policy) bool { return !p.IsOfGroup() }
	return own, c.compileFilter(direction, slices.DeleteFunc(slices.Clone(policies), isOwn), own.Isolated)
}
