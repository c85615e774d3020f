package allocator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/offers/constraints"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// TestFreshTreeMatchesFullWalk revives some frameworks after all of them have declined every agent. The offers must be
// the same whether the allocator considers only the revived frameworks or all of them.
func TestFreshTreeMatchesFullWalk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Unix(0, 0)
		cfg := Config{Seed: rapid.Uint64().Draw(t, "seed"), AllocationInterval: 1000 * time.Hour}
		asked, quiet := New(cfg), New(cfg)
		both := func(do func(*Allocator)) { do(asked); do(quiet) }
		agents := rapid.IntRange(1, 40).Draw(t, "agents")
		for i := range agents {
			total := parse(t, draw(t, []string{"cpus:4;mem:100", "cpus:1;mem:400"}, "total"))
			both(func(a *Allocator) { a.AddAgent(now, fmt.Sprint("a", i), AgentOptions{Total: total}, nil) })
		}
		frameworks := rapid.IntRange(1, 30).Draw(t, "frameworks")
		for i := range frameworks {
			roles := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"*", "a", "a/b", "a/c", "d"}), 1, 3, rapid.ID).Draw(t, "roles")
			both(func(a *Allocator) {
				a.AddFramework(now, fmt.Sprint("f", i), FrameworkOptions{Roles: roles, Active: true})
			})
		}
		hour := time.Hour
		for range 3*frameworks*agents + 1 {
			offers := slices.Clone(asked.Allocate(now))
			if quiet.Allocate(now); len(offers) == 0 {
				break
			}
			for _, o := range offers {
				both(func(a *Allocator) { a.RecoverResources(now, o.Framework, o.Agent, o.Resources, &hour) })
			}
		}
		for range rapid.IntRange(1, frameworks).Draw(t, "revive") {
			id := fmt.Sprint("f", rapid.IntRange(0, frameworks-1).Draw(t, "who"))
			both(func(a *Allocator) { a.Revive(now, id, nil) })
		}
		for _, ag := range asked.list {
			if !ag.quiet {
				t.Fatalf("agent %s is not marked quiet although all frameworks declined it", ag.id)
			}
			ag.quiet = false
		}
		want, got := fmt.Sprint(asked.Allocate(now)), fmt.Sprint(quiet.Allocate(now))
		if want != got || want == "[]" {
			t.Fatalf("got %s, want %s", got, want)
		}
	})
}

// onHostOne is a constraint that accepts only agents with the host name "one".
var onHostOne = func() *constraints.Expression {
	one := &scheduler.AttributeConstraint{
		Selector: &scheduler.AttributeConstraint_Selector{Selector: &scheduler.AttributeConstraint_Selector_PseudoattributeType_{
			PseudoattributeType: scheduler.AttributeConstraint_Selector_HOSTNAME}},
		Predicate: &scheduler.AttributeConstraint_Predicate{Predicate: &scheduler.AttributeConstraint_Predicate_TextEquals_{
			TextEquals: &scheduler.AttributeConstraint_Predicate_TextEquals{Value: new("one")}}},
	}
	compiled, err := constraints.Compile(constraints.PatternLimits{}, &scheduler.OfferConstraints{
		RoleConstraints: map[string]*scheduler.OfferConstraints_RoleConstraints{"a": {
			Groups: []*scheduler.OfferConstraints_RoleConstraints_Group{{AttributeConstraints: []*scheduler.AttributeConstraint{one}}},
		}},
	})
	if err != nil {
		panic(err)
	}
	return compiled["a"]
}()

func TestRunStopsAtCheckLimitAndResumes(t *testing.T) {
	now := time.Unix(0, 0)
	a := New(Config{})
	total, err := resource.Parse("cpus:4;mem:100")
	if err != nil {
		t.Fatal(err)
	}
	const agents, roles = 1100, 1000
	for i := range agents {
		a.AddAgent(now, fmt.Sprint("a", i), AgentOptions{Total: total, Hostname: "two"}, nil)
	}
	o := FrameworkOptions{Active: true, Constraints: constraints.ByRole{}}
	for i := range roles {
		role := fmt.Sprintf("r%03d", i)
		o.Roles = append(o.Roles, role)
		if i < roles-1 {
			o.Constraints[role] = onHostOne
		}
	}
	o.Suppressed = o.Roles[roles-1:]
	a.AddFramework(now, "f", o)
	a.Allocate(now)
	a.Revive(now, "f", nil)
	made := len(a.Allocate(now))
	if made < agents/2 || made == agents || a.NextRun().After(now) {
		t.Fatalf("got %d offers and a next run at %v, want a partial run that resumes immediately", made, a.NextRun())
	}
	a.AddAgent(now, "new", AgentOptions{Total: total, Hostname: "two"}, nil)
	offers := a.Allocate(now)
	if len(offers) != agents-made+1 || offers[0].Agent != "new" {
		t.Fatalf("got %d offers and then %d, want the second run to offer the new agent first, then the rest",
			made, len(offers))
	}
	if next := a.NextRun(); !next.IsZero() {
		t.Fatalf("the next allocation run is due at %v although there is nothing to offer", next)
	}
}
