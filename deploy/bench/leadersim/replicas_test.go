package leadersim

import (
	"flag"
	"testing"
	"time"
)

var (
	replicas = flag.Int("instances", 30, "number of instances of each replicated service")
	surge    = flag.Float64("surge", 1, "maximumOverCapacity of the replicated services")
	interval = flag.Duration("interval", 50*time.Millisecond, "time between two requests for replicated services")
)

func TestReplicasCompleteEveryPhase(t *testing.T) {
	w := Replicas{
		Nodes: *sites, Services: *globals, Instances: *replicas, Surge: *surge, Interval: *interval, NoMap: *noMap,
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
