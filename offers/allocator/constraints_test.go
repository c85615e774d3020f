package allocator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"muster/offers/constraints"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// constraintsOf parses ROLE/CONDITION&CONDITION|CONDITION…, where | separates alternative groups. A condition is NAME?
// (exists), NAME!?, NAME==TEXT, NAME!=TEXT, NAME~PATTERN or NAME!~PATTERN. The names @HOSTNAME, @REGION and @ZONE
// select pseudo-attributes.
func constraintsOf(t testing.TB, text string) *scheduler.OfferConstraints {
	role, rest, found := strings.Cut(text, "/")
	if !found {
		t.Fatalf("constraints %q name no role", text)
	}
	rc := &scheduler.OfferConstraints_RoleConstraints{}
	for group := range strings.SplitSeq(rest, "|") {
		g := &scheduler.OfferConstraints_RoleConstraints_Group{}
		for one := range strings.SplitSeq(group, "&") {
			g.AttributeConstraints = append(g.AttributeConstraints, conditionOf(t, one))
		}
		rc.Groups = append(rc.Groups, g)
	}
	return &scheduler.OfferConstraints{RoleConstraints: map[string]*scheduler.OfferConstraints_RoleConstraints{role: rc}}
}

func conditionOf(t testing.TB, text string) *scheduler.AttributeConstraint {
	at := strings.IndexAny(text, "!=~?")
	if at < 0 {
		t.Fatalf("condition %q has no predicate", text)
	}
	c := &scheduler.AttributeConstraint{Selector: &scheduler.AttributeConstraint_Selector{}, Predicate: &scheduler.AttributeConstraint_Predicate{}}
	if name, pseudo := strings.CutPrefix(text[:at], "@"); pseudo {
		c.Selector.Selector = &scheduler.AttributeConstraint_Selector_PseudoattributeType_{
			PseudoattributeType: scheduler.AttributeConstraint_Selector_PseudoattributeType(scheduler.AttributeConstraint_Selector_PseudoattributeType_value[name])}
	} else {
		c.Selector.Selector = &scheduler.AttributeConstraint_Selector_AttributeName{AttributeName: name}
	}
	for _, p := range []struct{ sign, field string }{
		{"!?", "not_exists {}"}, {"?", "exists {}"}, {"==", "text_equals { value: %q }"}, {"!=", "text_not_equals { value: %q }"},
		{"!~", "text_not_matches { regex: %q }"}, {"~", "text_matches { regex: %q }"},
	} {
		value, found := strings.CutPrefix(text[at:], p.sign)
		if !found {
			continue
		}
		if strings.Contains(p.field, "%q") {
			p.field = fmt.Sprintf(p.field, value)
		}
		if err := prototext.Unmarshal([]byte(p.field), c.Predicate); err != nil {
			t.Fatal(err)
		}
		return c
	}
	t.Fatalf("condition %q has no predicate", text)
	return nil
}

// attributesOf parses NAME:VALUE,…. A value that starts with # is a scalar.
func attributesOf(text string) []*mesos.Attribute {
	var out []*mesos.Attribute
	for _, one := range list(text) {
		name, value, _ := strings.Cut(one, ":")
		a := &mesos.Attribute{Name: new(name), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new(value)}}
		if strings.HasPrefix(value, "#") {
			a.Type, a.Text, a.Scalar = mesos.Value_SCALAR.Enum(), nil, &mesos.Value_Scalar{Value: proto.Float64(1)}
		}
		out = append(out, a)
	}
	return out
}

func domainOf(region, zone string) *mesos.DomainInfo {
	return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &region}, Zone: &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: &zone},
	}}
}

// TestConstraintCacheMatchesEvaluation checks that cached constraint results stay correct while agents and frameworks
// are added, changed and removed, and that equal constraints are stored once.
func TestConstraintCacheMatchesEvaluation(t *testing.T) {
	expressions := []string{"", "a/x==1", "a/x!=1", "a/x?&@HOSTNAME==h1|y~[0-9]+", "a/@HOSTNAME!=h2", "a/y!?"}
	agents := []AgentOptions{{Hostname: "h1"}, {Hostname: "h2", Attributes: attributesOf("x:1")},
		{Hostname: "h1", Attributes: attributesOf("x:2,y:7")}, {Hostname: "h3", Attributes: attributesOf("y:z")}}
	rapid.Check(t, func(rt *rapid.T) {
		a, now := New(Config{}), time.Unix(0, 0)
		rt.Repeat(map[string]func(*rapid.T){
			"framework": func(rt *rapid.T) {
				id, text := draw(rt, frameworkIDs, "id"), draw(rt, expressions, "constraints")
				o := FrameworkOptions{Roles: []string{"a"}, Active: true}
				if text != "" {
					var err error
					if o.Constraints, err = constraints.Compile(constraints.PatternLimits{}, constraintsOf(t, text)); err != nil {
						rt.Fatal(err)
					}
				}
				a.AddFramework(now, id, o)
			},
			"remove framework": func(rt *rapid.T) { a.RemoveFramework(draw(rt, frameworkIDs, "id")) },
			"agent": func(rt *rapid.T) {
				id, o := draw(rt, agentIDs, "id"), rapid.SampledFrom(agents).Draw(rt, "options")
				o.Total = parse(rt, "cpus:1")
				if a.agents[id] == nil {
					a.AddAgent(now, id, o, nil)
				} else {
					a.UpdateAgent(now, id, o)
				}
			},
			"remove agent": func(rt *rapid.T) { a.RemoveAgent(now, draw(rt, agentIDs, "id")) },
			"": func(rt *rapid.T) {
				users := map[string]int{}
				for _, f := range a.frameworks {
					for _, c := range f.clients {
						if c.constraintSet == nil {
							continue
						}
						users[c.constraintSet.Key]++
						for _, ag := range a.list {
							if excludes, _ := c.constraintSet.excludes(ag); excludes != c.constraintSet.Excludes(ag.options.traits()) {
								rt.Fatalf("agent %s has a stale cached constraint result for framework %s", ag.id, f.id)
							}
						}
					}
				}
				if len(users) != len(a.constraintSets.by) || len(a.constraintSets.by)+len(a.constraintSets.free) != a.constraintSets.next {
					rt.Fatalf("inconsistent counts: %d expressions, %d constraint sets, %d free of %d", len(users), len(a.constraintSets.by), len(a.constraintSets.free), a.constraintSets.next)
				}
				for key, s := range a.constraintSets.by {
					if s.users != users[key] {
						rt.Fatalf("reference count is %d, want %d", s.users, users[key])
					}
				}
			},
		})
	})
}

// TestExpensivePatternsAreSpreadOverRuns checks that the evaluation of 1,000 patterns on all agents is spread over
// several allocation runs. The evaluation takes 2 ms per agent, and the leader handles no other input during a run.
func TestExpensivePatternsAreSpreadOverRuns(t *testing.T) {
	var patterns []string
	for i := range 1000 {
		patterns = append(patterns, fmt.Sprintf("@HOSTNAME~(.*-)*[0-9]+x%d", i))
	}
	matching, err := constraints.Compile(constraints.PatternLimits{}, constraintsOf(t, "*/"+strings.Join(patterns, "|")))
	if err != nil {
		t.Fatal(err)
	}
	total, err := resource.Parse("cpus:4;mem:4096")
	if err != nil {
		t.Fatal(err)
	}
	now, a := time.Unix(0, 0), New(Config{})
	a.SetQuota(now, "*", total.Quantities(), resource.Limits{}) // an unmet guarantee adds an allocation stage
	for i := range 100 {
		a.AddAgent(now, fmt.Sprint("agent", i), AgentOptions{Total: total, Hostname: "host"}, nil)
	}
	a.AddFramework(now, "f", FrameworkOptions{Roles: []string{"*"}, Active: true, Constraints: matching})
	explained := func(want ...int) {
		t.Helper()
		var got []int
		why, _ := a.Explain(now, "f", "*", "", nil)
		for _, f := range why.Findings {
			got = append(got, f.Agents)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got agent counts %v in the explanation, want %v; findings: %+v", got, want, why.Findings)
		}
	}
	explained(68, 32) // 68 agents are not evaluated yet, and 32 are excluded
	runs := 0
	for ; runs == 0 || !a.NextRun().After(now); runs++ {
		if offers := a.Allocate(now); len(offers) > 0 || len(a.touched) > 100 {
			t.Fatalf("got %d offers and %d pending agents, want no offers and at most 100 pending",
				len(offers), len(a.touched))
		}
	}
	if runs != 3 {
		t.Errorf("visiting all agents took %d allocation runs, want 3", runs)
	}
	explained(100)
}
