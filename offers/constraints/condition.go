package constraints

import (
	"fmt"
	"regexp"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Condition is a predicate on one attribute or pseudo-attribute of an agent.
type Condition struct {
	name   string // attribute name; unused for a pseudo-attribute
	pseudo scheduler.AttributeConstraint_Selector_PseudoattributeType
	op     operator
	text   string         // value to compare with, or the source of the pattern
	match  *regexp.Regexp // compiled pattern, anchored to match the whole value
	not    bool           // the predicate is negated
}

// operator is the comparison that a condition applies to the value.
type operator int

const (
	exists operator = iota
	equals
	matches
)

func compileCondition(limits PatternLimits, c *scheduler.AttributeConstraint) (Condition, error) {
	var out Condition
	switch s := c.GetSelector().GetSelector().(type) {
	case *scheduler.AttributeConstraint_Selector_AttributeName:
		out.name = s.AttributeName
	case *scheduler.AttributeConstraint_Selector_PseudoattributeType_:
		out.pseudo = s.PseudoattributeType
		switch out.pseudo {
		case scheduler.AttributeConstraint_Selector_HOSTNAME, scheduler.AttributeConstraint_Selector_REGION, scheduler.AttributeConstraint_Selector_ZONE:
		default:
			return out, mesos.Error("Unknown pseudoattribute type")
		}
	default:
		return out, mesos.Error("Exactly one of 'AttributeConstraint::Selector::name' or " +
			"'AttributeConstraint::Selector::pseudoattribute_type' must be set")
	}
	var err error
	switch p := c.GetPredicate().GetPredicate().(type) {
	case *scheduler.AttributeConstraint_Predicate_Exists_:
	case *scheduler.AttributeConstraint_Predicate_NotExists_:
		out.not = true
	case *scheduler.AttributeConstraint_Predicate_TextEquals_:
		out.op, out.text = equals, p.TextEquals.GetValue()
	case *scheduler.AttributeConstraint_Predicate_TextNotEquals_:
		out.op, out.text, out.not = equals, p.TextNotEquals.GetValue(), true
	case *scheduler.AttributeConstraint_Predicate_TextMatches_:
		out.op, out.text = matches, p.TextMatches.GetRegex()
		out.match, err = limits.compile(out.text)
	case *scheduler.AttributeConstraint_Predicate_TextNotMatches_:
		out.op, out.text, out.not = matches, p.TextNotMatches.GetRegex(), true
		out.match, err = limits.compile(out.text)
	default:
		return out, mesos.Error("Unknown predicate type")
	}
	return out, err
}

// holds reports whether the agent meets the condition. If several attributes have the same name, the first is used. A
// non-text attribute satisfies every text predicate. A missing attribute satisfies only negated predicates. Mesos:
// src/master/allocator/mesos/offer_constraints_filter.cpp, AttributeConstraintPredicate.
func (c *Condition) holds(o *Agent) bool {
	value, there, text := c.value(o)
	switch {
	case !there:
		return c.not
	case c.op == exists:
		return !c.not
	case !text:
		return true
	case c.op == equals:
		return (value == c.text) != c.not
	}
	return c.match.MatchString(value) != c.not
}

// value looks up the condition's attribute on the agent. It returns the value, whether the agent has the attribute, and
// whether the attribute is of type TEXT.
func (c *Condition) value(o *Agent) (value string, there, text bool) {
	domain := o.Domain.GetFaultDomain()
	switch c.pseudo {
	case scheduler.AttributeConstraint_Selector_HOSTNAME:
		return o.Hostname, true, true
	case scheduler.AttributeConstraint_Selector_REGION:
		return domain.GetRegion().GetName(), domain != nil, true
	case scheduler.AttributeConstraint_Selector_ZONE:
		return domain.GetZone().GetName(), domain != nil, true
	}
	for _, a := range o.Attributes {
		if a.GetName() == c.name {
			return a.GetText().GetValue(), true, a.GetType() == mesos.Value_TEXT
		}
	}
	return "", false, false
}

// String returns a human-readable form of the condition.
func (c *Condition) String() string {
	subject := "attribute " + c.name
	if c.pseudo != scheduler.AttributeConstraint_Selector_UNKNOWN {
		subject = c.pseudo.String()
	}
	verbs := [...][2]string{exists: {"exists", "does not exist"}, equals: {"is", "is not"}, matches: {"matches", "does not match"}}[c.op]
	verb := verbs[0]
	if c.not {
		verb = verbs[1]
	}
	if c.op == exists {
		return subject + " " + verb
	}
	return fmt.Sprintf("%s %s %q", subject, verb, c.text)
}
