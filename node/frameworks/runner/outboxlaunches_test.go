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
