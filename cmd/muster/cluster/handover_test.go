package cluster

import (
	"testing"
	"testing/synctest"

	"muster/node/client"
)

func TestOnlyAShortUnavailabilityIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for c, succeeds := range map[struct{ code, times int }]bool{{503, 3}: true, {503, 1000}: false, {403, 1}: false} {
			calls := 0
			_, err := retryDuringHandover(t.Context(), func() (any, error) {
				if calls++; calls <= c.times {
					return nil, &client.StatusError{Code: c.code}
				}
				return nil, nil
			})
			if (err == nil) != succeeds {
				t.Errorf("%+v: got the error %v after %d calls", c, err, calls)
			}
		}
	})
}
