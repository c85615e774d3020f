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
		_, _, events := w.s.Take()
		got := 0
		for _, e := range events {
			if e.Type == InstanceInactive {
				got++
			}
		}
		if got != step.want {
			t.Errorf("after another %v: %d events, want %d", step.wait, got, step.want)
		}
	}
}
