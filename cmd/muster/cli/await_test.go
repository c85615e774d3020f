package cli

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/client"
)

func TestAwaitRespondsQuicklyAndBacksOff(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		readyAfter, checkTakes, maxDelay time.Duration
		maxChecks                        int
	}{
		{50 * ms, 0, 20 * ms, 4},
		{time.Second, 0, 65 * ms, 40},
		{time.Second, 100 * ms, 300 * ms, 4},
		{time.Minute, 0, 300 * ms, 250},
	} {
		synctest.Test(t, func(t *testing.T) {
			ready, checks := time.Now().Add(c.readyAfter), 0
			err := Await(t.Context(), func() (bool, error) {
				checks++
				time.Sleep(c.checkTakes)
				return time.Since(ready) >= 0, nil
			})
			if err != nil || time.Since(ready) > c.maxDelay || checks > c.maxChecks {
				t.Errorf("%+v: got %v, %v late, after %d checks", c, err, time.Since(ready), checks)
			}
		})
	}
}

func TestAwaitLimitsEachOutageAndStopsAtAnotherError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := errors.New("denied")
		results := []error{client.ErrDisconnected, nil, client.ErrDisconnected, client.ErrDisconnected, denied, nil}
		err := (&Wait{Interval: 4 * time.Minute}).Await(t.Context(), func() (bool, error) {
			next := results[0]
			results = results[1:]
			return len(results) == 0, next
		})
		if err != denied {
			t.Errorf("got %v", err)
		}
	})
}
