package services

import (
	"fmt"
	"strings"
	"testing"
)

// newLargeRollout offers 200 nodes to 25 new global services.
func newLargeRollout(t *testing.T) (f *globalFleet, services int) {
	const fields = `"cpus":0.01,"mem":32`
	f = newGlobalFleet(t, 200, fields)
	for services = 1; services < 25; services++ {
		f.run(fmt.Sprintf(`run :: {"id":"/g%d","cmd":"0","mode":"global",%s}`, services, fields))
	}
	f.run("offer " + strings.Join(f.hosts, ",") + fleetOffer)
	return f, services
}

func TestLargeGlobalRolloutIsPaced(t *testing.T) {
	f, services := newLargeRollout(t)
	if f.launches != maxLaunchesPerTick {
		t.Errorf("one Tick has planned %d launches, want %d", f.launches, maxLaunchesPerTick)
	}
	f.run("wait 20s")
	if f.launches != maxPendingLaunches {
		t.Fatalf("%d launches are pending, want %d", f.launches, maxPendingLaunches)
	}
	if problems := f.s.Degraded(); len(problems) > 0 {
		t.Errorf("the nodes that wait for their turn are reported: %v", problems)
	}

	f.run(`run :: {"id":"/other","cmd":"0","constraints":[["hostname","IS","n199"]]}`)
	if f.launches != maxPendingLaunches+1 {
		t.Errorf("another service has launched %d tasks on a held offer, want 1", f.launches-maxPendingLaunches)
	}
	f.run("offer n199" + fleetOffer)

	_, i := f.taskOn(f.hosts[0])
	f.run("is " + f.names[i.Task] + " STARTING")
	_, i = f.taskOn(f.hosts[1])
	f.run("is " + f.names[i.Task] + " STARTING")
	if want := services*len(f.hosts) + 1; f.launches != want {
		t.Errorf("%d tasks were launched after two confirmations, want %d", f.launches, want)
	}
}
