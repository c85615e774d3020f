package constraints

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// ByRole holds a framework's offer constraints, keyed by role. A role without an entry may be offered resources from
// any agent. A ByRole is immutable.
type ByRole map[string]*Expression

// Expression holds the constraints of one role. An agent is allowed if it meets all conditions of at least one group.
type Expression struct {
	Key    string // identifies the expression; equal expressions have the same key
	Groups []Group
	Work   int // cost of evaluating the expression for one agent, in the units of PatternCost
}

// Group is a list of conditions that must all hold.
type Group []Condition

// Agent holds the agent properties that constraints can test.
type Agent struct {
	Hostname   string
	Attributes []*mesos.Attribute
	Domain     *mesos.DomainInfo
}

// PatternCost is the cost of one regular expression match, which can take 2 µs. A cost of 1 corresponds to one check by
// the allocator of whether an agent can be offered to a framework.
const PatternCost = 32

// maxConditions is the maximum number of conditions per framework. The number is limited because each condition may be
// evaluated for every agent.
const maxConditions = 1000

// Compile validates constraints and compiles them for evaluation. Its error messages match those of Mesos.
// Mesos: src/master/allocator/mesos/offer_constraints_filter.cpp.
func Compile(limits PatternLimits, c *scheduler.OfferConstraints) (ByRole, error) {
	if len(c.GetRoleConstraints()) == 0 {
		return nil, nil
	}
	total := 0
	out := make(ByRole, len(c.GetRoleConstraints()))
	for _, role := range slices.Sorted(maps.Keys(c.GetRoleConstraints())) {
		groups := c.GetRoleConstraints()[role].GetGroups()
		if len(groups) == 0 {
			return nil, mesos.Errorf("'OfferConstraints::role_constraints' has an empty 'RoleConstraints::groups' for role %s", role)
		}
		e := &Expression{Groups: make([]Group, 0, len(groups))}
		for _, g := range groups {
			if total += len(g.GetAttributeConstraints()); total > maxConditions {
				return nil, mesos.Errorf("more than %d attribute constraints", maxConditions)
			}
			group, err := compileGroup(limits, role, g)
			if err != nil {
				return nil, err
			}
			e.Groups = append(e.Groups, group)
			for i := range group {
				e.Work++
				if group[i].match != nil {
					e.Work += PatternCost
				}
			}
		}
		key, err := proto.MarshalOptions{Deterministic: true}.Marshal(c.GetRoleConstraints()[role])
		if err != nil {
			return nil, fmt.Errorf("constraints of role %s: %w", role, err)
		}
		e.Key = string(key)
		out[role] = e
	}
	return out, nil
}

func compileGroup(limits PatternLimits, role string, g *scheduler.OfferConstraints_RoleConstraints_Group) (Group, error) {
	if len(g.GetAttributeConstraints()) == 0 {
		return nil, mesos.Errorf("'OfferConstraints::RoleConstraints::groups' for role %s contains an empty RoleConstraints::Group", role)
	}
	group := make(Group, 0, len(g.GetAttributeConstraints()))
	for _, c := range g.GetAttributeConstraints() {
		condition, err := compileCondition(limits, c)
		if err != nil {
			return nil, mesos.Errorf("A role %s has an invalid 'AttributeConstraint': %v", role, err)
		}
		group = append(group, condition)
	}
	return group, nil
}

// Excludes reports whether the constraints exclude the agent from offers.
func (e *Expression) Excludes(a *Agent) bool {
	for _, group := range e.Groups {
		if group.FirstUnmet(a) == nil {
			return false
		}
	}
	return true
}

// FirstUnmet returns the first condition that does not hold, or nil.
func (g Group) FirstUnmet(a *Agent) *Condition {
	for i := range g {
		if !g[i].holds(a) {
			return &g[i]
		}
	}
	return nil
}
