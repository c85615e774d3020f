package sim

import (
	"fmt"
	"time"

	"muster/offers/allocator"
	"muster/offers/capability"
	"muster/offers/resource"
)

// MultiFramework is a workload in which three kinds of frameworks launch tasks until all are running: 4 frameworks with
// 4,000 small tasks each, up to 100 per offer; 500 with 5 tasks each, one per offer; and 50 with 20 larger tasks each,
// up to 5 per offer. There are 80 agents with cpus:64 and mem:488000.
//
// A framework declines unused resources with a zero filter, which lasts until the next batch, and they are offered to
// other frameworks immediately. InBatches selects the original Mesos behaviour, in which unused resources are recovered
// without a filter and offered in the next batch. A framework that has all its tasks then keeps getting offers first,
// because its share is small.
// Mesos: src/tests/hierarchical_allocator_benchmarks.cpp, MultiFrameworkAllocations.
type MultiFramework struct {
	InBatches bool
	MaxRounds int // number of rounds after which the run stops [1000]
}

// MultiFrameworkReport holds the wall-clock times and counts of a run.
type MultiFrameworkReport struct {
	Total      time.Duration // from the first allocation until all tasks run
	Allocating time.Duration // part of Total spent in the allocator
	Rounds     int           // number of batch allocations
	Offers     int
	Tasks      int
	Wanted     int
}

type launcher struct {
	role    string
	task    resource.Set
	left    int // tasks to launch
	anOffer int // maximum tasks per offer
}

// Run runs the workload until all tasks are running or MaxRounds is reached.
func (w MultiFramework) Run() (MultiFrameworkReport, error) {
	if w.MaxRounds == 0 {
		w.MaxRounds = 1000
	}
	now, a, launchers := time.Unix(0, 0), allocator.New(allocator.Config{}), map[string]*launcher{}
	total, err := resource.Parse("cpus:64;mem:488000")
	if err != nil {
		return MultiFrameworkReport{}, err
	}
	for i := range 80 {
		id := fmt.Sprintf("agent-%d", i)
		a.AddAgent(now, id, allocator.AgentOptions{Hostname: id, Total: total}, nil)
	}
	var report MultiFrameworkReport
	add := func(n int, id, role string, shared bool, task string, tasks, anOffer int) {
		t, parseErr := resource.Parse(task)
		if parseErr != nil {
			err = parseErr
		}
		for i := range n {
			name, role := fmt.Sprintf("%s-%d", id, i+1), role
			if !shared {
				role = fmt.Sprintf("%s-%d", role, i+1)
			}
			launchers[name] = &launcher{role: role, task: t, left: tasks, anOffer: anOffer}
			a.AddFramework(now, name, allocator.FrameworkOptions{
				Roles: []string{role}, Capabilities: capability.Set{MultiRole: true, Refinement: true}, Active: true,
			})
			report.Wanted += tasks
		}
	}
	add(4, "Marathon", "roleA", false, "cpus:0.07;mem:400", 4000, 100)
	add(500, "Jenkins", "roleB", true, "cpus:0.1;mem:4000", 5, 1)
	add(50, "SparkDispatcher", "roleC", false, "cpus:1;mem:1000", 20, 5)
	if err != nil {
		return report, err
	}
	report.Total = elapsed(func() {
		for report.Tasks < report.Wanted && report.Rounds < w.MaxRounds {
			report.Rounds++
			now = now.Add(time.Second)
			w.round(a, now, launchers, &report)
		}
	})
	return report, nil
}

// round simulates one batch interval.
func (w MultiFramework) round(a *allocator.Allocator, now time.Time, launchers map[string]*launcher, report *MultiFrameworkReport) {
	untilNext := time.Duration(0)
	for {
		var offers []allocator.Offer
		report.Allocating += elapsed(func() { offers = a.Allocate(now) })
		report.Offers += len(offers)
		for _, o := range offers {
			l := launchers[o.Framework]
			n, rest := l.launch(o.Resources.Unallocate())
			report.Tasks += n
			if w.InBatches {
				a.RecoverResources(now, o.Framework, o.Agent, rest.Allocate(l.role), nil)
			} else {
				a.RecoverResources(now, o.Framework, o.Agent, rest.Allocate(l.role), &untilNext)
			}
		}
		if w.InBatches || len(offers) == 0 || report.Tasks == report.Wanted {
			return
		}
	}
}

// launch places as many tasks as it can on an offer, and returns their number and the unused resources.
func (l *launcher) launch(rest resource.Set) (int, resource.Set) {
	n := 0
	for n < min(l.anOffer, l.left) && rest.Contains(l.task) {
		rest = rest.Sub(l.task)
		n++
	}
	l.left -= n
	return n, rest
}
