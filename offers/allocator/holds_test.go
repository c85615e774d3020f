package allocator

import (
	"math"
	"slices"
	"testing"
	"time"

	"muster/offers/resource"
)

// fullAgent is an agent with four CPUs, which the group /lab uses for jobs.
type fullAgent struct {
	*Allocator
	t   *testing.T
	now time.Time
	cpu resource.Set
}

func mustParse(t *testing.T, text string) resource.Set {
	set, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func newFullAgent(t *testing.T, kindOfTasks TaskKind) *fullAgent {
	a := &fullAgent{New(Config{}), t, time.Unix(1e9, 0), mustParse(t, "cpus:1").Allocate("*")}
	a.AddFramework(a.now, "jobs", FrameworkOptions{Roles: []string{"*"}, Active: true, Kind: kindOfTasks})
	a.AddAgent(a.now, "a", AgentOptions{Total: mustParse(t, "cpus:4")}, []Usage{{"jobs", mustParse(t, "cpus:4").Allocate("*")}})
	for range 4 {
		a.CountUsage("jobs", "/lab", a.cpu, 1)
	}
	return a
}

func (a *fullAgent) need(group string, cpus int) Need {
	return Need{Role: "*", Group: group, Resources: a.cpu.Quantities().Times(cpus), Tasks: 1}
}

func (a *fullAgent) tick() []Offer {
	a.now = a.now.Add(time.Second)
	offers := a.Allocate(a.now)
	if err := a.Verify(); err != nil {
		a.t.Fatal(err)
	}
	return offers
}

func (a *fullAgent) finishTask() []Offer {
	a.CountUsage("jobs", "/lab", a.cpu, -1)
	a.RecoverResources(a.now, "jobs", "a", a.cpu, nil)
	return a.tick()
}

func (a *fullAgent) expectHeldFor(group string) {
	a.t.Helper()
	got := ""
	if h := a.agents["a"].hold; h != nil {
		got = h.client.under.name
	}
	if got != group {
		a.t.Fatalf("the agent is held for %q, want %q", got, group)
	}
}

func TestDeclinedHoldIsNotRenewedImmediately(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.SetNeeds(a.now, "jobs", []Need{a.need("/lab", 1), a.need("/etl", 2)})
	if offers := append(a.tick(), a.finishTask()...); len(offers) > 0 {
		t.Fatalf("got %v, want the CPU to be held", offers)
	}
	offers := a.finishTask()
	if len(offers) != 1 || offers[0].Group != "/etl" {
		t.Fatalf("got %v, want one offer for /etl", offers)
	}
	a.RecoverOffer(a.now, offers[0], new(time.Second))
	if offers = a.tick(); len(offers) != 1 {
		t.Fatalf("got %v, want the CPUs to be offered again", offers)
	}
	a.tick()
	a.expectHeldFor("")
}

func TestClientsTakeTurnsAtHoldingTheOnlyAgent(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.SetWeight(a.now, "/etl", 10)
	a.CountUsage("jobs", "/etl", a.cpu, 1)
	a.SetNeeds(a.now, "jobs", []Need{a.need("/small", 1), a.need("/etl", 2)})
	a.tick()
	a.expectHeldFor("/small")
	a.finishTask()
	a.tick()
	a.expectHeldFor("/etl")
}

func TestHoldKeepsThePortsForItsClient(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.UpdateAgent(a.now, "a", AgentOptions{Total: mustParse(t, "cpus:4;mem:64;ports:[1-10]")})
	a.AddFramework(a.now, "f", FrameworkOptions{Roles: []string{"other"}, Active: true, Group: "/"})
	a.Request(a.now, "f", []Request{{Resources: mustParse(t, "cpus:2")}})
	offers := slices.Concat(a.tick(), a.finishTask(), a.finishTask())
	if last := offers[len(offers)-1]; last.Framework != "f" || last.Resources.Count("ports") != 10 {
		t.Errorf("got %v, want the last offer to be for the framework, with all ports", offers)
	}
}

func TestRequestsOfAGroupHoldOneAgentBeyondItsDeficitOrQuota(t *testing.T) {
	for _, c := range []struct {
		weight float64
		quota  string
	}{{1, "cpus:100"}, {100, "cpus:4"}} {
		a := newFullAgent(t, FiniteTasks)
		a.AddAgent(a.now, "b", AgentOptions{Total: mustParse(t, "cpus:4")}, []Usage{{"jobs", mustParse(t, "cpus:4").Allocate("*")}})
		a.SetNeeds(a.now, "jobs", []Need{a.need("/lab", 5)})
		a.SetWeight(a.now, "/etl", c.weight)
		for _, id := range []string{"f", "g"} {
			a.AddFramework(a.now, id, FrameworkOptions{Roles: []string{"*"}, Active: true, Confined: true, Group: "/etl"})
			a.Request(a.now, id, []Request{{Resources: mustParse(t, "cpus:3")}})
		}
		q := mustParse(t, c.quota).Quantities()
		a.SetBudget([]string{"f", "g"}, Budget{Ordinary: q.Bound(q)})
		if a.tick(); (a.agents["a"].hold == nil) == (a.agents["b"].hold == nil) {
			t.Errorf("%+v: got %+v, want one held agent", c, a.Shares())
		}
	}
}

func TestNoHoldWaitsForServices(t *testing.T) {
	a := newFullAgent(t, LongRunningTasks)
	a.SetNeeds(a.now, "jobs", []Need{a.need("/etl", 2)})
	a.tick()
	a.expectHeldFor("")
}

func TestNoHoldAtTheFairShare(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.SetNeeds(a.now, "jobs", []Need{a.need("/lab", 2)})
	a.tick()
	a.expectHeldFor("")
}

func TestHoldEndsWithItsNeedOrAgent(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	for _, end := range []func(){
		func() { a.SetNeeds(a.now, "jobs", nil) },
		func() { a.DeactivateAgent(a.now, "a"); a.tick(); a.ActivateAgent(a.now, "a") },
		func() { a.DeactivateFramework(a.now, "jobs") },
	} {
		a.SetNeeds(a.now, "jobs", []Need{a.need("/etl", 2)})
		a.tick()
		a.expectHeldFor("/etl")
		end()
		a.expectHeldFor("")
	}
}

func TestRequestOfAGroupsFrameworkGetsAHoldWithinItsQuota(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.AddFramework(a.now, "spark", FrameworkOptions{Roles: []string{"*"}, Active: true, Confined: true, Group: "/etl"})
	a.Request(a.now, "spark", []Request{{Resources: mustParse(t, "cpus:2")}})
	for _, c := range []struct{ quota, want string }{{"cpus:1", ""}, {"cpus:2", "/etl"}} {
		q := mustParse(t, c.quota).Quantities()
		a.SetBudget([]string{"spark"}, Budget{Ordinary: q.Bound(q)})
		a.tick()
		a.expectHeldFor(c.want)
	}
	if offers := append(a.finishTask(), a.finishTask()...); len(offers) != 1 || offers[0].Framework != "spark" {
		t.Errorf("got %v, want one offer to the framework", offers)
	}
}

func TestHoldDoesNotStarveAFrameworkWithASmallerShare(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.SetWeight(a.now, "/lab", 100)
	a.AddFramework(a.now, "f", FrameworkOptions{Roles: []string{"other"}, Active: true})
	a.SetNeeds(a.now, "jobs", []Need{a.need("/lab", 2)})
	if offers := a.finishTask(); len(offers) != 1 || offers[0].Framework != "f" {
		t.Errorf("got %v, want one offer to the framework", offers)
	}
}

func TestFairShareDividesWhatOthersDoNotWaitFor(t *testing.T) {
	all := Competitors{
		{Name: "/idle", Weight: 1}, {Name: "/small", Weight: 1, counted: 0.1},
		{Name: "/lab", Weight: 2, counted: 0.6, Waiting: true}, {Name: "/etl", Weight: 1, counted: 0.3, Waiting: true},
	}
	for i, want := range []float64{0.225, 0.25, 0.6, 0.3} {
		if got := all.FairShare(all[i]); math.Abs(got-want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", all[i].Name, got, want)
		}
	}
}

func TestNoHoldForANeedAboveTheRoleLimit(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.AddFramework(a.now, "f", FrameworkOptions{Roles: []string{"other"}, Active: true, Group: "/"})
	a.Request(a.now, "f", []Request{{Resources: mustParse(t, "cpus:2")}})
	for _, c := range []struct{ limit, want string }{{"cpus:2", "other"}, {"cpus:1", ""}} {
		q := mustParse(t, c.limit).Quantities()
		a.SetQuota(a.now, "other", resource.Quantities{}, q.Bound(q))
		a.tick()
		a.expectHeldFor(c.want)
	}
}

func TestUnresponsiveFrameworkLosesItsHold(t *testing.T) {
	a := newFullAgent(t, FiniteTasks)
	a.AddFramework(a.now, "f", FrameworkOptions{Roles: []string{"*"}, Active: true, Group: "/etl"})
	a.Request(a.now, "f", []Request{{Resources: mustParse(t, "cpus:2")}})
	a.tick()
	a.expectHeldFor("/etl")
	a.SetLowPriority("f", true)
	a.tick()
	a.expectHeldFor("")
}

func TestStalledHoldYieldsToAGroupWithASmallerShare(t *testing.T) {
	for weight, want := range map[float64]bool{1: true, 100: false} {
		a := newFullAgent(t, FiniteTasks)
		a.SetWeight(a.now, "/big", weight)
		a.SetWeight(a.now, "/lab", 0.01)
		a.SetNeeds(a.now, "jobs", []Need{a.need("/big", 4)})
		a.tick()
		a.finishTask()
		a.finishTask()
		a.CountUsage("jobs", "/lab", a.cpu, -1) // one of the two tasks that hang belongs to /etl
		a.CountUsage("jobs", "/etl", a.cpu, 1)
		a.SetNeeds(a.now, "jobs", []Need{a.need("/big", 4), a.need("/etl", 1)})
		var offers []Offer
		seconds := 0
		for ; len(offers) == 0 && seconds < 120; seconds++ {
			offers = a.tick()
		}
		if got := len(offers) == 1 && offers[0].Group == "/etl"; got != want || seconds < 55 {
			t.Errorf("with the weight %v: got %v after %d s", weight, offers, seconds)
		}
	}
}
