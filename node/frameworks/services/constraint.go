package services

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// value is what an agent has for a constraint's field.
func (n *node) value(field string) (string, bool) {
	switch field {
	case "hostname", "@hostname":
		return n.host, true
	case "@region":
		return n.region, n.region != ""
	case "@zone":
		return n.zone, n.zone != ""
	}
	v, ok := n.attributes[field]
	return v, ok
}

// values are what instances are counted by later, when their agent need not be offered.
func (n *node) values(constraints []app.Constraint) map[string]string {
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

// unfulfilled says why a constraint keeps a service from an agent, "" if it does not. Only instances of the
// present configuration count, so that an update may place new ones beside old ones, and beside those that fail.
// Marathon: mesos/Constraints.scala.
func (s *Scheduler) unfulfilled(sv *Service, c app.Constraint, n *node) string {
	field, want := c[0], c.Value()
	here, has := n.value(field)
	if !has {
		if c[1] == "UNLIKE" {
			return ""
		}
		return "it has no " + field
	}
	counts := sv.tally.values(sv, field)
	no := ""
	switch c[1] {
	case "UNIQUE":
		if counts[here] > 0 {
			no = "an instance is there already"
		}
	case "CLUSTER":
		if want == "" {
			for v := range counts {
				want = v
			}
		}
		if want != "" && here != want {
			no = "it is not " + want
		}
	case "MAX_PER":
		if most, _ := strconv.Atoi(want); counts[here] >= most {
			no = fmt.Sprintf("%d instances are there already", counts[here])
		}
	case "GROUP_BY":
		least, known := sv.tally.fewest[field+" "+want]
		if !known {
			least = s.fewest(field, want, counts)
			sv.tally.fewest[field+" "+want] = least
		}
		if counts[here] > least {
			no = "others have fewer instances"
		}
	case "IS":
		if !same(here, want) {
			no = "it is not " + want
		}
	case "LIKE", "UNLIKE":
		like, err := regexp.MatchString("^(?:"+want+")$", here)
		if err != nil || like != (c[1] == "LIKE") {
			no = "it is not " + c[1] + " " + want
		}
	}
	if no == "" {
		return ""
	}
	return fmt.Sprintf("%s %s: %s", field, cmp.Or(here, `""`), no)
}

// fewest is the smallest number of instances that any value of a field has, of all values that agents have,
// and of so many as a constraint says there are.
func (s *Scheduler) fewest(field, atLeast string, counts map[string]int) int {
	values := map[string]bool{}
	for _, n := range s.agents {
		if v, ok := n.value(field); ok {
			values[v] = true
		}
	}
	for v := range counts {
		values[v] = true
	}
	if n, err := strconv.Atoi(atLeast); err == nil && len(values) < n {
		return 0
	}
	least := math.MaxInt
	for v := range values {
		least = min(least, counts[v])
	}
	return least
}

// same compares numbers to three decimals.
func same(a, b string) bool {
	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	return a == b || errA == nil && errB == nil && math.Abs(x-y) < 0.0005
}
