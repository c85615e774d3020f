package runc

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// Signal sends sig to the container's first process, which passes it on to the
// command, or to all of its processes but that one. A container that has ended
// takes signals without effect.
func (d *Driver) Signal(id isolate.ID, sig int, all bool) error {
	started, err := d.started(id)
	if err != nil {
		return err
	}
	task, err := d.dir(id).Task()
	if err != nil {
		return err
	}
	signal := unix.Signal(sig)
	if signal == unix.SIGTERM && task.Stop != 0 { // what asks to end, its image has another signal for
		signal = unix.Signal(task.Stop)
	}
	if signal == unix.SIGKILL && (task.Debug || task.Parent != nil && state.Standing(started.Cgroups)) {
		// The death of a debug container's first process is not that of all, and one
		// whose parent stands still could not die.
		return wrapSignal(id, state.Kill(task.Cgroup))
	}
	if (deadly(signal) || int(signal) == task.Stop) && state.Frozen(started.Cgroups) { // it could not end
		if err := state.Freeze(started.Cgroups, false); err != nil {
			return wrapSignal(id, err)
		}
	}
	if !all || signal == unix.SIGKILL { // the death of the first process is that of all
		return wrapSignal(id, send(started.PID, signal, started.Alive))
	}
	pids, err := state.Processes(task.Cgroup)
	if err != nil {
		return wrapSignal(id, err)
	}
	var failed error
	for _, pid := range pids {
		if pid != started.PID {
			failed = errors.Join(failed, send(pid, signal, func() bool { return within(pid, task.Cgroup) }))
		}
	}
	return wrapSignal(id, failed)
}

// deadly reports whether a signal is sent for a container to end.
func deadly(s unix.Signal) bool { return s == unix.SIGKILL || s == unix.SIGTERM || s == unix.SIGINT }

func wrapSignal(id isolate.ID, err error) error {
	if err == nil || isGone(err) {
		return nil
	}
	return fmt.Errorf("signal container %s: %w", id, err)
}

// send signals a process that is still the one meant: ours is asked while a
// pidfd keeps another process from being mistaken for it.
func send(pid int, sig unix.Signal, ours func() bool) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return ignoreGone(err)
	}
	defer unix.Close(fd)
	if !ours() {
		return nil
	}
	return ignoreGone(unix.PidfdSendSignal(fd, sig, nil, 0))
}

func ignoreGone(err error) error {
	if isGone(err) {
		return nil
	}
	return err
}

// within reports whether a process is in a container's cgroups.
func within(pid int, cgroup string) bool {
	body, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(body)) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 &&
			(fields[2] == cgroup || strings.HasPrefix(fields[2], cgroup+"/")) {
			return true
		}
	}
	return false
}
