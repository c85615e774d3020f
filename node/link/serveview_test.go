package link

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/protocol"
)

// countedWrites is a stream that discards its input.
type countedWrites struct {
	bytesStream
	count atomic.Int32
}

func (s *countedWrites) Write(p []byte) (int, error) {
	s.count.Add(1)
	return len(p), nil
}

func TestOnlyASustainedSeriesOfViewEventsIsBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := completeReplica(), &countedWrites{}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		unfiltered := func(e *protocol.ViewEvent) *protocol.ViewEvent { return e }
		go streamView(ctx, newFrames(s), r, &protocol.Hello{}, unfiltered)
		synctest.Wait()
		writesFor := func(events int) int {
			s.count.Store(0)
			for i := range events {
				r.Apply(agentEvent(fmt.Sprint(i)))
				synctest.Sleep(time.Millisecond)
			}
			return int(s.count.Load())
		}

		if got := writesFor(50); got != 50 {
			t.Errorf("50 events took %d writes, want each to be sent immediately", got)
		}
		if got := writesFor(5000); got > 500 {
			t.Errorf("5,000 events took %d writes, want at most 500", got)
		}
	})
}
