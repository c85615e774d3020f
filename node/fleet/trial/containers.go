package trial

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// ErrContainers means that a ContainerTest has run, and has failed.
var ErrContainers = errors.New("it cannot start containers")

// ContainerTest starts test containers with a muster binary and a value of Change.Settings.
type ContainerTest func(ctx context.Context, binary string, settings []byte) error

// testContainers returns an error if the change on trial prevents containers from starting. It repeats a failed test
// with the previous binary and settings, because the machine may be at fault.
func (d *Daemon) testContainers(ctx context.Context, test ContainerTest) error {
	binaryOf := func(pid int) string { return fmt.Sprintf("/proc/%d/exe", pid) }
	failure := test(ctx, binaryOf(os.Getpid()), d.Settings())
	if failure == nil {
		return nil
	}
	previous := test(ctx, binaryOf(os.Getppid()), d.state.Settings)
	if errors.Is(previous, ErrContainers) {
		return nil
	}
	return errors.Join(failure, previous)
}
