package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"muster/cmd/muster/output"
	"muster/node/client"
)

// Forever is the Wait.MaxOutage of a command that runs until it is interrupted.
const Forever = time.Duration(math.MaxInt64)

// Wait holds the settings of a wait. A check may change the Interval. Defaults are in square brackets.
type Wait struct {
	// Interval is the pause between two checks [it grows from 20 to 300 ms, so that polling adds little to a short
	// wait]. The pause is longer after a slow check, which indicates a long list or a busy leader.
	Interval  time.Duration
	MaxOutage time.Duration        // how long the cluster may be unavailable [5 minutes]
	Tolerate  func(err error) bool // selects further errors that count as an outage; may be nil
}

// Await is Wait.Await with the default settings.
func Await(ctx context.Context, check func() (done bool, err error)) error {
	return new(Wait).Await(ctx, check)
}

// AwaitForever is like Await, but outlasts an outage of any length.
func AwaitForever(ctx context.Context, check func() (done bool, err error)) error {
	return (&Wait{MaxOutage: Forever}).Await(ctx, check)
}

// Await calls check until it returns true or an error, or ctx is done. If the error is an outage of a node or of the
// leader, Await prints a notice and continues, whatever else check has returned.
func (w *Wait) Await(ctx context.Context, check func() (done bool, err error)) error {
	conn, limit := connectionOf(ctx), cmp.Or(w.MaxOutage, 5*time.Minute)
	if conn != nil {
		conn.waiting.Store(true)
	}
	var failingSince time.Time
	return w.loop(ctx, func() (bool, error) {
		done, err := check()
		switch tolerated := err != nil && (IsOutage(err) || w.Tolerate != nil && w.Tolerate(err)); {
		case err != nil && ctx.Err() != nil:
			return true, context.Cause(ctx)
		case !tolerated, conn != nil && !conn.established.Load():
			failingSince = time.Time{}
			return done || err != nil, err
		case failingSince.IsZero():
			if failingSince = time.Now(); conn != nil {
				output.Notef(conn.cmd, "muster: %v; retrying", describeOutage(err, conn.first))
			}
		case time.Since(failingSince) > limit:
			return true, fmt.Errorf("%w; stopped waiting after %v", err, limit)
		}
		Failover(ctx, err) // without another node, the next check tries the same one
		return false, nil
	})
}

// describeOutage is DescribeError for a command that continues, and that the user therefore need not run again.
func describeOutage(err error, nodes *client.Client) error {
	if unresponsive, ok := errors.AsType[*client.UnresponsiveError](err); ok {
		return unresponsive
	}
	return DescribeError(err, nodes)
}

// Retry repeats an attempt for as long as it asks for that, but at most for limit. It returns the last attempt's error.
func Retry(ctx context.Context, limit time.Duration, attempt func() (again bool, err error)) error {
	began := time.Now()
	return new(Wait).loop(ctx, func() (bool, error) {
		again, err := attempt()
		return !again || time.Since(began) >= limit, err
	})
}

// loop calls step until it is done, and returns its last error.
func (w *Wait) loop(ctx context.Context, step func() (done bool, err error)) error {
	for began := time.Now(); ; {
		stepBegan := time.Now()
		if done, err := step(); done {
			return err
		}
		pause := cmp.Or(w.Interval, min(max(20*time.Millisecond, time.Since(began)/16), 300*time.Millisecond))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(max(pause, min(2*time.Since(stepBegan), 500*time.Millisecond))):
		}
	}
}

// IsOutage reports whether an error means that a node or the leader is unavailable, or was lost during a response.
func IsOutage(err error) bool {
	_, broken := errors.AsType[*net.OpError](err)
	return client.Temporary(err) || broken || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, client.ErrSilent)
}
