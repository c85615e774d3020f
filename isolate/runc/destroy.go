package runc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/lib/backoff"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/crash"
	"muster/isolate/runc/state"
)

// Destroy kills the container and removes everything except its sandbox.
func (d *Driver) Destroy(ctx context.Context, id isolate.ID) error {
	if err := checkID(id); err != nil {
		return err
	}
	defer d.locks.lock(id)()
	if err := d.remove(ctx, id); err != nil {
		return err
	}
	if d.transient.contains(id) {
		d.transient.delete(id)
	} else {
		d.reserveSpare()
	}
	return nil
}

func (d *Driver) remove(ctx context.Context, id isolate.ID) error {
	task, _ := d.dir(id).ReadTask()
	if err := d.kill(ctx, id, task); err != nil {
		return fmt.Errorf("destroy container %s: %w", id, err)
	}
	d.program.reap(d.dir(id))
	reapInherited(d.dir(id), task)
	crash.At(crash.Killed)
	if err := d.unnest(id, task); err != nil {
		return fmt.Errorf("destroy container %s: %w", id, err)
	}
	// Rename the directory first. After that the container no longer exists, even if the removal is interrupted.
	aside := filepath.Join(filepath.Dir(string(d.dir(id))), trashPrefix+string(id))
	if err := os.Rename(string(d.dir(id)), aside); err != nil && !isGone(err) {
		return fmt.Errorf("destroy container %s: %w", id, err)
	}
	crash.At(crash.MovedToTrash)
	d.discard(aside)
	return nil
}

// discard removes a container directory that Destroy has renamed. Some files may be impossible to remove, for example
// after a privileged container or on a failing disk. discard only logs such errors, so that the container's resources
// are still released and the next daemon can still start.
func (d *Driver) discard(aside string) {
	if err := beneath.Remove(aside, aside); err != nil {
		d.log.Warn("failed to clean up container; will retry at the next start", "directory", aside, "err", err)
	}
}

const (
	killTimeout     = 10 * time.Second // how long to wait for killed processes to exit
	shimExitTimeout = 2 * time.Second  // how long a shim gets to record its container's exit
	reaperTimeout   = 2 * time.Second  // how long a check's reaper gets to kill the check
)

// kill kills the container's processes and its shim, and removes its cgroups. task is nil if task.json could not be
// read.
func (d *Driver) kill(ctx context.Context, id isolate.ID, task *state.Task) error {
	shim, err := d.dir(id).Shim()
	if err != nil {
		return err
	}
	defer closeShim(shim)
	cgroup := d.cgroup(id, task)
	started, err := d.dir(id).ReadStart()
	if err != nil {
		return err
	}
	if shim != nil && started == nil { // still starting: kill the shim first, so that it creates no more processes
		if err := unix.PidfdSendSignal(int(shim.File.Fd()), unix.SIGKILL, nil, 0); ignoreGone(err) != nil {
			return err
		}
	}
	if shim != nil && started != nil && task != nil && task.Reaper {
		if err := stopReaper(ctx, task, started); err != nil { // the steps below still kill it
			d.log.Warn("failed to stop a check; its processes may remain as zombies", "container_id", id, "err", err)
		}
	}
	deadline := time.Now().Add(killTimeout)
	gone := false
	if shim == nil && started != nil { // usually the container has exited and its shim has cleaned up
		if gone, err = state.CgroupsRemoved(cgroup); err != nil {
			return err
		}
	}
	if !gone {
		if err := d.killCgroup(ctx, cgroup, deadline); err != nil {
			return err
		}
	}
	if err := d.killNested(ctx, id); err != nil || gone {
		return err
	}
	if shim != nil {
		d.unblockShim(id)
		if err := stopShim(ctx, shim); err != nil {
			return err
		}
	}
	return state.RemoveCgroups(cgroup, deadline)
}

// stopReaper lets a check's reaper kill and reap the other processes. If all were killed together, their parent
// container's PID 1 would inherit them.
func stopReaper(ctx context.Context, task *state.Task, started *state.StartRecord) error {
	if !started.Alive() || state.FrozenTree(started.Cgroups) {
		return nil
	}
	if err := signalCommand(task, started, unix.SIGTERM); err != nil {
		return ignoreGone(err)
	}
	ctx, cancel := context.WithTimeout(ctx, reaperTimeout)
	defer cancel()
	for wait := time.Millisecond; started.Alive(); wait = min(2*wait, 100*time.Millisecond) {
		if !backoff.Sleep(ctx, wait) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// killCgroup kills the processes in cgroup and waits until none is left.
func (d *Driver) killCgroup(ctx context.Context, cgroup string, deadline time.Time) error {
	expedite := sync.OnceFunc(func() { d.expediteExit(cgroup) })
	for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		if err := state.Kill(cgroup); err != nil {
			return err
		}
		expedite()
		left, err := state.Processes(cgroup)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("processes did not exit after being killed: %v", left)
		}
		if !backoff.Sleep(ctx, wait) {
			return context.Cause(ctx)
		}
	}
}

// killNested kills the containers that are nested in an exited container. The exit status of each nested container
// stays available until that container is destroyed.
func (d *Driver) killNested(ctx context.Context, id isolate.ID) error {
	nested, err := d.dir(id).Nested()
	if err != nil {
		return err
	}
	for _, below := range append(nested, d.transient.nestedIn(id)...) {
		if err := d.killOne(ctx, isolate.ID(below)); err != nil {
			return fmt.Errorf("nested container %s: %w", below, err)
		}
	}
	return nil
}

func (d *Driver) killOne(ctx context.Context, id isolate.ID) error {
	defer d.locks.lock(id)()
	task, _ := d.dir(id).ReadTask()
	return d.kill(ctx, id, task)
}

// unblockShim briefly attaches to the output of an exited debug container. The shim of such a container does not exit
// until a first client has attached. This is not needed for a container without streams.
func (d *Driver) unblockShim(id isolate.ID) {
	conn, err := d.dir(id).Dial()
	if err != nil {
		return
	}
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(shimExitTimeout)) == nil && state.WriteFrame(conn, state.FrameOutput, nil) == nil {
		_, _, _ = state.ReadFrame(conn) // once the shim has replied, it counts this connection as a reader
	}
}

// stopShim waits for the shim to exit, and kills it after shimExitTimeout.
func stopShim(ctx context.Context, shim *state.Shim) error {
	limited, cancel := context.WithTimeout(ctx, shimExitTimeout)
	defer cancel()
	if waitForShim(limited, shim, 0) == nil {
		return nil
	}
	if err := unix.PidfdSendSignal(int(shim.File.Fd()), unix.SIGKILL, nil, 0); ignoreGone(err) != nil {
		return err
	}
	if err := shim.File.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	return waitForShim(ctx, shim, killTimeout)
}

// waitForShim blocks until the shim exits or ctx is canceled. If limit is not 0, it returns os.ErrDeadlineExceeded
// after that time.
func waitForShim(ctx context.Context, shim *state.Shim, limit time.Duration) error {
	if limit > 0 {
		if err := shim.File.SetReadDeadline(time.Now().Add(limit)); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, func() { _ = shim.File.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	conn, err := shim.File.SyscallConn()
	if err != nil {
		return err
	}
	err = conn.Read(func(fd uintptr) bool {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return ready > 0 || err != nil && !errors.Is(err, unix.EINTR)
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	return nil
}

func closeShim(s *state.Shim) {
	if s != nil {
		s.File.Close()
	}
}
