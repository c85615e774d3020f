package bpf

import (
	"errors"
	"fmt"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// maxCopies is the maximum number of daemons on one kernel that may attach the eBPF programs. Each daemon's copy runs
// on every context switch. A few hundred daemons, as in a test cluster, would make each switch ten times as slow.
const maxCopies = 32

// ErrTooManyContainers is returned when too many other daemons on this machine have attached the programs.
var ErrTooManyContainers = errors.New("too many muster daemons on this machine use eBPF")

// checkCopies returns ErrTooManyContainers if more than limit daemons have attached their egress program to a cgroup.
// Each daemon attaches its own program before it counts the programs, so daemons that start together cannot exceed the
// limit. The argument attachErr is the error from attaching this daemon's program.
func checkCopies(cgroup string, limit int, attachErr error) error {
	if errors.Is(attachErr, unix.E2BIG) { // the kernel allows 64 programs per cgroup and direction
		return fmt.Errorf("%w: %w", ErrTooManyContainers, attachErr)
	}
	if attachErr != nil {
		return nil // without cgroup programs, there is nothing to count
	}
	dir, err := os.Open(cgroup)
	if err != nil {
		return err
	}
	defer dir.Close()
	attached, err := link.QueryPrograms(link.QueryOptions{Target: int(dir.Fd()), Attach: ebpf.AttachCGroupInetEgress})
	if err != nil {
		return fmt.Errorf("list the eBPF programs of %s: %w", cgroup, err)
	}
	// Count all programs on the root cgroup, including the few that belong to other software. Finding out who attached
	// a program would require CAP_SYS_ADMIN.
	if len(attached.Programs) > limit {
		return fmt.Errorf("%w: the limit is %d", ErrTooManyContainers, limit)
	}
	return nil
}
