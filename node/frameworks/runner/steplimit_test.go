package runner

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
)

// ticker is a Core that counts its Ticks.
type ticker struct {
	counter
	batches bool
	ticks   int
}

func (c *ticker) Tick(time.Time)      { c.ticks++ }
func (c *ticker) BatchesEvents() bool { return c.batches }

func TestBusyCoreTakesFewerStepsButDelaysNoRequest(t *testing.T) {
	const events = 1000 // one each millisecond
	for batches, want := range map[bool]int{false: events, true: stepBurst + int(time.Second/stepInterval)} {
		synctest.Test(t, func(t *testing.T) {
			core := &ticker{batches: batches}
			r := New(Config[*ticker, string]{
				Store: "counts", Publish: func([]string) {},
				New: func(map[string][]byte) (*ticker, error) { return core, nil },
			})
			term := featuretest.Leading(t, featuretest.NewLog()).Current()
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { r.Run(ctx, term) })
			defer running.Wait()
			defer stop()

			for range events {
				time.Sleep(time.Millisecond)
				r.Wake()
			}
			synctest.Wait()

			began, ticks := time.Now(), 0
			err := r.Do(ctx, func(c *ticker, _ time.Time) error {
				ticks = c.ticks
				return nil
			})
			if err != nil || time.Since(began) > 0 {
				t.Errorf("the request took %v, and returned %v", time.Since(began), err)
			}
			if ticks < want-2 || ticks > want+2 {
				t.Errorf("batching is %t: got %d Ticks, want about %d", batches, ticks, want)
			}
		})
	}
}
