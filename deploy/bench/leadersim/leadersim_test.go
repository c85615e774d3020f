package leadersim

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"testing"
)

var (
	sites    = flag.Int("sites", 10, "number of sites")
	globals  = flag.Int("services", 2, "number of global services")
	phases   = flag.String("phases", "", "comma-separated phases to run after create [all]")
	small    = flag.Bool("stateless", false, "run services without volumes, secrets and backups; needs -phases")
	noMap    = flag.Bool("no-map", false, "omit the network map")
	jobSize  = flag.Int("items", 100, "number of job items and runs")
	cores    = flag.Float64("cores", 0, "CPU budget of the overload test, which then uses -sites")
	profiles = flag.String("profiles", "", "write PREFIX-PHASE.cpu, and the allocations so far to .base and .mem")
)

func TestFleetCompletesEveryPhase(t *testing.T) {
	w := Fleet{Sites: *sites, Services: *globals, Phases: Phases, Stateless: *small, NoMap: *noMap}
	if *phases != "" {
		w.Phases = nil
		for p := range strings.SplitSeq(*phases, ",") {
			w.Phases = append(w.Phases, Phase(p))
		}
	}
	var stopProfiles func()
	w.Before = func(p Phase) { stopProfiles = startProfiles(t, p) }
	w.After = func(c Cost) {
		stopProfiles()
		t.Log(c)
	}
	costs, err := w.Run()
	if err != nil {
		t.Fatal(err)
	}
	checkCounted(t, costs[0])
}

func TestStatelessFleetReportsItsRate(t *testing.T) {
	costs, err := Fleet{Sites: 5, Services: 3, Stateless: true}.Run()
	if err != nil {
		t.Fatal(err)
	}
	c := costs[0]
	if limit := float64(c.Units) / c.Elapsed.Seconds(); c.Units != 15 || c.Rate() <= 0 || c.Rate() > limit {
		t.Errorf("got %d instances at %g a second, want 15 at up to %g", c.Units, c.Rate(), limit)
	}
}

func TestJobsComplete(t *testing.T) {
	for _, run := range []func(int) (Cost, error){JobItems, ConstrainedRuns} {
		c, err := run(*jobSize)
		if err != nil {
			t.Fatal(err)
		}
		t.Log(c)
		checkCounted(t, c)
	}
}

func TestOutageDuringRolloutReplacesNothing(t *testing.T) {
	w := Overload{Sites: 100, Cores: 0.04} // the CPU time per site of grow/overload
	if *cores > 0 {
		w = Overload{Sites: *sites, Cores: *cores}
	}
	for _, name := range []string{"held", "failover"} {
		t.Run(name, func(t *testing.T) {
			w.Failover = name == "failover"
			defer startProfiles(t, "overload")()
			load, err := w.Run()
			if t.Log(load); err != nil {
				t.Fatal(err)
			}
			if load.Unreachable != 0 || load.Replaced != 0 {
				t.Error("want no unreachable nodes and no needless launches")
			}
		})
	}
}

func checkCounted(t *testing.T, c Cost) {
	t.Helper()
	if min(c.Allocated(), c.Stored(), c.Sent(), c.Offered()) <= 0 {
		t.Errorf("a cost was not counted: %v", c)
	}
}

func startProfiles(t *testing.T, p Phase) (stop func()) {
	if *profiles == "" {
		return func() {}
	}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	create := func(kind string) *os.File {
		f, err := os.Create(fmt.Sprintf("%s-%s.%s", *profiles, p, kind))
		check(err)
		t.Cleanup(func() { check(f.Close()) })
		return f
	}
	writeAllocations := func(kind string) {
		runtime.GC()
		check(pprof.Lookup("allocs").WriteTo(create(kind), 0))
	}
	writeAllocations("base")
	check(pprof.StartCPUProfile(create("cpu")))
	return func() {
		pprof.StopCPUProfile()
		writeAllocations("mem")
	}
}
