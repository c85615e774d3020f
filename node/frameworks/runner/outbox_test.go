package runner

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

const roundTrip = 200 * time.Millisecond

// fakeLeader receives the calls of an outbox in virtual time.
type fakeLeader struct {
	*outbox
	delay func(agent string) time.Duration // until the agent responds
	sent  sync.Map                         // the time.Duration since the start, by call
}

func testOutbox(t *testing.T, test func(*testing.T, *fakeLeader)) {
	synctest.Test(t, func(t *testing.T) {
		l, began := &fakeLeader{outbox: newOutbox(), delay: func(string) time.Duration { return roundTrip }}, time.Now()
		go l.deliver(t.Context(), func(_ context.Context, c *scheduler.Call) {
			l.sent.Store(c, time.Since(began))
			l.apply(c.GetAccept().GetOperations())
		})
		test(t, l)
		time.Sleep(time.Hour)
		l.update(func() {
			w := &l.window
			if len(l.lanes)+len(l.tasks)+len(l.offers)+l.permits+len(w.waiting)+len(w.charges)+len(w.byLane)+w.total > 0 {
				t.Error("the outbox is not empty after all calls were confirmed")
			}
		})
	})
}

func (l *fakeLeader) apply(operations []*mesos.Offer_Operation) {
	delay := roundTrip
	for _, op := range operations {
		for _, task := range op.Launched() {
			delay = l.delay(task.GetAgentId().GetValue())
			report := func(state mesos.TaskState) { l.confirm(&mesos.TaskStatus{TaskId: task.TaskId, State: &state}) }
			report(mesos.TaskState_TASK_STAGING)
			time.AfterFunc(delay, func() { report(mesos.TaskState_TASK_STARTING) })
		}
	}
	if len(operations) > 0 && operations[0].Reserve != nil {
		time.Sleep(min(delay, 5*time.Second))
	}
}

func (l *fakeLeader) queue(calls ...*scheduler.Call) { l.put(calls) }

// sentWithin returns how many of the calls were sent within the given time from the start.
func (l *fakeLeader) sentWithin(limit time.Duration, calls ...*scheduler.Call) (n int) {
	synctest.Sleep(limit)
	for _, c := range calls {
		if at, ok := l.sent.Load(c); ok && at.(time.Duration) <= limit {
			n++
		}
	}
	return n
}

// launch returns an ACCEPT whose task and offer have the ID service.agent.
func launch(service, agent string, before ...*mesos.Offer_Operation) *scheduler.Call {
	id := service + "." + agent
	task := &mesos.TaskInfo{Name: &service, TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent}}
	return &scheduler.Call{Accept: &scheduler.Call_Accept{
		OfferIds: []*mesos.OfferID{{Value: &id}}, Operations: append(before, client.Launch(task)),
	}}
}

var reserve = &mesos.Offer_Operation{Reserve: &mesos.Offer_Operation_Reserve{}}

func rollout(nodes int, before ...*mesos.Offer_Operation) (calls []*scheduler.Call) {
	for i := range nodes {
		calls = append(calls, launch("global", fmt.Sprint(i), before...))
	}
	return calls
}

func kill(agent string) *scheduler.Call {
	return &scheduler.Call{Kill: &scheduler.Call_Kill{AgentId: &mesos.AgentID{Value: &agent}}}
}

func TestRestartOvertakesRolloutTo5000Nodes(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		calls := rollout(5000, reserve)
		l.put(calls)
		began := time.Now()
		// Each step needs the one before it. Both agents are at the end of the rollout's queue.
		for _, c := range []*scheduler.Call{kill("4999"), {Revive: &scheduler.Call_Revive{}}, launch("other", "4998")} {
			l.queue(c)
			for sent := false; !sent; _, sent = l.sent.Load(c) {
				time.Sleep(time.Millisecond)
			}
		}
		t.Log("the restart was sent after", time.Since(began))
		if time.Since(began) > time.Second {
			t.Error("want at most 1s")
		}
		if n := l.sentWithin(8*time.Second, calls...); n != len(calls) {
			t.Errorf("%d launches were sent within 8s, want all", n)
		}
	})
}

func TestRestartOnTheOfferOfARolloutDoesNotWaitForIt(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		l.put(rollout(5000))
		shared := launch("global", "5000", launch("crashed", "5000").Accept.Operations...)
		l.queue(shared)
		if l.sentWithin(roundTrip, shared) != 1 {
			t.Error("the restart waits for the rollout")
		}
	})
}

func TestCallsAreOrderedPerAgent(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		same, other := kill("a"), kill("b")
		l.queue(launch("db", "a", reserve), same, other)
		if l.sentWithin(roundTrip-1, same) != 0 || l.sentWithin(roundTrip, same) != 1 || l.sentWithin(0, other) != 1 {
			t.Error("want only the KILL for the same agent to wait for the launch")
		}
	})
}

func TestFrameworkCallFollowsPromptResponses(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		l.delay = func(string) time.Duration { return time.Millisecond }
		revive := &scheduler.Call{Revive: &scheduler.Call_Revive{}}
		l.queue(launch("db", "a", reserve), revive)
		if l.sentWithin(0, revive) != 0 || l.sentWithin(time.Millisecond, revive) != 1 {
			t.Error("want the REVIVE to be sent when the launch is answered")
		}
	})
}

func TestOvertakingCallsSpareQueuedLaunch(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		reconcile := func(ids ...string) *scheduler.Call {
			r := &scheduler.Call_Reconcile{}
			for _, id := range ids {
				r.Tasks = append(r.Tasks, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}})
			}
			return &scheduler.Call{Reconcile: r}
		}
		queued, only, mixed := launch("web", "a"), reconcile("web.a"), reconcile("web.a", "old")
		decline := &scheduler.Call{Decline: &scheduler.Call_Decline{OfferIds: []*mesos.OfferID{{Value: new("web.a")}}}}
		l.queue(launch("db", "a", reserve), queued, only, mixed, decline, &scheduler.Call{Revive: &scheduler.Call_Revive{}})
		if l.sentWithin(time.Second, only, decline) != 0 {
			t.Error("the queued launch was reconciled, or its offer was declined")
		}
		if l.sentWithin(maxFrameworkDelay, mixed) != 1 || len(mixed.Reconcile.Tasks) != 1 {
			t.Errorf("got %v, want only the old task to be reconciled", mixed)
		}
		if queued.Accept.GetFilters().GetRefuseSeconds() != 0 {
			t.Error("the launch set a filter after the REVIVE")
		}
	})
}

func TestUnconfirmedLaunchesAreLimited(t *testing.T) {
	for delay, limit := range map[time.Duration]int{time.Second: baseUnconfirmed, time.Minute: minUnconfirmed} {
		testOutbox(t, func(t *testing.T, l *fakeLeader) {
			l.delay = func(string) time.Duration { return delay }
			calls, restart := rollout(500), launch("other", "a")
			l.put(calls)
			synctest.Wait()
			l.queue(restart)
			if l.sentWithin(0, restart) != 1 {
				t.Error("the restart waited for the full window")
			}
			for round := range 3 {
				within := time.Duration(round) * min(delay, confirmTimeout)
				if got, want := l.sentWithin(within, calls...), baseUnconfirmed+round*limit; got != want {
					t.Errorf("with a delay of %v, %d launches were sent within %v, want %d", delay, got, within, want)
				}
			}
		})
	}
}

func TestManyWorkloadsShareOneLimit(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		var calls []*scheduler.Call
		for i := range 500 {
			calls = append(calls, launch(fmt.Sprint(i), fmt.Sprint(i)))
		}
		l.put(calls)
		if got, want := l.sentWithin(0, calls...), baseUnconfirmed+reservedLaunches; got != want {
			t.Errorf("%d launches were sent, want %d", got, want)
		}
	})
}

func TestStuckAgentDoesNotDelayOthers(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		l.delay = func(agent string) time.Duration {
			if agent == "stuck" {
				return time.Minute
			}
			return roundTrip
		}
		for i := range 300 {
			l.queue(launch(fmt.Sprint(i), "stuck", reserve))
		}
		calls := rollout(500, reserve)
		l.put(calls)
		if n := l.sentWithin(time.Second, calls...); n != len(calls) {
			t.Errorf("%d launches were sent within 1s, want all", n)
		}
	})
}

func TestResponseConfirmsAcceptWithoutTasks(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		calls := rollout(500, reserve)
		for _, c := range calls {
			c.Accept.Operations = c.Accept.Operations[:1]
		}
		l.put(calls)
		if got := l.sentWithin(roundTrip-1, calls...); got != baseUnconfirmed {
			t.Errorf("%d calls were sent before a response, want %d", got, baseUnconfirmed)
		}
		if got := l.sentWithin(roundTrip, calls...); got < 2*baseUnconfirmed {
			t.Errorf("%d calls were sent, want at least %d", got, 2*baseUnconfirmed)
		}
	})
}

func TestFewerLargeLaunchesAreInFlight(t *testing.T) {
	for size, want := range map[int]int{1 << 20: 44, 60 << 20: 1} {
		testOutbox(t, func(t *testing.T, l *fakeLeader) {
			calls, data := rollout(64, reserve), make([]byte, size)
			for _, c := range calls {
				c.Accept.Operations[1].Launched()[0].Data = data
			}
			l.put(calls)
			if got := l.sentWithin(0, calls...); got != want {
				t.Errorf("%d calls of %d bytes are in flight, want %d", got, size, want)
			}
		})
	}
}

func TestLimitRecoversWhenAgentsDo(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		recovered := time.Now().Add(2 * confirmTimeout)
		l.delay = func(string) time.Duration { return max(roundTrip, time.Until(recovered)) }
		calls := rollout(1000)
		l.put(calls)
		if n := l.sentWithin(2*confirmTimeout+12*roundTrip, calls...); n != len(calls) {
			t.Errorf("%d launches were sent, want all", n)
		}
	})
}

func TestLimitGrowsWhileAgentsArePrompt(t *testing.T) {
	testOutbox(t, func(t *testing.T, l *fakeLeader) {
		calls := rollout(20_000)
		l.put(calls)
		if n := l.sentWithin(3*time.Second, calls...); n != len(calls) {
			t.Errorf("%d launches were sent within 3s, want all", n)
		}
		synctest.Sleep(roundTrip)
		if l.window.limit != baseUnconfirmed {
			t.Errorf("the limit is %d after the rollout, want %d", l.window.limit, baseUnconfirmed)
		}
	})
}
