package runc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
)

const (
	// exitWriteTimeout is how long a shim gets to write exit.json before the driver reads the status from its memory.
	exitWriteTimeout = time.Second
	// blockedShimTimeout is how long a shim may take to observe an exit, while it writes output to a disk that hangs.
	blockedShimTimeout = time.Minute
)

// Wait blocks until the container exits. If the shim has died, Wait kills the remaining processes and reports the exit
// as lost.
func (d *Driver) Wait(ctx context.Context, id isolate.ID) (isolate.Exit, error) {
	if err := checkID(id); err != nil {
		return isolate.Exit{}, err
	}
	var started *state.StartRecord
	for {
		ended, shim, err := d.exitOrShim(ctx, id)
		if errors.Is(err, unix.EIO) && started != nil && !started.Alive() {
			return exit(&state.ExitRecord{Lost: err.Error(), At: time.Now()}), nil
		}
		if err != nil {
			return isolate.Exit{}, fmt.Errorf("wait for container %s: %w", id, err)
		}
		if ended != nil {
			return exit(ended), nil
		}
		if started, err = d.dir(id).ReadStart(); err != nil || started == nil {
			err = waitForShim(ctx, shim, 0) // exit.json may still be readable
		} else {
			ended, err = d.awaitExit(ctx, id, shim, started)
		}
		shim.File.Close()
		if err != nil {
			return isolate.Exit{}, err
		}
		if ended != nil {
			return exit(ended), nil
		}
	}
}

// awaitExit returns nil when the shim has exited. If the container has exited but the shim cannot write to the disk, it
// returns the exit record instead. The shim continues to try, so the next driver finds the same status.
func (d *Driver) awaitExit(
	ctx context.Context, id isolate.ID, shim *state.Shim, started *state.StartRecord,
) (*state.ExitRecord, error) {
	if err := waitForShimOrProcess(ctx, shim, started); err != nil {
		return nil, err
	}
	for exited := time.Now(); ; {
		if err := waitForShim(ctx, shim, exitWriteTimeout); !errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		}
		task, _ := d.dir(id).ReadTask()
		if left, err := state.Processes(d.cgroup(id, task)); err != nil || len(left) > 0 {
			exited = time.Now() // the shim is still killing them
			continue
		}
		if ended := shim.PendingExit(); ended != nil {
			kills, peak := state.ReadOOMStats(started.Cgroups)
			ended.OOM, ended.PeakMem = ended.OOM || kills > 0, max(ended.PeakMem, peak)
			return ended, nil
		}
		awaitsClient := task != nil && (task.Streams || task.Terminal != nil)
		if !awaitsClient && time.Since(exited) > blockedShimTimeout {
			return &state.ExitRecord{Lost: "the container's shim is blocked, probably by the disk", At: exited}, nil
		}
	}
}

// waitForShimOrProcess blocks until the shim or the container's first process exits.
func waitForShimOrProcess(ctx context.Context, shim *state.Shim, started *state.StartRecord) error {
	fd, err := unix.PidfdOpen(started.PID, unix.PIDFD_NONBLOCK)
	if err != nil {
		if !started.Alive() { // the error depends on how far the exit has progressed
			return nil
		}
		return err
	}
	first := &state.Shim{PID: started.PID, File: os.NewFile(uintptr(fd), "pidfd")}
	var watching sync.WaitGroup
	defer watching.Wait()
	defer first.File.Close()
	if ticks, _ := state.StartTime(started.PID); ticks != started.StartTime { // the PID has been reused
		return nil
	}
	watching.Go(func() {
		if waitForShim(ctx, first, 0) == nil {
			_ = shim.File.SetReadDeadline(time.Unix(1, 0)) // cannot fail for an open pidfd
		}
	})
	if err := waitForShim(ctx, shim, 0); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return nil
}

// exitOrShim returns the container's exit record if there is one, and otherwise its running shim. It takes the
// container's lock, so it never sees a container that this process is still starting.
func (d *Driver) exitOrShim(ctx context.Context, id isolate.ID) (*state.ExitRecord, *state.Shim, error) {
	defer d.locks.lock(id)()
	dir := d.dir(id)
	if !dir.Exists() {
		return nil, nil, isolate.ErrUnknownContainer
	}
	shim, err := dir.Shim() // check the shim first, because it writes exit.json before it exits
	if err != nil {
		return nil, nil, err
	}
	ended, err := dir.ReadExit()
	if err != nil || ended != nil {
		closeShim(shim)
		return ended, nil, err
	}
	if shim != nil {
		return nil, shim, nil
	}
	ended, err = d.recordLost(ctx, id)
	return ended, nil, err
}

// recordLost kills a container whose shim has died, and records the exit as lost.
func (d *Driver) recordLost(ctx context.Context, id isolate.ID) (*state.ExitRecord, error) {
	dir := d.dir(id)
	started, err := dir.ReadStart()
	if err != nil {
		return nil, err
	}
	ended := &state.ExitRecord{Lost: "the container's shim died", At: time.Now()}
	if started == nil {
		ended.Lost = "the container's shim died before the command started"
	} else {
		kills, peak := state.ReadOOMStats(started.Cgroups)
		ended.OOM, ended.PeakMem = kills > 0, peak
	}
	task, _ := dir.ReadTask()
	if err := d.kill(ctx, id, task); err != nil {
		return nil, err
	}
	if err := dir.WriteExit(ended); err != nil { // the next call reaches the same result without the file
		d.log.Warn("failed to record the exit of a container", "container_id", id, "err", err)
	}
	return ended, nil
}

func exit(e *state.ExitRecord) isolate.Exit {
	out := isolate.Exit{
		Code: e.Code, Signal: e.Signal, OOM: e.OOM, PeakMem: e.PeakMem,
		Lost: e.Lost != "", Message: e.Failed, At: e.At,
	}
	if out.Lost {
		out.Message = e.Lost
	}
	return out
}
