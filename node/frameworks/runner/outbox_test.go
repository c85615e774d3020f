package runner

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func TestSlowAgentDoesNotBlockOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accept := func(ops ...*mesos.Offer_Operation) *scheduler.Call {
			return &scheduler.Call{Accept: &scheduler.Call_Accept{Operations: ops}}
		}
		destroy := accept(&mesos.Offer_Operation{Destroy: &mesos.Offer_Operation_Destroy{}})
		resident := accept(&mesos.Offer_Operation{Create: &mesos.Offer_Operation_Create{}}, client.Launch())
		launch, kill := accept(client.Launch()), &scheduler.Call{Kill: &scheduler.Call_Kill{}}
		takes := map[*scheduler.Call]time.Duration{destroy: 5 * time.Second, resident: 2 * time.Second}
		o, began, made := newOutbox(), time.Now(), make(chan time.Duration, 5)
		o.put([]*scheduler.Call{destroy, kill, resident, launch, kill})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			o.deliver(ctx, func(_ context.Context, c *scheduler.Call) {
				made <- time.Since(began)
				time.Sleep(takes[c])
			})
		})
		got := []time.Duration{<-made, <-made, <-made, <-made, <-made}
		if want := []time.Duration{0, headStart, headStart, 2 * headStart, headStart + takes[resident]}; !slices.Equal(got, want) {
			t.Errorf("the calls were made after %v, want %v", got, want)
		}
		stop()
		running.Wait()
	})
}
