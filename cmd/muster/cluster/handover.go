package cluster

import (
	"context"
	"errors"
	"net/http"
	"time"

	"muster/node/client"
)

const (
	handoverTimeout    = 5 * time.Second
	handoverRetryDelay = 100 * time.Millisecond
)

// retryDuringHandover repeats an idempotent request that fails because the leader is changing. Draining the leader
// causes such a change.
func retryDuringHandover[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for began := time.Now(); ; {
		result, err := request()
		status, ok := errors.AsType[*client.StatusError](err)
		if !ok || status.Code != http.StatusServiceUnavailable || time.Since(began) >= handoverTimeout {
			return result, err
		}
		select {
		case <-ctx.Done():
			return result, context.Cause(ctx)
		case <-time.After(handoverRetryDelay):
		}
	}
}
