//go:build cgo

package shim

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// handOverToKeeper starts a keeper, a small C process (keep.c) that takes over as the container's shim. A keeper needs
// a twentieth of the memory of a Go process.
func (c *container) handOverToKeeper(lock *os.File) error {
	defer c.conn.file.Close()
	first, err := c.openFirstProcess()
	if err != nil {
		return err
	}
	defer first.Close()
	inherited := []uintptr{0, 1, 2}
	var numbers []string
	for _, fd := range c.keeperFiles(lock, first) {
		numbers = append(numbers, strconv.Itoa(len(inherited)))
		inherited = append(inherited, fd)
	}
	pid, err := syscall.ForkExec("/proc/self/exe", c.keeperArgs(numbers), &syscall.ProcAttr{
		Dir: "/", Env: os.Environ(), Files: inherited, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return fmt.Errorf("start the container's supervisor process: %w", err)
	}
	return state.WriteShimPID(lock, pid)
}

// becomeKeeper replaces this process with a keeper, which thus is the parent of the container's first process and can
// read its exit status. It returns only on failure.
func (c *container) becomeKeeper(lock *os.File) error {
	first, err := c.openFirstProcess()
	if err != nil {
		return err
	}
	defer first.Close()
	var numbers []string
	for _, fd := range c.keeperFiles(lock, first) { // renumbering them would overwrite descriptors of the Go runtime
		if _, err := unix.FcntlInt(fd, unix.F_SETFD, 0); err != nil {
			return fmt.Errorf("pass a file to the container's supervisor process: %w", err)
		}
		numbers = append(numbers, strconv.Itoa(int(fd)))
	}
	err = syscall.Exec("/proc/self/exe", c.keeperArgs(numbers), os.Environ())
	return fmt.Errorf("start the container's supervisor process: %w", err)
}

func (c *container) openFirstProcess() (*os.File, error) {
	fd, err := unix.PidfdOpen(c.started.PID, 0) // the process is our child, so its PID stays valid until we reap it
	if err != nil {
		return nil, fmt.Errorf("open the init process: %w", err)
	}
	return os.NewFile(uintptr(fd), "pidfd"), nil
}

// keeperFiles returns the descriptors that keep.c expects.
func (c *container) keeperFiles(lock, first *os.File) []uintptr {
	files := []uintptr{c.conn.file.Fd(), lock.Fd(), first.Fd()}
	for _, p := range c.pipes {
		files = append(files, uintptr(p.readEnd), p.log.Fd())
	}
	return files
}

func (c *container) keeperArgs(files []string) []string {
	kills, peak := state.MemoryFiles(c.started.Cgroups)
	args := []string{state.Name, "muster-keep", string(c.dir), strings.Join(files, " "), kills, peak}
	if c.task.Rights.HostPIDs || c.task.Rights.ParentPIDs { // processes outlive the first one, so end must kill them
		return args
	}
	return append(args, slices.Compact(slices.Sorted(maps.Values(c.started.Cgroups)))...)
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
