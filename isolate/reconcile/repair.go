package reconcile

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"
)

const (
	// An entry is repaired in up to repairBurst passes without delay, and then once per repairInterval.
	repairBurst, repairInterval = 10, 5 * time.Second
	// conflictMemory is how long a conflict with another program is reported after the last delayed repair.
	conflictMemory     = 30 * time.Second
	minRetry, maxRetry = time.Second, time.Minute
	// checkTimeout is how long a check, such as one of a path on an unresponsive NFS server, may delay the others.
	checkTimeout = 5 * time.Second
)

var (
	errConflict = errors.New("another program keeps changing it")
	errBlocked  = errors.New("the check has timed out; the machine is overloaded or a file system is unresponsive")
)

// entryState holds the repair history of an entry.
type entryState struct {
	Entry
	check   Check
	log     *slog.Logger
	repairs *rate.Limiter

	running       chan error // result of a check that has timed out, or nil
	fault         string
	repairErr     error // of the last repair; owned by the current check
	conflictUntil time.Time
	retryAt       time.Time // zero if only an event causes the next check
	retryDelay    time.Duration
}

func newEntryState(e Entry, check Check, log *slog.Logger) *entryState {
	return &entryState{
		Entry: e, check: check, log: log.With("entry", e.Name),
		repairs: rate.NewLimiter(rate.Every(repairInterval), repairBurst),
	}
}

// runCheck runs the entry's check, and repairs within the rate limit.
func (e *entryState) runCheck(logRepairs bool) error {
	allowed := sync.OnceValue(e.repairs.Allow) // all repairs of one pass count as one
	return e.check(func(drift string, repair func() error) error {
		if allowed() {
			if e.repairErr = repair(); e.repairErr == nil && logRepairs {
				e.log.Info("repaired a change to the machine", "change", drift)
			}
		} else if e.repairErr == nil {
			return fmt.Errorf("%s: %w", drift, errConflict)
		}
		if e.repairErr != nil {
			return fmt.Errorf("%s, and the repair failed: %w", drift, e.repairErr)
		}
		return nil
	})
}

// awaitCheck runs the check with a timeout. It starts none while an earlier one is blocked.
func (e *entryState) awaitCheck() error {
	if e.running != nil && len(e.running) == 0 {
		return errBlocked
	}
	result, logRepairs := make(chan error, 1), e.fault == ""
	if e.running != nil {
		<-e.running // outdated
	}
	go func() { result <- e.runCheck(logRepairs) }()
	select {
	case err := <-result:
		e.running = nil
		return err
	case <-time.After(checkTimeout):
		e.running = result
		return errBlocked
	}
}

// reconcile checks the entry, updates its fault, and schedules a retry if one is needed.
func (e *entryState) reconcile() {
	err := e.awaitCheck()
	switch now := time.Now(); {
	case errors.Is(err, syscall.EINTR): // a concurrent change interrupted a netlink dump
		e.retryAt = now
	case errors.Is(err, errConflict):
		e.retryAt, e.conflictUntil = now.Add(minRetry), now.Add(conflictMemory)
		e.setFault(err)
	case err != nil:
		e.retryDelay = min(max(minRetry, 2*e.retryDelay), maxRetry)
		e.retryAt = now.Add(e.retryDelay)
		e.setFault(err)
	case now.Before(e.conflictUntil):
		e.retryAt = e.conflictUntil
	default:
		if e.fault != "" {
			e.log.Info("the machine is in the required state again")
		}
		e.fault, e.retryAt, e.retryDelay = "", time.Time{}, 0
	}
}

// setFault records err. Of joined errors it keeps the first, because all containers usually have the same one.
func (e *entryState) setFault(err error) {
	lines := strings.Split(err.Error(), "\n")
	if e.fault == "" {
		e.log.Warn("the machine is not in the state that tasks require", "err", lines[0], "remedy", e.Remedy)
	}
	if e.fault = lines[0]; len(lines) > 1 {
		e.fault += fmt.Sprintf(" (and %d more)", len(lines)-1)
	}
}
