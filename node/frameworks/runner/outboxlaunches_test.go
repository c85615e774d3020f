package runner

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func TestLaunchesAreConcurrentAndPrecedeLaterCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		launch := &scheduler.Call{Accept: &scheduler.Call_Accept{
			Operations: []*mesos.Offer_Operation{{Launch: &mesos.Offer_Operation_Launch{}}},
		}}
		o, respond := newOutbox(), make(chan struct{})
		defer close(respond)
		o.put(slices.Repeat([]*scheduler.Call{launch}, maxConcurrentLaunches+1))
		o.put([]*scheduler.Call{{Kill: &scheduler.Call_Kill{}}})
		var sent atomic.Int32
		go o.deliver(t.Context(), func(context.Context, *scheduler.Call) {
			sent.Add(1)
			<-respond
		})
		for extra, responses := range []int{0, maxConcurrentLaunches, 1} {
			for range responses {
				respond <- struct{}{}
			}
			if synctest.Wait(); int(sent.Load()) != maxConcurrentLaunches+extra {
				t.Fatalf("%d calls were sent, want %d", sent.Load(), maxConcurrentLaunches+extra)
			}
		}
	})
}

func TestFewerLargeLaunchesAreInFlight(t *testing.T) {
	for size, want := range map[int]int32{1 << 20: 12, 20 << 20: 1} {
		synctest.Test(t, func(t *testing.T) {
			launch := &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{{Data: make([]byte, size)}}}
			call := &scheduler.Call{Accept: &scheduler.Call_Accept{Operations: []*mesos.Offer_Operation{{Launch: launch}}}}
			o, respond := newOutbox(), make(chan struct{})
			o.put(slices.Repeat([]*scheduler.Call{call}, maxConcurrentLaunches))
			var sent atomic.Int32
			go o.deliver(t.Context(), func(context.Context, *scheduler.Call) {
				sent.Add(1)
				<-respond
			})
			if synctest.Wait(); sent.Load() != want {
				t.Errorf("%d calls of %d bytes are in flight, want %d", sent.Load(), size, want)
			}
			close(respond)
			if synctest.Wait(); sent.Load() != maxConcurrentLaunches {
				t.Errorf("only %d calls were sent", sent.Load())
			}
		})
	}
}
