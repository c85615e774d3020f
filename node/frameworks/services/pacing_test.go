package services

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

const rolloutNodes = 200

// rolloutWorld plays a leader that offers a node once, and then only if the scheduler revives it.
type rolloutWorld struct {
	*world
	revived     map[string]bool // by host
	outstanding int             // offers that have been neither accepted nor declined
	unconfirmed []*mesos.TaskInfo
	lost        []string // the hosts that are never offered
	portion     int      // the most offers that the leader sends at once
}

func newRolloutWorld(t *testing.T, portion int) *rolloutWorld {
	return &rolloutWorld{world: newLargeWorld(t), revived: map[string]bool{}, portion: portion}
}

// deploy creates global and replicated services, and ticks until they have used or declined the first offers.
func (w *rolloutWorld) deploy(global, replicated, instances int) {
	var all []string
	for n := range global {
		all = append(all, fmt.Sprintf(`{"id":"/g%d","cmd":"x","cpus":0.01,"mem":1,"mode":"global"}`, n))
	}
	for n := range replicated {
		all = append(all, fmt.Sprintf(`{"id":"/r%d","cmd":"x","cpus":0.01,"mem":1,"instances":%d}`, n, instances))
	}
	w.do("run :: " + strings.Join(all, " ;; "))
	w.pass(10 * time.Millisecond)
}

// pass lets time pass, in which the leader sends the requested offers.
func (w *rolloutWorld) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(min(d/10, 100*time.Millisecond)) {
		w.offerRevived()
		w.s.Tick(w.now)
		w.takeCalls()
	}
}

// offerRevived sends the next portion of the requested offers.
func (w *rolloutWorld) offerRevived() {
	for _, host := range w.lost {
		delete(w.revived, host)
	}
	if hosts := slices.Sorted(maps.Keys(w.revived)); len(hosts) > 0 {
		hosts = hosts[:min(len(hosts), w.portion)]
		offers := w.offered([]string{"offer", strings.Join(hosts, ","), roomyOffer})
		w.s.Handle(w.now, &scheduler.Event{
			Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: offers},
		})
		w.outstanding += len(offers)
		for _, host := range hosts {
			delete(w.revived, host)
		}
	}
}

func (w *rolloutWorld) takeCalls() {
	_, calls, _ := w.s.TakeOutput()
	before := len(w.unconfirmed)
	for _, c := range calls {
		w.outstanding -= len(c.GetAccept().GetOfferIds()) + len(c.GetDecline().GetOfferIds())
		for _, op := range c.GetAccept().GetOperations() {
			w.unconfirmed = append(w.unconfirmed, op.Launched()...)
		}
		for _, agent := range c.GetRevive().GetAgentIds() {
			w.revived[strings.TrimPrefix(agent.GetValue(), "agent-")] = true
		}
		if r := c.GetRevive(); r != nil && len(r.AgentIds)+len(r.DroppedAgentIds) == 0 {
			for _, host := range numberedHosts(rolloutNodes) {
				w.revived[host] = true
			}
		}
	}
	if n := len(w.unconfirmed) - before; n > maxLaunchesPerTick*11/10 {
		w.t.Fatalf("one Tick has planned %d launches", n)
	}
}

// confirm reports that the oldest launches are running.
func (w *rolloutWorld) confirm(n int) {
	n = min(n, len(w.unconfirmed))
	for _, task := range w.unconfirmed[:n] {
		w.report(task, mesos.TaskState_TASK_RUNNING)
	}
	w.unconfirmed = w.unconfirmed[n:]
}

func (w *rolloutWorld) report(task *mesos.TaskInfo, state mesos.TaskState) {
	status := &mesos.TaskStatus{TaskId: task.TaskId, AgentId: task.AgentId, State: &state}
	update := &scheduler.Event_Update{Status: status}
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: update})
}

func TestLargeRolloutHoldsNoOffersWhileItWaits(t *testing.T) {
	for _, global := range []int{0, 25} {
		w := newRolloutWorld(t, rolloutNodes)
		w.deploy(global, 25-global, rolloutNodes)
		if len(w.unconfirmed) != maxPendingLaunches || w.outstanding > 0 {
			t.Fatalf("%d global services: %d launches are pending and %d offers are held, want %d and none",
				global, len(w.unconfirmed), w.outstanding, maxPendingLaunches)
		}

		w.pass(20 * time.Second)
		if problems := w.s.Degraded(); len(problems) > 0 {
			t.Errorf("the nodes that wait for their turn are reported: %v", problems)
		}
		for summary := range w.s.Summaries(w.now) {
			if !summary.Paced {
				t.Errorf("%s does not report that it waits for its turn", summary.App.ID)
			}
		}

		w.do(`run :: {"id":"/other","cmd":"x","constraints":[["hostname","IS","n99"]]}`)
		w.pass(10 * time.Millisecond)
		if got := len(w.unconfirmed) - maxPendingLaunches; got != 1 {
			t.Errorf("%d global services: another service has launched %d tasks, want 1", global, got)
		}
	}
}

func TestSlowRolloutFinishesAndSpreadsItsReplicas(t *testing.T) {
	for name, c := range map[string]struct{ services, instances, portion int }{
		"slow nodes":            {20, rolloutNodes, rolloutNodes},
		"slow nodes, remainder": {20, rolloutNodes + 30, rolloutNodes},
		"slow offers":           {2, rolloutNodes + 30, 1},
	} {
		w := newRolloutWorld(t, c.portion)
		w.deploy(c.services, c.services, c.instances)
		for began := w.now; len(w.s.deployments) > 0; w.pass(time.Second) {
			if w.now.Sub(began) > time.Minute {
				t.Fatalf("%s: the rollout has stalled after %d launches", name, len(w.s.tasks))
			}
			if len(w.unconfirmed) > maxPendingLaunches+maxLaunchesPerTick+2*c.services*maxUnpacedStarts {
				t.Fatalf("%s: %d launches are pending", name, len(w.unconfirmed))
			}
			w.confirm(200)
		}

		share := (c.instances + rolloutNodes - 1) / rolloutNodes
		for id, sv := range w.s.services {
			counts := slices.Collect(maps.Values(countByAgent(sv.sortedInstances())))
			if len(counts) != rolloutNodes || slices.Max(counts) > share {
				t.Errorf("%s: %s runs on %d nodes, with up to %d on one", name, id, len(counts), slices.Max(counts))
			}
		}
		if w.offers > 5*rolloutNodes {
			t.Errorf("%s: the rollout has needed %d offers", name, w.offers)
		}
		if w.s.isPacing() || len(w.s.demand.Roles()) > 0 {
			t.Errorf("%s: the scheduler still requests offers", name)
		}
	}
}

func TestCrashedInstanceRestartsDuringLargeRollout(t *testing.T) {
	w := newRolloutWorld(t, rolloutNodes)
	w.do(`run :: {"id":"/other","cmd":"x","constraints":[["hostname","IS","n99"]]}`)
	w.pass(10 * time.Millisecond)
	task := w.unconfirmed[0]
	w.confirm(1)
	w.deploy(20, 20, rolloutNodes)
	w.pass(10 * time.Second)

	w.report(task, mesos.TaskState_TASK_FAILED)
	w.revived["n99"] = true // the task's resources are free
	w.pass(2 * time.Second)
	if got := w.unconfirmed[maxPendingLaunches:]; len(got) != 1 || got[0].GetName() != "other" {
		t.Errorf("%d tasks were launched after the crash, want only its replacement", len(got))
	}
}

// idle runs the Ticks that the scheduler itself schedules for the given time. No offer arrives.
func (w *rolloutWorld) idle(d time.Duration) {
	end := w.now.Add(d)
	for {
		w.s.Tick(w.now)
		w.takeCalls()
		next := w.s.Deadline()
		if next.IsZero() || next.After(end) {
			return
		}
		if next.After(w.now) {
			w.now = next
		}
	}
}

func TestRolloutContinuesIfRequestedOffersNeverArrive(t *testing.T) {
	w := newRolloutWorld(t, rolloutNodes)
	w.deploy(50, 0, 0)
	w.confirm(maxPendingLaunches)
	w.idle(requestTimeout)
	if want := rolloutNodes - maxPendingLaunches/50; len(w.revived) != want {
		t.Errorf("%d nodes were requested, want all %d that wait", len(w.revived), want)
	}
}

func TestStalledLeaderDoesNotCountWaitingNodesAsFull(t *testing.T) {
	w := newRolloutWorld(t, rolloutNodes)
	w.deploy(25, 0, 0)
	deployments := len(w.s.deployments)

	w.now = w.now.Add(2 * fullNodeWait) // a slow commit, during which all launches are confirmed
	w.confirm(maxPendingLaunches)
	w.idle(time.Second)
	if len(w.s.deployments) != deployments {
		t.Errorf("a deployment has finished with %d of %d instances", len(w.s.tasks), 25*rolloutNodes)
	}
}

func TestHigherLimitRequestsTheOffersThatARolloutHasDeclined(t *testing.T) {
	w := newRolloutWorld(t, rolloutNodes)
	w.lost = numberedHosts(30)
	w.deploy(0, 1, rolloutNodes)
	w.deploy(23, 0, 0)
	w.pass(maxTransitWait + time.Second) // the offers for the second round are declined unseen

	w.confirm(len(w.unconfirmed))
	w.pass(3 * time.Second)
	if got := len(w.s.services["/r0"].Instances); got != rolloutNodes {
		t.Errorf("%d instances have started, want %d", got, rolloutNodes)
	}
}

func TestOffersAreNotHeldThroughSlowTicks(t *testing.T) {
	w := newRolloutWorld(t, rolloutNodes)
	w.lost = numberedHosts(rolloutNodes)
	w.deploy(25, 0, 0)
	w.lost = nil
	for _, host := range numberedHosts(rolloutNodes) {
		w.revived[host] = true
	}
	w.offerRevived()
	w.s.Tick(w.now)
	w.takeCalls()

	w.s.Tick(w.now.Add(maxOfferHold))
	w.takeCalls()
	if w.outstanding > 0 || len(w.unconfirmed) == 0 {
		t.Errorf("%d offers are held after %d launches", w.outstanding, len(w.unconfirmed))
	}
}
