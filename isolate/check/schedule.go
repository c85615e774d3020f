package check

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"muster/offers/mesos"
)

// ErrUnavailable: the container could not be probed, through no fault of its own.
// Nothing is known of it then, and nothing is told.
var ErrUnavailable = errors.New("probe is not available")

// shortest is the least time between two probes, whatever a task asks for: with an
// interval of 0 it would keep the daemon, not itself, busy.
const shortest = 100 * time.Millisecond

// patience is how long a probe that does not begin keeps its turn: a task can stop whatever enters
// its container, and must hold up no other's.
const patience = 5 * time.Second

// Probe looks at a container once. The status holds what it saw: the command's exit
// code, the HTTP status code, or whether a TCP connection was made. An error says
// that it saw nothing, ErrUnavailable that this is not the container's fault.
type Probe func(ctx context.Context) (*mesos.CheckStatusInfo, error)

// Plan says when a container is probed.
type Plan struct {
	Delay    time.Duration // before the first probe
	Interval time.Duration // from the end of one probe to the next; at least 100 ms
	Timeout  time.Duration // of one probe; 0 is none
}

// timed is what CheckInfo and HealthCheck say of time.
type timed interface {
	GetDelaySeconds() float64
	GetIntervalSeconds() float64
	GetTimeoutSeconds() float64
}

// PlanOf returns the plan of a CheckInfo or HealthCheck.
func PlanOf(c timed) Plan {
	return Plan{Delay: seconds(c.GetDelaySeconds()), Interval: seconds(c.GetIntervalSeconds()), Timeout: seconds(c.GetTimeoutSeconds())}
}

// Resumed is the plan for a container that has run for ran, and was probed by an
// earlier daemon. All containers of a node resume at the same moment, so each
// waits for its own part of an interval, a number from 0 to 1.
func (p Plan) Resumed(ran time.Duration, part float64) Plan {
	p.Delay = max(p.Delay-max(ran, 0), time.Duration(part*float64(p.Interval)))
	return p
}

// Turn waits until a probe may begin. leave lets the next one do so, and may be called again.
type Turn func(context.Context) (leave func(), err error)

// Run probes until ctx ends, and reports each result that is not ErrUnavailable.
// To wait for its turn, if it has to, is no part of the timeout.
// Mesos: src/checks/checker_process.cpp, CheckerProcess::performCheck.
func (p Plan) Run(ctx context.Context, await Turn, probe Probe, report func(*mesos.CheckStatusInfo, error)) {
	for wait := p.Delay; pause(ctx, wait); wait = max(p.Interval, shortest) {
		status, err := p.once(ctx, await, probe)
		if ctx.Err() != nil {
			return
		}
		if !errors.Is(err, ErrUnavailable) {
			report(status, err)
		}
	}
}

// turn is what a probe's context has that must wait for one.
type turn struct{}

// begun gives up a probe's turn before it has ended: from now on it only waits.
func begun(ctx context.Context) {
	if leave, ok := ctx.Value(turn{}).(func()); ok {
		leave()
	}
}

func (p Plan) once(ctx context.Context, await Turn, probe Probe) (*mesos.CheckStatusInfo, error) {
	if await != nil {
		leave, err := await(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
		defer time.AfterFunc(patience, leave).Stop()
		ctx = context.WithValue(ctx, turn{}, leave)
	}
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.Timeout, fmt.Errorf("timed out after %v", p.Timeout))
		defer cancel()
	}
	status, err := probe(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx) // says more than what it led to
	}
	return status, err
}

// pause returns after d, or false when ctx ends before.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

// seconds converts what a framework asks for, as far as a Duration can hold it.
func seconds(s float64) time.Duration {
	switch ns := s * float64(time.Second); {
	case !(ns > 0):
		return 0
	case ns >= math.MaxInt64:
		return math.MaxInt64
	default:
		return time.Duration(ns)
	}
}
