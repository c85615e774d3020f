package auth

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/users"
)

func TestOnlyRepeatedFailuresAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const valid, wrong = users.RootTokenPrefix + "valid", "wrong"
		c := &Authenticator{Required: true, RootToken: valid}
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{})
		expect := func(from, token string, delay time.Duration) {
			t.Helper()
			r, start := (&http.Request{RemoteAddr: from, Header: http.Header{}}).WithContext(ctx), time.Now()
			if token != "" {
				r.Header.Set("Authorization", "Bearer "+token)
			}
			if _, err := c.Authenticate(r); (err == nil) != (token == valid) || time.Since(start) != delay {
				t.Fatalf("%q from %s: got %v after %v, want a delay of %v", token, from, err, time.Since(start), delay)
			}
		}
		for range freeFailures {
			expect("127.0.0.1:1", wrong, 0)
		}
		expect("127.0.0.1:2", wrong, failureDelay)
		expect("127.0.0.1:2", valid, 0)
		expect("127.0.0.1:2", "", 0)
		if got := c.Failures(); got != freeFailures+1 {
			t.Errorf("counted %d failures, want %d", got, freeFailures+1)
		}
		for i := range maxSources - 1 {
			expect(strconv.Itoa(i), wrong, 0)
		}
		expect("127.0.0.2:1", wrong, failureDelay)
		if got := len(c.failures.bySource); got != maxSources {
			t.Errorf("%d sources are stored, want %d", got, maxSources)
		}
		<-time.After(failureWindow)
		expect("127.0.0.1:1", wrong, 0)
	})
}

func TestFailedLoginsHoldFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f failureThrottle
		for round := range 2 {
			var requests sync.WaitGroup
			var held atomic.Int32
			for range 100 {
				held.Add(1)
				requests.Go(func() {
					f.throttle(&http.Request{RemoteAddr: "member"})
					held.Add(-1)
				})
				synctest.Wait()
			}
			if got := held.Load(); got != maxDelayed {
				t.Errorf("round %d: %d requests are held, want %d", round, got, maxDelayed)
			}
			requests.Wait()
		}
	})
}
