package constraints

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"muster/isolate/isolatetest/cputime"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// conditionOf returns a condition on the named attribute. A name that starts with @ selects a pseudo-attribute.
func conditionOf(t *testing.T, name, predicate, value string) *scheduler.AttributeConstraint {
	t.Helper()
	selector := fmt.Sprintf("attribute_name: %q", name)
	if pseudo, found := strings.CutPrefix(name, "@"); found {
		selector = "pseudoattribute_type: " + pseudo
	}
	argument := ""
	switch {
	case strings.HasSuffix(predicate, "equals"):
		argument = fmt.Sprintf("value: %q", value)
	case strings.HasSuffix(predicate, "matches"):
		argument = fmt.Sprintf("regex: %q", value)
	}
	c := &scheduler.AttributeConstraint{}
	if err := prototext.Unmarshal([]byte("selector { "+selector+" } predicate { "+predicate+" { "+argument+" } }"), c); err != nil {
		t.Fatal(err)
	}
	return c
}

func text(name, value string) *mesos.Attribute {
	return &mesos.Attribute{Name: &name, Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &value}}
}

// TestPredicates follows Mesos's test table. It checks each predicate against missing attributes, non-text attributes
// and pseudo-attributes.
// Mesos: src/tests/master/offer_constraints_filter_tests.cpp.
func TestPredicates(t *testing.T) {
	number := &mesos.Attribute{Name: new("n"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)}}
	plain := &Agent{Hostname: "h1.x", Attributes: []*mesos.Attribute{text("rack", "r1"), text("rack", "r2"), number, text("empty", "")}}
	placed := &Agent{Hostname: "h1.x", Domain: &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: new("west")}, Zone: &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: new("a")},
	}}}
	for _, test := range []struct {
		agent                  *Agent
		name, predicate, value string
		holds                  bool
	}{
		{plain, "rack", "exists", "", true},
		{plain, "rack", "not_exists", "", false},
		{plain, "none", "exists", "", false},
		{plain, "none", "not_exists", "", true},
		{plain, "rack", "text_equals", "r1", true},
		{plain, "rack", "text_not_equals", "r1", false},
		{plain, "none", "text_equals", "r1", false},
		{plain, "none", "text_not_equals", "r1", true},
		{plain, "rack", "text_equals", "r2", false},
		{plain, "rack", "text_not_equals", "r2", true}, // only the first attribute with a name is used
		{plain, "rack", "text_matches", "r[0-9]", true},
		{plain, "rack", "text_not_matches", "r[0-9]", false},
		{plain, "none", "text_matches", ".*", false},
		{plain, "none", "text_not_matches", ".*", true},
		{plain, "rack", "text_matches", "r", false},
		{plain, "rack", "text_matches", "1", false},
		{plain, "rack", "text_matches", "x*r1|y", true}, // the pattern must match the whole value
		{plain, "rack", "text_matches", `\Qr1`, true},
		{plain, "rack", "text_matches", `\Qr.`, false},
		{plain, "rack", "text_matches", `(?i)R1|\Q(`, true},
		{plain, "n", "text_equals", "1", true},
		{plain, "n", "text_not_equals", "1", true},
		{plain, "n", "text_matches", "x", true},
		{plain, "n", "text_not_matches", "x", true}, // a non-text attribute satisfies every text predicate
		{plain, "n", "exists", "", true},
		{plain, "n", "not_exists", "", false},
		{plain, "empty", "text_equals", "", true},
		{plain, "empty", "text_matches", "", true},
		{plain, "@HOSTNAME", "text_equals", "h1.x", true},
		{plain, "@HOSTNAME", "text_not_equals", "h1.x", false},
		{plain, "@HOSTNAME", "text_matches", `.*\.x`, true},
		{plain, "@HOSTNAME", "exists", "", true},
		{plain, "@REGION", "exists", "", false},
		{plain, "@ZONE", "not_exists", "", true},
		{plain, "@REGION", "text_not_equals", "west", true},
		{plain, "@ZONE", "text_matches", ".*", false},
		{placed, "@REGION", "text_equals", "west", true},
		{placed, "@ZONE", "text_equals", "a", true},
		{placed, "@ZONE", "text_not_matches", "[b-z]", true},
		{placed, "@REGION", "not_exists", "", false},
	} {
		c, err := compileCondition(PatternLimits{}, conditionOf(t, test.name, test.predicate, test.value))
		if err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		if got := c.holds(test.agent); got != test.holds {
			t.Errorf("%s is %t", c.String(), got)
		}
	}
}

func TestInvalidConstraints(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{`role_constraints { key: "a" value {} }`, "'OfferConstraints::role_constraints' has an empty 'RoleConstraints::groups' for role a"},
		{`role_constraints { key: "a" value { groups {} } }`, "'OfferConstraints::RoleConstraints::groups' for role a contains an empty RoleConstraints::Group"},
		{`role_constraints { key: "a" value { groups { attribute_constraints { selector {} predicate { exists {} } } } } }`,
			"A role a has an invalid 'AttributeConstraint': Exactly one of 'AttributeConstraint::Selector::name' or 'AttributeConstraint::Selector::pseudoattribute_type' must be set"},
		{`role_constraints { key: "a" value { groups { attribute_constraints { selector { pseudoattribute_type: UNKNOWN } predicate { exists {} } } } } }`,
			"A role a has an invalid 'AttributeConstraint': Unknown pseudoattribute type"},
		{`role_constraints { key: "a" value { groups { attribute_constraints { selector { attribute_name: "x" } predicate {} } } } }`,
			"A role a has an invalid 'AttributeConstraint': Unknown predicate type"},
		{`role_constraints { key: "a" value { groups { attribute_constraints { selector { attribute_name: "x" } predicate { text_matches { regex: "[a-d" } } } } } }`,
			"A role a has an invalid 'AttributeConstraint': Failed to construct regex from pattern '[a-d': missing closing ]: [a-d"},
	} {
		c := &scheduler.OfferConstraints{}
		if err := prototext.Unmarshal([]byte(test.text), c); err != nil {
			t.Fatal(err)
		}
		if _, err := Compile(PatternLimits{}, c); err == nil || err.Error() != test.want {
			t.Errorf("got  %v\nwant %s", err, test.want)
		}
	}
	group := &scheduler.OfferConstraints_RoleConstraints_Group{}
	for range maxConditions + 1 {
		group.AttributeConstraints = append(group.AttributeConstraints, conditionOf(t, "x", "exists", ""))
	}
	many := &scheduler.OfferConstraints{RoleConstraints: map[string]*scheduler.OfferConstraints_RoleConstraints{
		"a": {Groups: []*scheduler.OfferConstraints_RoleConstraints_Group{group}},
	}}
	if _, err := Compile(PatternLimits{}, many); err == nil || err.Error() != "more than 1000 attribute constraints" {
		t.Errorf("got %v", err)
	}
}

// TestPatternLimits checks the three patterns from Mesos's own test. It also checks that oversized patterns are
// rejected before they are compiled, because compilation is expensive.
func TestPatternLimits(t *testing.T) {
	for _, test := range []struct {
		pattern, want string
		limits        PatternLimits
	}{
		{"(a+){10}", "", PatternLimits{}},
		{"(a+){50}", "too complex", PatternLimits{}},
		{"(a+){500}", "pattern too large - compile failed", PatternLimits{}},
		{"(a+){50}", "", PatternLimits{ProgramSize: 300}},
		{"(a+){500}", "", PatternLimits{ProgramSize: 3000, Memory: 1 << 15}},
		{strings.Repeat("a", 90), "", PatternLimits{}},
		{strings.Repeat("a", 101), "too complex", PatternLimits{}},
		{strings.Repeat("a", 1<<24), "pattern too large - compile failed", PatternLimits{}},
		{"(" + strings.Repeat("a", 2000) + "){1000}", "pattern too large - compile failed", PatternLimits{}},
		{"(((a{10}){10}){10})", "pattern too large - compile failed", PatternLimits{}},
		{`\pL`, "pattern too large - compile failed", PatternLimits{}},
		{`rack-[0-9]{1,3}(\.(east|west)\.example\.com)?`, "", PatternLimits{}},
	} {
		var err error
		took := cputime.Of(func() { _, err = test.limits.compile(test.pattern) })
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.40s: %v", test.pattern, err)
		}
		if err != nil && len(err.Error()) > 6000 {
			t.Errorf("%.40s: the error has %d bytes, want at most 6000", test.pattern, len(err.Error()))
		}
		if took > time.Second {
			t.Errorf("%.40s: took %v of CPU time", test.pattern, took)
		}
	}
}
