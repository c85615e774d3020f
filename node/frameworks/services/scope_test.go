package services

import (
	"maps"
	"strings"
	"testing"

	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

func TestGlobalServiceVisitsOnlyNodesThatNeedAttention(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b c", `run :: {"id":"/g","cmd":"x","mode":"global"}`,
		"offer a,b,c cpus:4;mem:4096;ports:[31000-32000]", "is g#1 g#2 g#3 RUNNING", "wait 1m",
		"is g#2 FAILED", "wait 5s")
	sv := w.s.services["/g"]
	if len(sv.scope.agents) > 0 || len(sv.scope.backlog.nodes) != 1 || sv.Active.Instances != 3 {
		t.Errorf("got the scope %v, the backlog %v and %d instances, want only agent-b in the backlog, and 3",
			sv.scope.agents, sv.scope.backlog.nodes, sv.Active.Instances)
	}
	if only := map[string]nodeRoles{"agent-b": {"*"}}; !maps.Equal(sv.nodeWants, only) || len(sv.wants) > 0 {
		t.Errorf("it requests the offers %v and %v, want %v", sv.nodeWants, sv.wants, only)
	}
}

func TestWithdrawnOfferIsNotUsed(t *testing.T) {
	for kind, want := range map[scheduler.Event_Type]int{
		scheduler.Event_HEARTBEAT: 1, scheduler.Event_RESCIND: 0, scheduler.Event_SUBSCRIBED: 0,
	} {
		w := moveWorld{newWorld(t)}
		w.steps(`run :: {"id":"/web","cmd":"x"}`)
		offers := w.offered([]string{"offer", "a", "cpus:4;mem:4096;ports:[31000-32000]"})
		w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: offers}})
		w.s.Handle(w.now, &scheduler.Event{Type: &kind, Rescind: &scheduler.Event_Rescind{OfferId: offers[0].Id}})
		w.s.Tick(w.now)
		if len(w.s.tasks) != want {
			t.Errorf("after %v: got %d tasks, want %d", kind, len(w.s.tasks), want)
		}
	}
}

func TestGlobalServiceDoesNotVisitReadyInstancesOnUnresponsiveNodes(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.cluster.Unresponsive = func() map[string]bool { return map[string]bool{"agent-a": true, "agent-c": true} }
	w.steps("lead", "nodes a b c", `run :: {"id":"/g","cmd":"x","mode":"global"}`,
		"offer a,b,c cpus:4;mem:4096;ports:[31000-32000]", "is g#1 g#2 g#3 RUNNING", "wait 1m",
		"is g#2 FAILED", "wait 5s")
	sv := w.s.services["/g"]
	if sv.global.outOfScope != 2 {
		t.Errorf("%d instances were not visited, want 2", sv.global.outOfScope)
	}
	if got, want := sv.globalStatus(w.now).Message, "not responding: a, c"; !strings.Contains(got, want) {
		t.Errorf("the status %q lacks %q", got, want)
	}
}

// The replicated state changes concurrently, so any read of the agents can be the first to show a change.
func TestGlobalServiceNoticesNodeChangeDuringReconciliation(t *testing.T) {
	for unchangedReads := range 10 {
		f := newGlobalFleet(t, 0, imageField+`"constraints":[["rack","UNLIKE","retired"]],`+byHalves)
		f.perform("nodes a b", "wait 2s", "offer a,b"+fleetOffer, "is g#1 g#2 RUNNING", `change /g :: {"cmd":"1"}`,
			"pulled a", "is g#1 KILLED", "offer a"+fleetOffer, "is g#3 RUNNING", "wait 20s", "pulled b :: timeout")

		before, reads := f.members, 0
		f.setRack("retired", "a")
		f.cluster.Agents = func() []*registry.Agent {
			reads++
			if reads <= unchangedReads {
				return before
			}
			return f.members
		}
		if got := f.perform("wait 25s"); !strings.Contains(got, "kill g#3") {
			t.Errorf("after %d reads: the instance on the retired node was kept:\n%s", unchangedReads, got)
		}
	}
}
