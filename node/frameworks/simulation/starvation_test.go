package simulation

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/mesos"
)

const itemTime = time.Minute

// newFullWorld returns four nodes with two CPUs, which a sweep of the group /lab keeps full.
func newFullWorld(seed uint64, sweep string) *world {
	w := newSharedWorld(seed, 4, 2)
	w.startSweep("lab.sweep", 10_000, 1, itemTime, sweep)
	w.advance(2 * itemTime)
	return w
}

// awaitRunning returns how many other tasks have started before an owner has the given number of running tasks.
func (w *world) awaitRunning(t *testing.T, owner string, tasks int, within time.Duration) (overtaking int) {
	t.Helper()
	before := len(w.attempts)
	for deadline := w.now.Add(within); w.now.Before(deadline); w.advance(100 * time.Millisecond) {
		running := 0
		for _, a := range w.byOwner[owner] {
			if a.process != nil && a.process.state == mesos.TaskState_TASK_RUNNING {
				running++
			}
		}
		if running >= tasks {
			if err := w.master.Allocator.Verify(); err != nil {
				t.Fatal(err)
			}
			return len(w.attempts) - before - tasks
		}
	}
	t.Fatalf("seed %d: %s does not have %d running tasks after %v", w.scenario.seed, owner, tasks, within)
	return 0
}

func TestIdleTeamGetsTheNextFreeSlot(t *testing.T) {
	for seed := range uint64(10) {
		w := newFullWorld(seed, `,"priority":100`)
		w.startSweep("etl.load", 1, 1, itemTime, "")
		w.advance(time.Second)
		if len(w.byOwner["etl.load"]) > 0 {
			continue
		}
		if n := w.awaitRunning(t, "etl.load", 1, itemTime); n > 0 {
			t.Errorf("seed %d: %d items of the sweep started first", seed, n)
		}
	}
}

func TestLargeTasksStartWithinTheLongestItem(t *testing.T) {
	const unique = `,"placement":{"constraints":[{"attribute":"hostname","operator":"UNIQUE"}]}`
	for name, c := range map[string]struct {
		sweep, job string
		cpus       float64
		count      int
	}{
		"a whole node":       {cpus: 2, count: 1},
		"named roles":        {sweep: `,"role":"lab"`, job: `,"role":"etl"`, cpus: 2, count: 1},
		"together":           {job: `,"startTogether":true`, cpus: 2, count: 3},
		"together, one each": {job: `,"startTogether":true` + unique, cpus: 1, count: 4},
		"one suitable node": {
			job: `,"placement":{"constraints":[{"attribute":"hostname","operator":"IS","value":"n2"}]}`, cpus: 2, count: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				w := newFullWorld(seed, c.sweep)
				w.startSweep("etl.load", c.count, c.cpus, itemTime, c.job)
				w.awaitRunning(t, "etl.load", c.count, itemTime+startLatency)
			}
		})
	}
}

func TestServiceStartsWithinTheLongestItem(t *testing.T) {
	for seed := range uint64(10) {
		w := newFullWorld(seed, "")
		w.runServices(step{body: `{"id":"/bank/db","cmd":"serve","cpus":1.5,"mem":64,"portDefinitions":[{"port":0}],"container":{"volumes":[
			{"containerPath":"data","persistent":{"size":16}}]}}`})
		w.awaitRunning(t, "/bank/db", 1, itemTime+startLatency)
	}
}

// Both groups stay below their shares, and only one node has room next to the old instances.
func TestRollingUpdateFinishesNextToASweep(t *testing.T) {
	const web = `{"id":"/etl/web","cmd":%q,"cpus":2.5,"mem":64,"instances":2,"portDefinitions":[{"port":0}]}`
	for seed := range uint64(10) {
		w := newSharedWorld(seed, 3, 4)
		w.runServices(step{body: fmt.Sprintf(web, "old")})
		w.awaitRunning(t, "/etl/web", 2, startLatency)
		w.startSweep("lab.sweep", 10_000, 1, itemTime, "")
		w.advance(2 * itemTime)
		w.runServices(step{body: fmt.Sprintf(web, "new")})
		if w.advance(3 * itemTime); len(w.byOwner["/etl/web"]) != 4 {
			t.Errorf("seed %d: got %d launches, want two of each version", seed, len(w.byOwner["/etl/web"]))
		}
	}
}

func TestServicesWithManyInstancesStopAtTheirShare(t *testing.T) {
	w := newFullWorld(1, "")
	w.runServices(step{body: `{"id":"/bank/web","cmd":"serve","cpus":1,"mem":64,"instances":50}`})
	w.awaitRunning(t, "/bank/web", 4, 2*itemTime)
	w.advance(10 * itemTime)
	// Instances never finish, so the service keeps a slot that it has won in a tie.
	if n := len(w.byOwner["/bank/web"]); n > 5 {
		t.Errorf("the service has %d of 8 CPUs", n)
	}
}

func TestHoldsBehindEndlessTasksLeaveOtherGroupsTheirShare(t *testing.T) {
	const spread = `,"placement":{"constraints":[{"attribute":"hostname","operator":"UNIQUE"}]}`
	for more, want := range map[string]float64{`,"startTogether":true`: 0.88, "": 0.5} {
		w := newSharedWorld(1, 6, 4)
		w.startSweep("etl.endless", 6, 1, 1000*time.Hour, spread)
		w.startSweep("lab.sweep", 10_000, 1, itemTime/2, "")
		w.advance(itemTime)
		w.startSweep("etl.large", 6, 4, itemTime, more)
		const seconds, capacity = 1500, 18
		used := 0.0
		for range seconds {
			w.advance(time.Second)
			cpus, _ := w.runningByGroup()
			used += cpus["lab"]
		}
		if got := used / seconds / capacity; got < want {
			t.Errorf("%q: the sweep has used %.2f of the remaining CPUs, want %v", more, got, want)
		}
	}
}

func TestTaskThatFitsNowhereHoldsNoNode(t *testing.T) {
	w := newFullWorld(1, "")
	w.startSweep("etl.huge", 1, 3, itemTime, "")
	w.startSweep("etl.elsewhere", 1, 2, itemTime, `,"placement":{"constraints":[{"attribute":"rack","operator":"IS","value":"r9"}]}`)
	for range 5 * itemTime / time.Second {
		w.advance(time.Second)
		for _, c := range w.master.Shares() {
			if c.Name == "/etl" && len(c.Held) > 0 {
				t.Fatalf("%v are held", c.Held)
			}
		}
	}
}

func TestPrioritiesOrderAGroupsOwnRunsUnderContention(t *testing.T) {
	for seed := range uint64(10) {
		w := newFullWorld(seed, "")
		w.startSweep("etl.bulk", 10_000, 1, itemTime, "")
		w.advance(2 * itemTime)
		w.startSweep("etl.urgent", 1, 1, itemTime, `,"priority":1`)
		w.advance(time.Second)
		before := len(w.byOwner["etl.bulk"])
		if w.awaitRunning(t, "etl.urgent", 1, itemTime); len(w.byOwner["etl.bulk"]) > before {
			t.Errorf("seed %d: a run with a lower priority started first", seed)
		}
	}
}

func TestHoldsAreRebuiltAfterAnElection(t *testing.T) {
	w := newFullWorld(1, "")
	w.startSweep("etl.load", 1, 2, itemTime, "")
	w.advance(2 * time.Second)
	w.elect()
	w.awaitRunning(t, "etl.load", 1, itemTime+2*startLatency)
}

func TestNamedRoleGivesAGroupNoSecondShare(t *testing.T) {
	w := newSharedWorld(1, 12, 2)
	for i, job := range []string{"lab.a", "etl.a", "lab.b"} {
		w.startSweep(job, 10_000, 1, itemTime, []string{"", "", fmt.Sprintf(`,"role":%q`, "lab")}[i])
	}
	w.advance(5 * itemTime)
	if cpus, _ := w.runningByGroup(); cpus["etl"] < 10 {
		t.Errorf("got the CPUs %v, want about half for each", cpus)
	}
}
