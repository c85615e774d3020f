package services

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The seeded comparisons are too small for batching and shortlists, which change when a decision is made. These tests
// check the limits of an update at a size that has both.

func TestBatchedGlobalUpdateKeepsItsFloor(t *testing.T) {
	const nodes = 2 * largeService
	for name, fields := range fleetShapes {
		f, batched := newGlobalFleet(t, nodes, fields), false
		sv := f.service()
		finish := func(floor int) {
			for began := f.now; len(f.s.deployments) > 0; f.run("wait 5s") {
				if f.now.Sub(began) > 10*time.Minute {
					t.Fatalf("%s: the deployment has stalled: %s", name, sv.globalStatus(f.now).Message)
				}
				for _, host := range f.hosts {
					f.advance(host)
					batched = batched || sv.deferred > 0
					if len(sv.placed.OnAgent["agent-"+host]) > 1 {
						t.Fatalf("%s: %s has several instances", name, host)
					}
				}
				if ready := countInstances(sv.stable, sv.sortedInstances()); ready < floor {
					t.Fatalf("%s: %d instances are stable, want at least %d", name, ready, floor)
				}
			}
		}

		finish(0)
		f.run(`change /g :: {"cmd":"1"}`)
		floor, _ := bounds(sv.Active)
		finish(floor)
		if updated := countInstances(sv.upToDate, sv.sortedInstances()); updated != nodes || !batched {
			t.Errorf("%s: %d of %d instances were updated, batched: %t", name, updated, nodes, batched)
		}
	}
}

func TestLargeReplicatedUpdateKeepsItsLimits(t *testing.T) {
	w := newLargeWorld(t)
	w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":600,` +
		`"constraints":[["hostname","MAX_PER","3"]],` +
		`"upgradeStrategy":{"minimumHealthCapacity":0.6,"maximumOverCapacity":0.05}}`)
	sv := w.s.services["/web"]
	finish := func(floor, ceiling int) {
		for began := w.now; len(w.s.deployments) > 0; w.perform("wait 1s") {
			if w.now.Sub(began) > 5*time.Minute {
				t.Fatal("the deployment has stalled")
			}
			if hosts, all := w.wantedHosts("/web"); all {
				w.perform("offer " + strings.Join(numberedHosts(200), ",") + " " + roomyOffer)
			} else if len(hosts) > 0 {
				w.offerWanted("/web")
			}

			stable, alive := len(w.namesWhere(sv.stable)), len(w.namesWhere(func(*Instance) bool { return true }))
			if stable < floor || alive > ceiling {
				t.Fatalf("%d instances are stable and %d exist, want %d to %d", stable, alive, floor, ceiling)
			}
			w.finishTransitions()
		}
	}

	finish(0, 600)
	w.perform(`change /web :: {"cmd":"y"}`)
	finish(bounds(sv.Active))
	for agent, n := range countByAgent(sv.sortedInstances()) {
		if n != 3 {
			t.Errorf("%s has %d instances, want 3", agent, n)
		}
	}
}

func TestReturnedInstanceIsNotReplacedWhileStatusesAreBatched(t *testing.T) {
	w := newWorld(t)
	w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":250,`+
		`"unreachableStrategy":{"inactiveAfterSeconds":10,"expungeAfterSeconds":30}}`, "offer a "+roomyOffer)
	w.finishTransitions()
	all := strings.Join(w.namesWhere(func(*Instance) bool { return true }), " ")
	w.perform("wait 1m", "is "+all+" UNREACHABLE", "wait 15s")

	got := w.perform("is web#1 RUNNING", "offer b "+roomyOffer)
	if launches := strings.Count(got, "launch"); launches != 249 {
		t.Errorf("%d replacements were launched, want 249", launches)
	}
}

func TestConcurrentUpdatesShareTheTimeForReconciling(t *testing.T) {
	reconciliations := func(services int) (n int) {
		w := newWorld(t)
		w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":400}`, "offer a "+roomyOffer)
		w.finishTransitions()
		w.perform("wait 1m")
		for other := range services - 1 { // their updates find no offers
			w.perform(fmt.Sprintf(`run :: {"id":"/s%d","cmd":"x","cpus":0.01,"mem":1,"instances":400}`, other),
				"offer a "+roomyOffer, fmt.Sprintf(`change /s%d force :: {"cmd":"y"}`, other))
		}
		got := w.perform(`change /web :: {"cmd":"y",` +
			`"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}}`)
		if kills := strings.Count(got, "kill"); kills != 400 {
			t.Fatalf("%d instances were killed, want 400: %.300s", kills, got)
		}

		sv := w.s.services["/web"]
		for _, name := range w.namesWhere(func(*Instance) bool { return true })[:100] {
			last := sv.converged
			w.perform("is "+name+" KILLED", "wait 25ms")
			if sv.converged != last {
				n++
			}
		}
		return n
	}
	if one, ten := reconciliations(1), reconciliations(10); ten > one/5 {
		t.Errorf("a service was reconciled %d times by itself, and %d times among ten updates", one, ten)
	}
}
