package allocator

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/constraints"
	"muster/offers/resource"
)

// BenchmarkExplain measures Explain with 50,000 agents. The agents form four equal groups: in use, filtered, excluded
// by constraints, and about to be offered.
func BenchmarkExplain(b *testing.B) {
	now := time.Unix(0, 0)
	a := New(Config{})
	total, err := resource.Parse("cpus:24;mem:4096;disk:4096;ports:[31000-32000]")
	if err != nil {
		b.Fatal(err)
	}
	racks, err := constraints.Compile(constraints.PatternLimits{}, constraintsOf(b, "*/rack~r[0-2]"))
	if err != nil {
		b.Fatal(err)
	}
	a.AddFramework(now, "f", FrameworkOptions{Roles: []string{"*"}, Active: true, Constraints: racks})
	for i := range 50_000 {
		var used []Usage
		if i%4 == 0 {
			used = []Usage{{fmt.Sprint("other", i%100), total.Allocate("*")}}
		}
		a.AddAgent(now, fmt.Sprint("agent", i), AgentOptions{Hostname: "h", Total: total, Attributes: attributesOf(fmt.Sprint("rack:r", i%4))}, used)
	}
	hour := time.Hour
	for _, o := range a.Allocate(now) {
		refuse := &hour
		if a.agents[o.Agent].options.Attributes[0].GetText().GetValue() == "r2" {
			refuse = nil
		}
		a.RecoverResources(now, o.Framework, o.Agent, o.Resources, refuse)
	}
	for b.Loop() {
		why, known := a.Explain(now, "f", "*", "", func(string) string { return "" })
		if !known || len(why.Findings) != 4 {
			b.Fatal(why)
		}
	}
}
