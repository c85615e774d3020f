package nameserver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/network/dns/record"
)

type countedLookups struct {
	liveRecords
	count atomic.Int32
}

func (c *countedLookups) Lookup(context.Context, string) (record.Entry, error) {
	c.count.Add(1)
	return record.Entry{}, nil
}

func TestWorkerOfALargeClusterPrimesOnceDuringARollout(t *testing.T) {
	for delay, want := range map[time.Duration]int32{0: 10, 30 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{launched: make(chan struct{}, 1), primeDelay: func() time.Duration { return delay }}
			records := &countedLookups{}
			go s.primeRecords(t.Context(), &mesosZone{live: records})
			for range 10 {
				backoff.Wake(s.launched)
				synctest.Sleep(primeInterval)
			}
			if got := records.count.Load() / 2; got != want {
				t.Errorf("with a delay of %v, the names were looked up %d times, want %d", delay, got, want)
			}
		})
	}
}
