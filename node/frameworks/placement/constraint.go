package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/nodearch"
	"muster/offers/mesos"
)

// Node holds the properties of an agent that constraints can refer to.
type Node struct {
	Agent, Host  string
	Region, Zone string
	attributes   map[string]string
	typed        map[string]string // numeric attributes as they were typed, if that differs, such as 007
}

func newNode(agent, host string, domain *mesos.DomainInfo, attributes []*mesos.Attribute) *Node {
	d := domain.GetFaultDomain()
	n := &Node{
		Agent: agent, Host: host, Region: d.GetRegion().GetName(), Zone: d.GetZone().GetName(),
		attributes: make(map[string]string, len(attributes)),
	}
	for _, a := range attributes {
		n.attributes[a.GetName()] = attributeText(a)
		if a.Scalar != nil && a.Text != nil {
			if n.typed == nil {
				n.typed = map[string]string{}
			}
			n.typed[a.GetName()] = a.Text.GetValue()
		}
	}
	return n
}

// NodeOf returns the properties of an agent.
func NodeOf(a *mesos.AgentInfo) *Node {
	return newNode(a.GetId().GetValue(), a.GetHostname(), a.GetDomain(), a.GetAttributes())
}

// Equal reports whether two nodes have the same properties.
func (n *Node) Equal(other *Node) bool {
	return n.Agent == other.Agent && n.Host == other.Host && n.Region == other.Region && n.Zone == other.Zone &&
		maps.Equal(n.attributes, other.attributes) && maps.Equal(n.typed, other.typed)
}

// Matcher returns a function that reports whether a definition's constraints allow its first instance on a node.
func Matcher(a *definition.App) func(*Node) bool {
	r := &Request{App: a}
	return func(n *Node) bool { return r.unmetConstraint(n) == "" }
}

// value returns the node's value for a constraint field.
func (n *Node) value(field string) (string, bool) {
	switch field {
	case "hostname", "@hostname":
		return n.Host, true
	case "@region":
		return n.Region, n.Region != ""
	case nodearch.Attribute:
		return n.Architecture(), true
	case "@zone":
		return n.Zone, n.Zone != ""
	}
	v, ok := n.attributes[field]
	return v, ok
}

// ConstraintValues returns the node's value for each field that the constraints refer to. A scheduler stores these
// values with each instance. It needs them to place later instances, when it may have no offer from this agent.
func (n *Node) ConstraintValues(constraints []definition.Constraint) map[string]string {
	if len(constraints) == 0 {
		return nil
	}
	out := map[string]string{}
	for _, c := range constraints {
		if v, ok := n.value(c[0]); ok {
			out[c[0]] = v
		}
	}
	return out
}

// KnownValues is like ConstraintValues, but for an agent from which no offer has been received. It takes the values
// from the exported fields of n, and from the values that were stored for an earlier set of constraints.
func KnownValues(constraints []definition.Constraint, n Node, stored map[string]string) map[string]string {
	n.attributes = stored
	return n.ConstraintValues(constraints)
}

func attributeText(a *mesos.Attribute) string {
	switch a.GetType() {
	case mesos.Value_SCALAR:
		return strconv.FormatFloat(a.GetScalar().GetValue(), 'f', -1, 64)
	case mesos.Value_RANGES:
		var parts []string
		for _, r := range a.GetRanges().GetRange() {
			parts = append(parts, fmt.Sprintf("%d-%d", r.GetBegin(), r.GetEnd()))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case mesos.Value_SET:
		return "{" + strings.Join(a.GetSet().GetItem(), ",") + "}"
	}
	return a.GetText().GetValue()
}

// unmetConstraint describes the pool or the first constraint that excludes a node, or returns "" if none does.
func (r *Request) unmetConstraint(n *Node) string {
	if why := n.PoolMismatch(r.App); why != "" {
		return why
	}
	if host := r.App.VolumeNode(); host != "" && host != n.Host {
		return "the project's volumes are on " + host
	}
	for _, a := range r.Companions {
		switch why := (&Request{App: a}).unmetConstraint(n); {
		case why != "" && a.HostPathNode() != "":
			return fmt.Sprintf("%s uses the volume, and has data in a host path on %s", a.ID, a.HostPathNode())
		case why != "":
			return fmt.Sprintf("%s uses the volume, and may not run there (%s)", a.ID, why)
		}
	}
	for _, c := range r.App.Constraints {
		value, ok := n.value(c[0])
		if !ok && c[1] != "UNLIKE" {
			return "it has no " + c[0]
		}
		if !ok {
			continue
		}
		why, typed := r.violation(c, value), n.typed[c[0]]
		if typed != "" && !equalValues(typed, value) { // the hostname or a later attribute takes precedence
			typed = ""
		}
		// A number matches if either of its forms does, so UNLIKE must hold for both.
		if typed != "" && (c[1] == "UNLIKE" && why == "" || (c[1] == "LIKE" || c[1] == "CLUSTER") && why != "") {
			why = r.violation(c, typed)
		}
		if why != "" {
			return fmt.Sprintf("%s %s: %s", c[0], cmp.Or(typed, value, `""`), why)
		}
	}
	return ""
}

// violation describes how a node with the given value violates a constraint, or returns "" if it does not.
// Marathon: mesos/Constraints.scala.
func (r *Request) violation(c definition.Constraint, value string) string {
	counts, want := r.perValue[c[0]], c.Value()
	switch c[1] {
	case "UNIQUE":
		if counts[value] > 0 {
			return r.explainExcess(c[0], value, counts[value], "an instance already runs there")
		}
	case "CLUSTER":
		if want == "" && len(counts) > 0 && counts[value] == 0 {
			want = slices.Min(slices.Collect(maps.Keys(counts)))
		}
		if want != "" && value != want {
			return "it is not " + want
		}
	case "MAX_PER":
		if limit, _ := strconv.Atoi(want); counts[value] >= limit {
			reason := fmt.Sprintf("%d instances already run there", counts[value])
			if counts[value] == 1 {
				reason = "1 instance already runs there"
			}
			return r.explainExcess(c[0], value, counts[value]-limit+1, reason)
		}
	case "GROUP_BY":
		if excess := counts[value] - r.smallestGroup(c[0], want); excess > 0 {
			return r.explainExcess(c[0], value, excess, "other nodes have fewer instances")
		}
	case "IS":
		if !equalValues(value, want) {
			return "it is not " + want
		}
	case "LIKE", "UNLIKE":
		return r.Patterns.mismatch(c, value)
	}
	return ""
}

// Patterns caches compiled regular expressions. The zero value is ready to use.
type Patterns map[string]*definition.Pattern

// mismatch describes how a value violates a LIKE or UNLIKE constraint, or returns "" if it does not.
func (p *Patterns) mismatch(c definition.Constraint, value string) string {
	if *p == nil {
		*p = Patterns{}
	}
	pattern := (*p)[c.Value()]
	if pattern == nil {
		var err error
		if pattern, err = definition.CompilePattern(c.Value()); err != nil {
			return err.Error()
		}
		(*p)[c.Value()] = pattern
	}
	switch like, err := pattern.Match(value); {
	case err != nil:
		return err.Error()
	case like != (c[1] == "LIKE"):
		return "it is not " + c[1] + " " + c.Value()
	}
	return ""
}

// smallestGroup groups the instances by their value of a field and returns the size of the smallest group. Each value
// that a known node has forms a group. The result is 0 if there are fewer groups than the constraint expects.
func (r *Request) smallestGroup(field, expected string) int {
	key := field + " " + expected
	if least, cached := r.smallest[key]; cached {
		return least
	}
	counts := map[string]int{}
	for _, n := range r.Nodes {
		if v, ok := n.value(field); ok && n.PoolMismatch(r.App) == "" {
			counts[v] = 0
		}
	}
	maps.Copy(counts, r.perValue[field])
	least := 0
	if groups, _ := strconv.Atoi(expected); len(counts) >= max(groups, 1) { // groups is 0 if none is given
		least = slices.Min(slices.Collect(maps.Values(counts)))
	}
	if r.smallest == nil {
		r.smallest = map[string]int{}
	}
	r.smallest[key] = least
	return least
}

// equalValues compares attribute values. Numbers are compared to three decimals.
func equalValues(a, b string) bool {
	if a == b {
		return true
	}
	if !strings.ContainsAny(a, "0123456789") || !strings.ContainsAny(b, "0123456789") { // a failed parse allocates
		return false
	}

	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	return errA == nil && errB == nil && math.Abs(x-y) < 0.0005
}

// ExclusionReason returns why the request's constraints or images exclude a node, or "".
func (r *Request) ExclusionReason(n *Node) string {
	if why := r.unmetConstraint(n); why != "" {
		return why
	}
	return r.Images.Mismatch(n)
}
