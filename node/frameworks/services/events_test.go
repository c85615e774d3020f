package services

import (
	"testing"
	"time"
)

func TestInactiveInstanceIsReportedOnce(t *testing.T) {
	w := newWorld(t)
	w.play(`> run :: {"id":"/web","cmd":"x","unreachableStrategy":{"inactiveAfterSeconds":10,"expungeAfterSeconds":60}}
> offer a cpus:4;mem:4096;ports:[31000-32000]
> is web#1 RUNNING
> is web#1 UNREACHABLE`)
	for _, step := range []struct {
		wait time.Duration
		want int
	}{{9 * time.Second, 0}, {time.Second, 1}, {time.Minute, 0}} {
		w.now = w.now.Add(step.wait)
		w.s.Tick(w.now)
		_, _, events := w.s.TakeOutput()
		got := 0
		for _, e := range events {
			if e.Type == InstanceInactive {
				got++
			}
		}
		if got != step.want {
			t.Errorf("after another %v: got %d events, want %d", step.wait, got, step.want)
		}
	}
}

func TestEventsOfAPodsContainerNameItsInstance(t *testing.T) {
	const id = "shop_web.instance-f76712f1-293a-4a9a-9f23-92c798ddf1e0"
	for _, task := range []string{id, id + "._app.2", id + ".server.1", id + ".instance-a.1"} {
		if got := (&Instance{Task: task}).ID(); got != id {
			t.Errorf("task %s has instance ID %s, want %s", task, got, id)
		}
	}
}

func TestDeclaringANodeGoneDoesNotDelayTheReplacement(t *testing.T) {
	w := newWorld(t)
	w.play(`> run :: {"id":"/web","cmd":"x","backoffSeconds":300}
> offer a cpus:4;mem:4096;ports:[31000-32000]
> is web#1 RUNNING
> is web#1 GONE_BY_OPERATOR`)
	if st, _, _ := w.s.Service(w.now, "/web"); st.Waiting != 1 || !st.BackoffUntil.IsZero() {
		t.Errorf("got %d waiting instances, delayed until %v; want 1 without a delay", st.Waiting, st.BackoffUntil)
	}
}
