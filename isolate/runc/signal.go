package runc

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// Signal sends sig to the container's command and, if all is set, to its other processes too. SIGKILL always kills
// every process. Signalling a container that has exited has no effect.
//
// The signal bypasses the init process. That has only the container's capabilities, and without CAP_KILL it cannot
// signal a command that has changed its user.
func (d *Driver) Signal(id isolate.ID, sig int, all bool) error {
	started, err := d.started(id)
	if err != nil {
		return err
	}
	task, err := d.dir(id).ReadTask()
	if err != nil {
		return err
	}
	signal := unix.Signal(sig)

	// Make room for the exit status before the container can exit. Its directory may have no reserved space.
	if isTerminating(signal) && len(task.Inside) > 0 {
		d.useSpare()
	}

	// Substitute the image's stop signal before the check for SIGKILL, because it can be SIGKILL.
	if signal == unix.SIGTERM && task.Stop != 0 {
		signal = unix.Signal(task.Stop)
	}
	if signal == unix.SIGKILL {
		return wrapSignal(id, d.killContainer(id, task, started))
	}

	// A frozen container cannot exit. Signals that do not stop it leave it frozen.
	if isTerminating(signal) || int(signal) == task.Stop {
		if err := thawIfFrozen(started); err != nil {
			return wrapSignal(id, err)
		}
	}

	if all {
		return wrapSignal(id, signalAll(task, started, signal))
	}
	return wrapSignal(id, signalCommand(task, started, signal))
}

// killContainer kills all processes of a container.
func (d *Driver) killContainer(id isolate.ID, task *state.Task, started *state.StartRecord) error {
	// A revocable container has the lowest CPU priority, and would be slow to release its resources. expediteExit
	// waits for the processes to exit, so it must run after the signal.
	if task.Limits.Lent && !task.Debug {
		defer d.expediteExit(task.Cgroup)
		if err := revoke(task.Cgroup, started); err != nil { // the steps below still kill it
			d.log.Warn("failed to free the memory of a revocable container early", "container_id", id, "err", err)
		}
	}

	// Two kinds of containers are killed through their cgroup. In a debug container, the other processes would survive
	// the first process. A nested container could not exit otherwise while its parent is frozen.
	if task.Debug || (task.Parent != nil && state.FrozenTree(started.Cgroups)) {
		return state.Kill(task.Cgroup)
	}

	// Killing the first process kills the whole PID namespace.
	if err := thawIfFrozen(started); err != nil {
		return err
	}
	return signalProcess(started.PID, unix.SIGKILL, started.Alive)
}

func thawIfFrozen(started *state.StartRecord) error {
	if !state.Frozen(started.Cgroups) {
		return nil
	}
	return state.Freeze(started.Cgroups, false)
}

// signalCommand signals only the container's command.
func signalCommand(task *state.Task, started *state.StartRecord, signal unix.Signal) error {
	// The first process is the command itself, or the container has no command.
	if task.First || task.Path == "" {
		return signalProcess(started.PID, signal, started.Alive)
	}

	pids, err := state.Processes(task.Cgroup)
	if err != nil {
		return err
	}
	command, found := oldestChild(started.PID, pids)
	if !found { // the init process holds the signal until it has started the command
		return signalProcess(started.PID, signal, started.Alive)
	}
	return signalProcess(command, signal, func() bool { return inCgroup(command, task.Cgroup) })
}

// signalAll signals every process of a container except its init process. A failure does not skip the other processes.
func signalAll(task *state.Task, started *state.StartRecord, signal unix.Signal) error {
	pids, err := state.Processes(task.Cgroup)
	if err != nil {
		return err
	}

	var failed error
	for _, pid := range pids {
		isInit := pid == started.PID && !task.First
		if isInit {
			continue
		}
		err := signalProcess(pid, signal, func() bool { return inCgroup(pid, task.Cgroup) })
		failed = errors.Join(failed, err)
	}
	return failed
}

func revoke(cgroup string, started *state.StartRecord) error {
	pids, err := state.Processes(cgroup)
	if err != nil {
		return err
	}
	pids = append(slices.DeleteFunc(pids, func(pid int) bool { return pid == started.PID }), started.PID)
	return state.Revoke(started.Cgroups, pids, func(pid int) bool { return inCgroup(pid, cgroup) })
}

// oldestChild returns the first child of parent among pids. For an init process that is the command, because its other
// children are adopted orphans.
func oldestChild(parent int, pids []int) (child int, found bool) {
	var oldest uint64
	for _, pid := range pids {
		ppid, ticks, ok := readParentAndStartTime(pid)
		if !ok || ppid != parent {
			continue
		}
		if !found || ticks < oldest || (ticks == oldest && allocatedBefore(pid, child)) {
			child = pid
			oldest = ticks
			found = true
		}
	}
	return child, found
}

// allocatedBefore orders two PIDs from the same clock tick. They are far apart only if the counter has wrapped around.
func allocatedBefore(a, b int) bool {
	const far = 1 << 14 // half of the default pid_max
	return (a < b && b-a < far) || a-b >= far
}

// readParentAndStartTime parses /proc/PID/stat. ok is false if the process is gone.
func readParentAndStartTime(pid int) (ppid int, ticks uint64, ok bool) {
	body, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := strings.Fields(string(body[bytes.LastIndexByte(body, ')')+1:])) // the name may contain any character
	if err != nil || len(fields) < 20 {
		return 0, 0, false
	}
	ppid, ppidErr := strconv.Atoi(fields[1])
	ticks, err = strconv.ParseUint(fields[19], 10, 64)
	return ppid, ticks, ppidErr == nil && err == nil
}

// isTerminating reports whether s is a signal that is used to stop a container.
func isTerminating(s unix.Signal) bool {
	return s == unix.SIGKILL || s == unix.SIGTERM || s == unix.SIGINT
}

func wrapSignal(id isolate.ID, err error) error {
	if err == nil || isGone(err) {
		return nil
	}
	return fmt.Errorf("signal container %s: %w", id, err)
}

// signalProcess sends a signal to a process, after calling ours to confirm that the PID still belongs to the intended
// process. It opens a pidfd before that check, so the signal cannot reach another process even if the PID is reused
// after the check.
func signalProcess(pid int, sig unix.Signal, ours func() bool) error {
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

// inCgroup reports whether a process is in cgroup or one of its descendants.
func inCgroup(pid int, cgroup string) bool {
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
