package transfer

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// startStandbyJob returns a rig whose passes take 10 seconds, and the ID of the instance that they copy.
func startStandbyJob(t *testing.T) (_ *standbyRig, source string) {
	r := newStandbyRig()
	r.passTime = 10 * time.Second
	source = r.s.Storage().Passes()[0].Source.Instance
	if err := r.update(t.Context()); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return r, source
}

func TestEachRequesterGetsALaterPassUnlessItHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startStandbyJob(t)
		var requesters sync.WaitGroup
		for _, timeout := range []time.Duration{time.Minute, time.Second, time.Minute} {
			requesters.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if _, ok := r.updatedStandby(ctx, source); ok != (timeout == time.Minute) {
					t.Errorf("with a timeout of %v, the copy counts as updated: %v", timeout, ok)
				}
			})
			synctest.Wait()
		}

		requesters.Wait()
		synctest.Wait()
		r.mu.Lock()
		defer r.mu.Unlock()
		if got, want := fmt.Sprint(r.requests), "[shop publish office follow shop publish office follow]"; got != want {
			t.Errorf("got the requests %s, want %s", got, want)
		}
	})
}

func TestRequestForAPassFailsWhenItsJobExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startStandbyJob(t)
		var requesters sync.WaitGroup
		for range 2 { // the second one is still waiting for its turn
			requesters.Go(func() {
				if _, ok := r.updatedStandby(t.Context(), source); ok {
					t.Error("the copy counts as updated")
				}
			})
		}

		synctest.Wait()
		r.stopJobs(func(string, *job) bool { return true })
		requesters.Wait()
		<-time.After(r.passTime) // until the node has finished
	})
}
