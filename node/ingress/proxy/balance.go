package proxy

import (
	"context"
	"errors"
	"net"
	"time"
)

const (
	dialTimeout = 4 * time.Second // allows two lost SYN packets
	// retryWindow is how long a request waits if no ready backend accepts connections. A task without a health check
	// is ready before it listens.
	retryWindow   = 5 * time.Second
	retryInterval = 100 * time.Millisecond
	// How long a backend is avoided after it has refused a connection, and after any slower kind of dial failure.
	avoidAfterRefusal = time.Second
	avoidAfterTimeout = 30 * time.Second
	// maxResends limits how many more backends get a request that may have reached one. The request itself may be the
	// reason why they fail.
	maxResends = 2
)

var errNoBackend = errors.New("no instance is ready")

// dialError is a failure to connect. The backend has received nothing.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

func dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, dialError{err}
	}
	return c, nil
}

// tryBackends calls attempt with the backends of a route until one succeeds. It continues after a failure only if
// attempt reports that this is safe. Each attempt uses the latest map.
func (p *Proxy) tryBackends(ctx context.Context, key poolKey, attempt func(*backend) (retry bool, err error)) error {
	var tried []*backend
	deadline, resends, lastErr := time.Now().Add(retryWindow), 0, errNoBackend
	for {
		var b *backend
		if pool := p.table.Load().pools[key]; pool != nil {
			b = pool.pick(tried)
		}
		if b == nil {
			if len(tried) == 0 || resends > 0 || time.Now().After(deadline) || !sleep(ctx, retryInterval) {
				return lastErr
			}
			tried = tried[:0]
			continue
		}
		began := time.Now()
		retry, err := attempt(b)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if _, notConnected := errors.AsType[dialError](err); !notConnected {
			resends++
		} else if time.Since(began) < avoidAfterRefusal {
			b.downUntil.Store(new(time.Now().Add(avoidAfterRefusal)))
		} else {
			b.downUntil.Store(new(time.Now().Add(avoidAfterTimeout)))
		}
		if !retry || resends > maxResends || time.Now().After(deadline) && len(tried) >= maxResends {
			return err
		}
		tried, lastErr = append(tried, b), err
	}
}

// sleep waits for d and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
