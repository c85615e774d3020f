package oversubscribe

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

func TestGracePeriodEndsOnlyWhenMemoryIsCritical(t *testing.T) {
	for name, cfg := range map[string]Config{"with QoS": {}, "without QoS": {NoQoS: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.driver = isolatetest.NewDriver(func(isolate.Spec) isolatetest.Behavior {
					return isolatetest.Behavior{IgnoreTerm: true}
				})
				r.ready()
				defer r.end()
				g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
				r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:2048"))
				r.oversubscribe(g, cfg)
				time.Sleep(time.Minute)
				batch := needs(command("batch"), "cpus{REV}:1;mem{REV}:64")
				batch.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}}
				r.launch(frameworkInfo(partitionAware), batch)
				id := r.container("batch")
				if g.set(func() { g.mem = .8 }); cfg.NoQoS {
					r.agent.Evict(string(id), "displaced")
				}
				time.Sleep(time.Minute)
				r.wantRuns("batch")
				cpus, frozen := r.driver.Throttling(id)
				if signals := r.driver.Signals(id); len(signals) != 1 || frozen || !math.IsInf(cpus, 1) {
					t.Errorf("got the signals %v, %v CPUs and frozen = %v; want only SIGTERM", signals, cpus, frozen)
				}
				g.set(func() { g.mem = .9 })
				time.Sleep(2 * time.Second)
				r.settle()
				if s := r.last("batch"); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED {
					t.Errorf("got status %v, want the task killed", s)
				}
			})
		})
	}
}
