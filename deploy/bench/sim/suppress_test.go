package sim

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/allocator"
	"muster/offers/capability"
	"muster/offers/resource"
)

func TestSuppressedFrameworksAreNotOffered(t *testing.T) {
	for _, extreme := range []bool{false, true} {
		rounds, err := Suppress{Agents: 50, Frameworks: 10, Extreme: extreme}.Run()
		if err != nil || len(rounds) != 5 {
			t.Errorf("extreme %v: %+v, %v", extreme, rounds, err)
		}
	}
}

func TestRevocableResourcesAreOffered(t *testing.T) {
	if r, err := (AddUpdate{Agents: 50, Frameworks: 10}).Run(); err != nil {
		t.Errorf("%+v, %v", r, err)
	}
}

// BenchmarkSuppress measures the mean of five allocation cycles.
func BenchmarkSuppress(b *testing.B) {
	for name, extreme := range map[string]bool{"fifths": false, "extreme": true} {
		b.Run(name, func(b *testing.B) {
			cycles := time.Duration(0)
			for range b.N {
				rounds, err := Suppress{Agents: 10_000, Frameworks: 1000, Extreme: extreme}.Run()
				if err != nil {
					b.Fatal(err)
				}
				for _, r := range rounds {
					cycles += r.Cycle / 5
				}
			}
			b.ReportMetric(float64(cycles.Nanoseconds())/float64(b.N), "cycle-ns")
		})
	}
}

// BenchmarkAddUpdate measures updating all agents, including the resulting offers.
func BenchmarkAddUpdate(b *testing.B) {
	updates := time.Duration(0)
	for range b.N {
		r, err := (AddUpdate{Agents: 10_000, Frameworks: 1000}).Run()
		if err != nil {
			b.Fatal(err)
		}
		updates += r.UpdateAgents
	}
	b.ReportMetric(float64(updates.Nanoseconds())/float64(b.N), "updates-ns")
}

// Suppress is a workload in which frameworks decline every offer without a filter, and gradually suppress offers. After
// each of five rounds, another fifth of the frameworks suppress offers. If Extreme is set, 99% of them do so before the
// first round. The agents are the same as in the Decline workload, but with less memory in use. Mesos:
// src/tests/hierarchical_allocator_tests.cpp, SuppressOffers, ExtremeSuppressOffers.
type Suppress struct {
	Agents, Frameworks int
	Extreme            bool
}

// SuppressRound holds the measurements of one round, in which all offers are returned to the allocator and one
// allocation runs.
type SuppressRound struct {
	Recover    time.Duration
	Cycle      time.Duration
	Offers     int
	Suppressed int // cumulative number of suppressed frameworks
}

// Run runs the five rounds.
func (w Suppress) Run() ([]SuppressRound, error) {
	r, err := Decline{Agents: w.Agents, Frameworks: w.Frameworks}.start("cpus:16;mem:1024;disk:1024")
	if err != nil {
		return nil, err
	}
	suppressed := 0
	suppress := func(n int) {
		for range n {
			r.allocator.Suppress(framework(suppressed), nil)
			suppressed++
		}
	}
	if w.Extreme {
		suppress(w.Frameworks * 99 / 100)
	}
	var rounds []SuppressRound
	for range 5 {
		round := SuppressRound{}
		round.Recover = elapsed(func() {
			for _, o := range r.offers {
				r.allocator.RecoverResources(r.now, o.Framework, o.Agent, o.Resources, nil)
			}
		})
		if !w.Extreme {
			suppress(w.Frameworks / 5)
		}
		r.now = r.now.Add(time.Second)
		round.Cycle = elapsed(func() { r.offers = r.allocator.Allocate(r.now) })
		round.Offers, round.Suppressed = len(r.offers), suppressed
		if want := w.Agents; suppressed < w.Frameworks && round.Offers != want || suppressed == w.Frameworks && round.Offers > 0 {
			return rounds, fmt.Errorf("wrong offer count %d for %d agents while %d of %d frameworks are suppressed",
				round.Offers, want, suppressed, w.Frameworks)
		}
		rounds = append(rounds, round)
	}
	return rounds, nil
}

// AddUpdate is a workload in which agents join and then each adds revocable resources. All resources are offered and
// never returned.
// Mesos: src/tests/hierarchical_allocator_tests.cpp, AddAndUpdateSlave.
type AddUpdate struct{ Agents, Frameworks int }

// AddUpdateReport holds the wall-clock times of a run and the number of offers.
type AddUpdateReport struct {
	AddFrameworks, AddAgents, UpdateAgents time.Duration
	Offers                                 int
}

// Run runs the workload. It allocates after each event, as an otherwise idle master does.
func (w AddUpdate) Run() (AddUpdateReport, error) {
	sets := map[string]resource.Set{}
	for name, text := range map[string]string{
		"total": "cpus:2;mem:1024;disk:4096;ports:[31000-32000]", "lent": "cpus{REV}:10",
		"used": "cpus:1;mem:128;disk:1024;ports:[31126-31510,31512-31623,31810-31852,31854-31964]",
	} {
		set, err := resource.Parse(text)
		if err != nil {
			return AddUpdateReport{}, err
		}
		sets[name] = set
	}
	var report AddUpdateReport
	a, now := allocator.New(allocator.Config{}), time.Unix(0, 0)
	report.AddFrameworks = elapsed(func() {
		for i := range w.Frameworks {
			a.AddFramework(now, framework(i), allocator.FrameworkOptions{
				Roles: []string{"*"}, Capabilities: capability.Set{MultiRole: true, Revocable: true}, Active: true,
			})
			a.Allocate(now)
		}
	})
	used := sets["used"].Allocate("*")
	report.AddAgents = elapsed(func() {
		for i := range w.Agents {
			id := fmt.Sprintf("agent%d", i+1)
			a.AddAgent(now, id, allocator.AgentOptions{Hostname: id, Total: sets["total"]},
				[]allocator.Usage{{Framework: framework(i % w.Frameworks), Resources: used}})
			report.Offers += len(a.Allocate(now))
		}
	})
	report.UpdateAgents = elapsed(func() {
		for i := range w.Agents {
			a.UpdateRevocable(now, fmt.Sprintf("agent%d", i+1), sets["lent"])
			report.Offers += len(a.Allocate(now))
		}
	})
	if report.Offers != 2*w.Agents {
		return report, fmt.Errorf("got %d offers for %d agents, want one regular and one revocable offer per agent",
			report.Offers, w.Agents)
	}
	return report, nil
}
