package allocator

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"muster/offers/constraints"
	"muster/offers/resource"
)

// BenchmarkCrowd measures allocation with 50,000 free agents and 6,000 frameworks whose constraints exclude every
// agent. It reports the thread's total CPU time and the CPU time of the longest run. The longest run matters because
// the leader handles no other input during a run.
func BenchmarkCrowd(b *testing.B) {
	now := time.Unix(0, 0)
	a := New(Config{})
	total, err := resource.Parse("cpus:24;mem:4096;ports:[31000-32000]")
	if err != nil {
		b.Fatal(err)
	}
	for i := range 50_000 {
		a.AddAgent(now, fmt.Sprint("agent", i), AgentOptions{Total: total, Hostname: "two"}, nil)
	}
	for i := range 6000 {
		a.AddFramework(now, fmt.Sprint("framework", i), FrameworkOptions{Roles: []string{"*"}, Active: true, Constraints: constraints.ByRole{"*": onHostOne}})
	}
	wanted := make([]Request, 100)
	for i := range wanted {
		if wanted[i].Resources, err = resource.Parse(fmt.Sprintf("cpus:%d;mem:%d", 25+i, 5000-i)); err != nil {
			b.Fatal(err)
		}
	}
	measure := func(name string, call func()) {
		b.Run(name, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var all, longest time.Duration
			for b.Loop() {
				before := cpuTime(b)
				call()
				for due := true; due; due = !a.NextRun().After(now) {
					a.Allocate(now)
					took := cpuTime(b) - before
					before += took
					all, longest = all+took, max(longest, took)
				}
			}
			b.ReportMetric(all.Seconds()*1000/float64(b.N), "all-ms")
			b.ReportMetric(longest.Seconds()*1000, "longest-ms")
		})
	}
	for !a.NextRun().After(now) {
		a.Allocate(now)
	}
	for _, n := range []int{1, 9, 100, 1000} {
		o := FrameworkOptions{Active: true, Constraints: constraints.ByRole{}}
		for i := range n {
			o.Roles = append(o.Roles, fmt.Sprint("role", i))
			o.Constraints[o.Roles[i]] = onHostOne
		}
		id := fmt.Sprint("of ", n)
		a.AddFramework(now, id, o)
		measure(fmt.Sprintf("revive/roles=%d", n), func() { a.Revive(now, id, nil) })
		measure(fmt.Sprintf("request/roles=%d", n), func() { a.Request(now, id, wanted) })
		measure(fmt.Sprintf("event/roles=%d", n), func() {
			a.DeactivateAgent(now, "agent7")
			a.ActivateAgent(now, "agent7")
		})
		a.RemoveFramework(id)
	}
}

// cpuTime returns the CPU time of the current thread, which does not depend on other load on the machine.
func cpuTime(b *testing.B) time.Duration {
	const thread = 1 // RUSAGE_THREAD
	var u syscall.Rusage
	if err := syscall.Getrusage(thread, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
