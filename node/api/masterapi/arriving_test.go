package masterapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/gateway"
	"muster/node/link"
)

func TestAReadWaitsWhileItsViewArrives(t *testing.T) {
	for name, c := range map[string]struct {
		arrives, whole, took time.Duration
		want                 error
	}{
		"over a slow link":               {time.Hour, 42 * time.Second, 42 * time.Second, nil},
		"until the link breaks":          {12 * time.Second, time.Hour, 15 * time.Second, gateway.ErrNoLeader},
		"no wait if no view is arriving": {0, time.Hour, readWait, gateway.ErrNoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := whileArriving(t.Context(), func(ctx context.Context) error {
					select {
					case <-time.After(c.whole - time.Since(began)):
						return nil
					case <-ctx.Done():
					}
					if time.Since(began) < c.arrives {
						return link.ErrViewPending
					}
					return context.Cause(ctx)
				})
				if !errors.Is(err, c.want) || time.Since(began) != c.took {
					t.Errorf("%v after %v, want %v after %v", err, time.Since(began), c.want, c.took)
				}
			})
		})
	}
}
