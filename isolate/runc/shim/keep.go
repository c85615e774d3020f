//go:build cgo

package shim

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// handOverToKeeper starts a keeper, a small C process (keep.c) that takes over as the container's shim. A keeper needs
// a twentieth of the memory of a Go process.
func (c *container) handOverToKeeper(lock *os.File) error {
	defer c.conn.file.Close()
	first, err := unix.PidfdOpen(c.started.PID, 0) // the process is our child, so its PID stays valid until we reap it
	if err != nil {
		return fmt.Errorf("open the init process: %w", err)
	}
	defer unix.Close(first)
	kills, peak := state.MemoryFiles(c.started.Cgroups)
	cgroups := slices.Compact(slices.Sorted(maps.Values(c.started.Cgroups)))
	pid, err := syscall.ForkExec("/proc/self/exe",
		append([]string{state.Name, "muster-keep", string(c.dir), kills, peak}, cgroups...),
		&syscall.ProcAttr{
			Dir:   "/",
			Env:   os.Environ(),
			Files: []uintptr{0, 1, 2, c.conn.file.Fd(), lock.Fd(), uintptr(first)},
			Sys:   &syscall.SysProcAttr{Setsid: true},
		})
	if err != nil {
		return fmt.Errorf("start the container's supervisor process: %w", err)
	}
	return state.WriteShimPID(lock, pid)
}

// end finishes the cleanup of a container after the keeper process (keep.c) has seen it exit.
func end(dir state.Dir, code, signal string) error {
	task, err := dir.ReadTask()
	if err != nil {
		return err
	}
	c := &container{task: task, dir: dir}
	if c.started, err = dir.ReadStart(); err != nil {
		return err
	}
	ended := new(state.ExitRecord)
	if ended.Code, err = strconv.Atoi(code); err != nil {
		return err
	}
	if ended.Signal, err = strconv.Atoi(signal); err != nil {
		return err
	}
	return c.finish(ended)
}
