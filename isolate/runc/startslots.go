package runc

import (
	"context"
	"time"

	"muster/isolate"
)

const (
	// startsPerCPU limits concurrent starts. More would not finish sooner, and each would need a new starter process.
	startsPerCPU = 2
	// startSlotTimeout is how long a start can delay others. It may be filling a volume, or hang on a file system.
	startSlotTimeout = time.Second
)

// acquireStartSlot waits until a container may start. Debug containers never wait, because health checks have timeouts.
func (d *Driver) acquireStartSlot(ctx context.Context, spec isolate.Spec) (release func(), err error) {
	if spec.Debug {
		return func() {}, nil
	}
	slots := d.starts
	if spec.Revocable {
		slots = d.revocableStarts // it starts slowly on busy CPUs
	}
	free, err := slots.Acquire(ctx, spec.Owner)
	if err != nil {
		return nil, err
	}
	timeout := time.AfterFunc(startSlotTimeout, free)
	return func() {
		timeout.Stop()
		free()
	}, nil
}
