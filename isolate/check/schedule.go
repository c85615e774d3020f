package check

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"muster/isolate/lib/backoff"
	"muster/offers/mesos"
)

// ErrUnavailable means that the probe could not run, through no fault of the container. Such a probe has no result. It is
// reported as a failure only after maxUnavailable consecutive ones; see also neverCounts.
var ErrUnavailable = errors.New("probe is not available")

// maxUnavailable is the number of consecutive unavailable probes that are ignored. They are normal while a container
// exits, but a container that can no longer be probed must not stay healthy.
const maxUnavailable = 2

// errCleanup means that the last command has passed, but its container cannot be removed.
var errCleanup = errors.New("the last command has passed")

// neverCounts reports whether a probe is unavailable for a reason that casts no doubt on the container.
func neverCounts(err error) bool {
	causes := []error{
		errCleanup, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.ENOSPC,
	}
	return errors.Is(err, ErrUnavailable) && slices.ContainsFunc(causes, func(c error) bool { return errors.Is(err, c) })
}

// minInterval is the minimum time between two probes. Without it, a task with a check interval of 0 could keep the
// daemon busy without using any of its own CPU time.
const minInterval = 100 * time.Millisecond

// maxTurnDuration is how long a probe may hold one of the slots that limit concurrent probes. A task can suspend a
// check command that runs in its container. Without this limit, it could thereby delay the probes of other tasks.
const maxTurnDuration = 5 * time.Second

// Probe checks a container once. The status holds the command's exit code, the HTTP status code, or whether a TCP
// connection succeeded. An error means that the probe has no result. ErrUnavailable additionally means that the
// container did not cause the failure.
type Probe func(ctx context.Context) (*mesos.CheckStatusInfo, error)

// Schedule is the schedule on which a container is probed.
type Schedule struct {
	Delay    time.Duration // wait before the first probe
	Interval time.Duration // time from the end of one probe to the start of the next; at least 100 ms
	Timeout  time.Duration // time limit for one probe; 0 means none

	startInterval time.Duration // if positive, replaces Interval while the container is starting
	results       observer      // only Run's goroutine may update it
}

// observer is a Health or a Check.
type observer interface{ isStarting(now time.Time) bool }

// HealthSchedule returns the plan of a health check whose results are observed by health.
func HealthSchedule(h *mesos.HealthCheck, health *Health) Schedule {
	p := ScheduleOf(h)
	p.startInterval = seconds(h.GetStartIntervalSeconds())
	p.results = health
	return p
}

// GeneralSchedule returns the plan of a CheckInfo whose results are observed by check.
func GeneralSchedule(c *mesos.CheckInfo, check *Check) Schedule {
	p := ScheduleOf(c)
	p.startInterval = seconds(c.GetStartIntervalSeconds())
	p.results = check
	return p
}

func (p Schedule) nextInterval() time.Duration {
	if p.startInterval > 0 && p.results.isStarting(time.Now()) {
		return max(p.startInterval, minInterval)
	}
	return max(p.Interval, minInterval)
}

// timing provides the timing fields that CheckInfo and HealthCheck have in common.
type timing interface {
	GetDelaySeconds() float64
	GetIntervalSeconds() float64
	GetTimeoutSeconds() float64
}

// ScheduleOf returns the plan of a CheckInfo or HealthCheck.
func ScheduleOf(c timing) Schedule {
	return Schedule{Delay: seconds(c.GetDelaySeconds()), Interval: seconds(c.GetIntervalSeconds()), Timeout: seconds(c.GetTimeoutSeconds())}
}

// AfterRestart returns the schedule to use after a daemon restart. ran is how long the container has been running.
// part, between 0 and 1, is the fraction of the interval by which the first probe is delayed. This keeps the containers
// of a node from all being probed at the same time.
func (p Schedule) AfterRestart(ran time.Duration, part float64) Schedule {
	p.Delay = max(p.Delay-max(ran, 0), time.Duration(part*float64(p.Interval)))
	return p
}

// AcquireSlot acquires one of the slots that limit concurrent probes, and blocks until one is free. The returned leave
// function releases the slot, and is safe to call more than once.
type AcquireSlot func(context.Context) (leave func(), err error)

// Run probes until ctx is canceled, and reports the results; see ErrUnavailable. Time spent waiting for a
// concurrency slot does not count towards the timeout. Mesos: src/checks/checker_process.cpp,
// CheckerProcess::performCheck.
func (p Schedule) Run(ctx context.Context, await AcquireSlot, probe Probe, report func(*mesos.CheckStatusInfo, error)) {
	unavailable := 0
	for wait := p.Delay; backoff.Sleep(ctx, wait); wait = p.nextInterval() {
		status, err := p.probeOnce(ctx, await, probe)
		if ctx.Err() != nil {
			return
		}
		if neverCounts(err) {
			continue
		}
		if unavailable++; !errors.Is(err, ErrUnavailable) {
			unavailable = 0
		}
		if unavailable == 0 || unavailable > maxUnavailable {
			report(status, err)
		}
	}
}

// turnKey is the context key for the function that releases a probe's concurrency slot.
type turnKey struct{}

// releaseTurn releases a probe's concurrency slot early. A probe calls it once it has started its work and is only
// waiting for the result.
func releaseTurn(ctx context.Context) {
	if leave, ok := ctx.Value(turnKey{}).(func()); ok {
		leave()
	}
}

func (p Schedule) probeOnce(ctx context.Context, await AcquireSlot, probe Probe) (*mesos.CheckStatusInfo, error) {
	if await != nil {
		leave, err := await(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
		defer time.AfterFunc(maxTurnDuration, leave).Stop()
		ctx = context.WithValue(ctx, turnKey{}, leave)
	}
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.Timeout, fmt.Errorf("timed out after %v", p.Timeout))
		defer cancel()
	}
	status, err := probe(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx) // the timeout is more informative than the error that it caused
	}
	return status, err
}

// seconds converts a number of seconds to a Duration, clamped to the non-negative range of a Duration.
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
