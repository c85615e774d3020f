package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// ErrContainers means that a ContainerTest has run, and has failed.
var ErrContainers = errors.New("it cannot start containers")

// ContainerTest starts test containers with a muster binary and a value of Change.Settings.
type ContainerTest func(ctx context.Context, binary string, settings []byte) error

// testContainers returns an error if the change on trial prevents containers from starting. It repeats a failed test
// with the previous binary and settings, because the machine may be at fault.
func (d *Daemon) testContainers(ctx context.Context, test ContainerTest) error {
	run := func(limit time.Duration, pid int, settings []byte) (timedOut bool, _ error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		err := test(ctx, fmt.Sprintf("/proc/%d/exe", pid), settings)
		return ctx.Err() != nil, err
	}
	timeout := cmp.Or(d.change.Load().Timeout, DefaultTimeout)
	share := timeout / 4 // leaves time for two runs to clean up, and for the healthy reports
	timedOut, failure := run(share, os.Getpid(), d.Settings())
	if timedOut {
		if timedOut, previous := run(share, os.Getppid(), d.state.Settings); timedOut || errors.Is(previous, ErrContainers) {
			return nil
		}
		_, failure = run(timeout, os.Getpid(), d.Settings()) // the machine may have been busy
		return failure
	}
	if failure == nil {
		return nil
	}
	_, previous := run(timeout, os.Getppid(), d.state.Settings)
	if errors.Is(previous, ErrContainers) {
		return nil
	}
	if _, failure = run(timeout, os.Getpid(), d.Settings()); failure == nil { // one chance failure must not stop a fleet
		return nil
	}
	return errors.Join(failure, previous)
}
