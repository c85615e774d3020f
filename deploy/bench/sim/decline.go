package sim

import (
	"fmt"
	"math"
	"time"

	"muster/offers/allocator"
	"muster/offers/capability"
	"muster/offers/resource"
)

// Decline is a workload in which every framework declines every offer with the longest possible filter. Each round
// offers every agent to a framework that has not declined it yet.
//
// Each agent has cpus:24, mem:4096, disk:4096 and ports:[31000-32000]. A framework in role * uses two thirds of the
// CPUs, half of the memory and 16 port ranges.
// Mesos: src/tests/hierarchical_allocator_tests.cpp, DeclineOffers.
type Decline struct {
	Agents, Frameworks int
	Rounds             int // must be less than Frameworks [3]
}

// DeclineReport holds the wall-clock times of a run.
type DeclineReport struct {
	AddFrameworks time.Duration
	AddAgents     time.Duration // includes offering all free resources
	Rounds        []DeclineRound
}

// DeclineRound is one round of declines and the allocation after it.
type DeclineRound struct {
	Declines time.Duration
	Cycle    time.Duration
	Offers   int
	Filtered int // cumulative number of declines
}

// DeclineRun is a running Decline workload. Advance it with Decline and Cycle.
type DeclineRun struct {
	workload  Decline
	allocator *allocator.Allocator
	now       time.Time
	offers    []allocator.Offer
	report    DeclineReport
}

// Run runs the workload from beginning to end.
func (w Decline) Run() (DeclineReport, error) {
	if w.Rounds == 0 {
		w.Rounds = 3
	}
	r, err := w.Start()
	if err != nil {
		return DeclineReport{}, err
	}
	for range w.Rounds {
		declines := r.Decline()
		cycle, err := r.Cycle()
		if err != nil {
			return DeclineReport{}, err
		}
		r.report.Rounds = append(r.report.Rounds, DeclineRound{
			Declines: declines, Cycle: cycle, Offers: len(r.offers),
			Filtered: (len(r.report.Rounds) + 1) * w.Agents,
		})
	}
	return r.report, nil
}

// Start adds the frameworks and agents, and offers all free resources.
func (w Decline) Start() (*DeclineRun, error) { return w.start("cpus:16;mem:2014;disk:1024") }

// start is like Start, but marks the given scalar resources as in use on each agent.
func (w Decline) start(scalars string) (*DeclineRun, error) {
	total, err := resource.Parse("cpus:24;mem:4096;disk:4096;ports:[31000-32000]")
	if err != nil {
		return nil, err
	}
	ports := "[31030-32000"
	for port := 31000; port < 31030; port += 2 {
		ports += fmt.Sprintf(",%d", port)
	}
	used, err := resource.Parse(scalars + ";ports:" + ports + "]")
	if err != nil {
		return nil, err
	}
	r := &DeclineRun{workload: w, allocator: allocator.New(allocator.Config{}), now: time.Unix(0, 0)}
	r.report.AddFrameworks = elapsed(func() { r.addFrameworks() })
	r.report.AddAgents = elapsed(func() { r.addAgents(total, used.Allocate("*")) })
	return r, r.check()
}

func (r *DeclineRun) addFrameworks() {
	for i := range r.workload.Frameworks {
		r.allocator.AddFramework(r.now, framework(i), allocator.FrameworkOptions{
			Roles: []string{"*"}, Capabilities: capability.Set{MultiRole: true}, Active: true,
		})
	}
	r.allocator.Allocate(r.now)
}

func (r *DeclineRun) addAgents(total, used resource.Set) {
	for i := range r.workload.Agents {
		id := fmt.Sprintf("agent%d", i+1)
		r.allocator.AddAgent(r.now, id, allocator.AgentOptions{Hostname: id, Total: total},
			[]allocator.Usage{{Framework: framework(i % r.workload.Frameworks), Resources: used}})
	}
	r.offers = r.allocator.Allocate(r.now)
}

func framework(i int) string { return fmt.Sprintf("framework%d", i+1) }

// Decline declines every outstanding offer with the longest possible filter.
func (r *DeclineRun) Decline() time.Duration {
	return elapsed(func() {
		for i := range r.offers {
			r.decline(&r.offers[i])
		}
	})
}

func (r *DeclineRun) decline(o *allocator.Offer) {
	refuse := time.Duration(math.MaxInt32) * time.Second
	r.allocator.RecoverResources(r.now, o.Framework, o.Agent, o.Resources, &refuse)
}

// Cycle lets one allocation interval pass and allocates over all agents.
func (r *DeclineRun) Cycle() (time.Duration, error) {
	r.now = r.now.Add(time.Second)
	d := elapsed(func() { r.offers = r.allocator.Allocate(r.now) })
	return d, r.check()
}

// DeclineAll declines every outstanding offer and allocates after each decline, as the master does.
func (r *DeclineRun) DeclineAll() (time.Duration, error) {
	next := make([]allocator.Offer, 0, len(r.offers))
	d := elapsed(func() {
		for i := range r.offers {
			r.decline(&r.offers[i])
			next = append(next, r.allocator.Allocate(r.now)...)
		}
	})
	r.offers = next
	return d, r.check()
}

// check verifies that every agent is offered.
func (r *DeclineRun) check() error {
	if len(r.offers) != r.workload.Agents {
		return fmt.Errorf("%d offers for %d agents", len(r.offers), r.workload.Agents)
	}
	return nil
}

func elapsed(do func()) time.Duration {
	start := time.Now()
	do()
	return time.Since(start)
}

// FreeOne returns the offered resources of one agent to the allocator and runs an allocation. It returns the time until
// the resources are offered again.
func (r *DeclineRun) FreeOne(i int) (time.Duration, error) {
	o := &r.offers[i%len(r.offers)]
	var next []allocator.Offer
	d := elapsed(func() {
		r.allocator.RecoverResources(r.now, o.Framework, o.Agent, o.Resources, nil)
		next = r.allocator.Allocate(r.now)
	})
	if len(next) != 1 || next[0].Agent != o.Agent {
		return d, fmt.Errorf("got %d offers for one free agent, want 1", len(next))
	}
	*o = next[0]
	return d, nil
}

// AddOne adds an agent and allocates.
func (r *DeclineRun) AddOne(i int) (time.Duration, error) {
	id := fmt.Sprintf("new%d", i)
	total := r.offers[0].Resources.Unallocate()
	var next []allocator.Offer
	d := elapsed(func() {
		r.allocator.AddAgent(r.now, id, allocator.AgentOptions{Hostname: id, Total: total}, nil)
		next = r.allocator.Allocate(r.now)
	})
	if len(next) != 1 || next[0].Agent != id {
		return d, fmt.Errorf("got %d offers for one new agent, want 1", len(next))
	}
	r.allocator.RemoveAgent(r.now, id)
	return d, nil
}
