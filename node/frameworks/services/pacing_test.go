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
}

// newRolloutWorld creates global and replicated services, and ticks until they have used or declined the first offers.
func newRolloutWorld(t *testing.T, global, replicated, instances int) *rolloutWorld {
	w := &rolloutWorld{world: newLargeWorld(t), revived: map[string]bool{}}
	var all []string
	for n := range global {
		all = append(all, fmt.Sprintf(`{"id":"/g%d","cmd":"x","cpus":0.01,"mem":1,"mode":"global"}`, n))
	}
	for n := range replicated {
		all = append(all, fmt.Sprintf(`{"id":"/r%d","cmd":"x","cpus":0.01,"mem":1,"instances":%d}`, n, instances))
	}
	w.do("run :: " + strings.Join(all, " ;; "))
	w.pass(10 * time.Millisecond)
	return w
}

// pass lets time pass, in which the leader sends the requested offers.
func (w *rolloutWorld) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(min(d/10, 100*time.Millisecond)) {
		if hosts := slices.Sorted(maps.Keys(w.revived)); len(hosts) > 0 {
			offers := w.offered([]string{"offer", strings.Join(hosts, ","), roomyOffer})
			w.s.Handle(w.now, &scheduler.Event{
				Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: offers},
			})
			w.outstanding += len(offers)
			clear(w.revived)
		}
		w.s.Tick(w.now)
		w.takeCalls()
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
		w := newRolloutWorld(t, global, 25-global, rolloutNodes)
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
	for instances, most := range map[int]int{rolloutNodes: 1, rolloutNodes + 10: 2} {
		w := newRolloutWorld(t, 20, 20, instances)
		for began := w.now; len(w.s.deployments) > 0; w.pass(time.Second) {
			if w.now.Sub(began) > time.Minute {
				t.Fatalf("the rollout has stalled after %d launches", len(w.s.tasks))
			}
			if len(w.unconfirmed) > maxPendingLaunches+maxLaunchesPerTick+40*maxUnpacedStarts {
				t.Fatalf("%d launches are pending", len(w.unconfirmed))
			}
			w.confirm(200)
		}

		for id, sv := range w.s.services {
			counts := slices.Collect(maps.Values(countByAgent(sv.sortedInstances())))
			if len(counts) != rolloutNodes || slices.Max(counts) > most {
				t.Errorf("%s runs on %d nodes, with up to %d instances on one", id, len(counts), slices.Max(counts))
			}
		}
		if w.offers > 5*rolloutNodes {
			t.Errorf("the rollout has needed %d offers", w.offers)
		}
		if w.s.isPacing() || len(w.s.demand.Roles()) > 0 {
			t.Error("the scheduler still requests offers")
		}
	}
}
