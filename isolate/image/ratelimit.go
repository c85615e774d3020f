package image

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/isolate/lib/httpheader"
)

// maxRateLimitWait is the maximum total time that a pull waits for a registry's rate limit.
const maxRateLimitWait = 15 * time.Minute

// rateLimitError is a response with the status 429.
type rateLimitError struct {
	host       string
	retryAfter time.Duration
}

func (e rateLimitError) Error() string {
	return fmt.Sprintf("registry %s is rate limiting requests; credentials for it may raise the limit", e.host)
}

// retryRateLimited repeats an operation while it is rate limited, and waits for at most limit in total. The operation
// must include the authentication, because tokens expire sooner than rate limits.
func retryRateLimited(ctx context.Context, limit time.Duration, operation func() error) error {
	for {
		err := operation()
		limited, ok := errors.AsType[rateLimitError](err)
		wait := max(limited.retryAfter, time.Second)
		if limit -= wait; !ok || limit < 0 {
			return err
		}
		notifyProgress(ctx, fmt.Sprintf("%v; retrying in %v", limited, wait))
		select {
		case <-ctx.Done():
			return err
		case <-time.After(wait):
		}
	}
}

// retryAfter returns the delay that a registry requests. The default is 30 seconds.
func retryAfter(h http.Header) time.Duration {
	if delay, ok := httpheader.RetryAfter(h); ok {
		return delay
	}
	return 30 * time.Second
}
