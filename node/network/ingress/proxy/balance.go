package proxy

import (
	"context"
	"errors"
	"net"
	"time"

	"muster/isolate/lib/backoff"
)

const (
	dialTimeout = 4 * time.Second // long enough for two SYN retransmissions
	// retryWindow is how long a request keeps retrying if no backend accepts connections. Retrying helps because a task
	// without a health check counts as ready before it has started listening.
	retryWindow   = 5 * time.Second
	retryInterval = 100 * time.Millisecond
	// How long a backend is avoided after a failed dial. The first duration applies to a refused connection, and the
	// second to slower failures such as timeouts.
	avoidAfterRefusal = time.Second
	avoidAfterTimeout = 30 * time.Second
	// maxResends limits how often a request is resent to another backend after a backend may have received it. The
	// limit keeps a request that crashes its server from crashing all backends.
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

// tryBackends calls attempt with one backend of the route after another, until an attempt succeeds. It stops early if a
// failed attempt is not safe to retry. Each attempt picks a backend from the latest network map.
func (p *Proxy) tryBackends(
	ctx context.Context, key poolKey, want preference, attempt func(*backend) (retry bool, err error),
) error {
	var tried []*backend
	deadline, resends, lastErr := time.Now().Add(retryWindow), 0, errNoBackend
	for {
		var b *backend
		if pool := p.table.Load().pools[key]; pool != nil {
			b = pool.pick(want, tried)
		}
		if b == nil {
			if len(tried) == 0 || resends > 0 || time.Now().After(deadline) || !backoff.Sleep(ctx, retryInterval) {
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
