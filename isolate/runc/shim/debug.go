//go:build cgo

package shim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/capability"
	"github.com/opencontainers/runc/libcontainer/apparmor"
	"golang.org/x/sys/unix"

	"muster/isolate/lib/crash"
	"muster/isolate/runc/state"
)

// startDebug starts a debug container, which joins its parent's namespaces. Such a container needs only a new process,
// so init.c starts it without libcontainer, in less than half the time.
func startDebug(dir state.Dir, task *state.Task) (*container, error) {
	c := &container{task: task, dir: dir}
	// Become a subreaper, so that killRemaining can reap the command if the container's first process is killed.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return c, fmt.Errorf("become a child subreaper: %w", err)
	}
	own, err := state.CreateTrackingCgroup(task.Cgroup, task.Parent.Cgroups)
	if err != nil {
		return c, err
	}
	c.started = &state.StartRecord{Cgroups: own}
	fd, err := unix.PidfdOpen(task.Parent.PID, 0)
	if err != nil {
		return c, fmt.Errorf("open its parent %s: %w", task.Parent.ID, err)
	}
	parent := os.NewFile(uintptr(fd), "parent")
	defer parent.Close()
	if !task.Parent.Alive() { // the PID may have been reused
		return c, unix.ESRCH
	}
	message, err := joining(task)
	if err != nil {
		return c, err
	}
	if err := c.fork(parent); err != nil {
		return c, err
	}
	crash.At(crash.ShimCreated)
	if err := shareOOMScore(c.started.PID, task.Parent.PID); err != nil {
		return c, err
	}
	if err := state.EnterCgroups(c.started.PID, own, task.Parent.Cgroups); err != nil {
		return c, err
	}
	// Record the start. After this point the command may have run, so it must never be started again.
	if err := dir.WriteStart(c.started); err != nil {
		return c, err
	}
	crash.At(crash.ShimWritten)
	if err := raiseLimits(c.started.PID, task.Rights.Limits); err != nil {
		return c, err
	}
	_, err = c.conn.file.Write(message)
	if err == nil {
		err = c.conn.send(task.Rights.Limits, task.Rights.Filter)
	}
	// If the container's first process has failed, it has reported the reason and stopped reading. Prefer that reason
	// to the write error, because it is more informative.
	if failed := c.awaitExec(); failed != nil {
		return c, failed
	}
	if err != nil {
		return c, fmt.Errorf("send the configuration to the init process: %w", err)
	}
	return c, nil
}

// shareOOMScore copies the parent container's oom_score_adj to pid. Lowering the score requires a privilege, so a
// permission error is ignored.
func shareOOMScore(pid, parent int) error {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", parent))
	if err == nil {
		err = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), text, 0)
	}
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("inherit the parent's OOM score adjustment: %w", err)
	}
	return nil
}

// fork starts the first process of a debug container, which then waits for instructions. The process starts with an
// empty environment. It still runs as the host's root, so the command's environment variables must not influence it.
func (c *container) fork(parent *os.File) error {
	closeFiles, err := c.prepare()
	defer closeFiles()
	if err != nil {
		return err
	}
	// Do not leak inherited descriptors to the command.
	if err := unix.CloseRange(driverFD, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close files: %w", err)
	}
	files := append([]*os.File{c.process.Stdin.(*os.File), c.process.Stdout.(*os.File), c.process.Stderr.(*os.File)}, c.process.ExtraFiles...)
	mode := "muster-debug"
	if c.task.Reaper {
		mode = "muster-reaper"
	}
	args := append([]string{"/proc/self/fd/3", mode, c.task.Path}, c.task.Args...)
	child, err := startUnderProfile(c.task.AppArmor, args, &os.ProcAttr{
		Dir: "/", Env: []string{}, Files: append(files, parent), Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return fmt.Errorf("start the init process: %w", err)
	}
	c.reap = child.Wait
	ticks, _ := state.StartTime(child.Pid) // the process is our child, so its PID stays valid until we reap it
	c.started.PID, c.started.StartTime, c.started.At = child.Pid, ticks, time.Now()
	return nil
}

// startUnderProfile starts a process under an AppArmor profile, or under none if profile is "".
func startUnderProfile(profile string, args []string, attr *os.ProcAttr) (child *os.Process, err error) {
	if profile == "" {
		return os.StartProcess(args[0], args, attr)
	}
	// The request for a profile applies to all later children of the thread, so use a thread that is then discarded.
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		if err = apparmor.ApplyProfile(profile); err == nil {
			child, err = os.StartProcess(args[0], args, attr)
		}
	}()
	<-done
	return child, err
}

// joining encodes the instructions for the first process of a debug container, as the length-prefixed parts that
// init.c reads.
func joining(task *state.Task) ([]byte, error) {
	sets := capabilities(&task.Rights)
	flags := uint32(unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP)
	if user := fmt.Sprintf("/proc/%d/ns/user", task.Parent.PID); !sameNamespace(user, "/proc/self/ns/user") {
		flags |= unix.CLONE_NEWUSER
	}
	var identity bytes.Buffer
	for _, set := range [][]string{sets.Bounding, sets.Effective, sets.Permitted, sets.Inheritable, sets.Ambient} {
		mask, err := capabilityMask(set)
		if err != nil {
			return nil, err
		}
		_ = binary.Write(&identity, binary.NativeEndian, mask) // writing to a buffer never fails
	}
	noNewRights := 1
	if task.Rights.Privileged || task.Rights.NewPrivileges {
		noNewRights = 0
	}
	for _, v := range append([]int{int(flags), noNewRights, task.UID, task.GID}, task.Groups...) {
		_ = binary.Write(&identity, binary.NativeEndian, uint32(v))
	}
	var message []byte
	for _, part := range [][]byte{identity.Bytes(), []byte(task.Dir + "\x00"), environment(task.Env)} {
		message = binary.NativeEndian.AppendUint32(message, uint32(len(part)))
		message = append(message, part...)
	}
	return message, nil
}

func environment(env []string) []byte {
	if len(env) == 0 {
		return nil
	}
	return []byte(strings.Join(env, "\x00") + "\x00")
}

// capabilityMask returns a mask in which bit n is set for capability n.
func capabilityMask(names []string) (uint64, error) {
	var mask uint64
	for _, name := range names {
		found := false
		for _, c := range capability.ListKnown() {
			if "CAP_"+strings.ToUpper(c.String()) == name {
				mask |= 1 << uint(c)
				found = true
			}
		}
		if !found {
			return 0, fmt.Errorf("unknown capability %s", name)
		}
	}
	return mask, nil
}
