//go:build cgo

package shim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/opencontainers/runc/libcontainer"
	_ "github.com/opencontainers/runc/libcontainer/nsenter" // the container's setup enters its namespaces before Go runs
	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
	"muster/isolate/lib/crash"
	"muster/isolate/runc/state"
	"muster/isolate/session"
)

// Main checks whether this process was started as a shim or as a container's setup process. If so, Main performs that
// role and never returns. Otherwise it does nothing. A binary that can serve as the shim must call Main before anything
// else.
func Main() {
	if os.Args[0] != state.Name || len(os.Args) < 2 {
		return
	}
	switch os.Args[1] {
	case "init":
		if err := startFilterThread(); err != nil {
			fatal(err)
		}
		libcontainer.Init()
	case "nothing": // a no-op command for testing whether a container can start
		os.Exit(0)
	case session.Helper:
		if len(os.Args) > 2 {
			exitWith(runHelper(os.Args[2], os.Args[3:]))
		}
	case starterVerb:
		exitWith(serve())
	case state.WatchdogVerb:
		exitWith(watchBatchWeights(os.Stdin, state.WatchdogTimeout))
	case "end":
		if len(os.Args) != 5 {
			fatal(errors.New("usage: muster-shim end DIRECTORY CODE SIGNAL"))
		}
		exitWith(end(state.Dir(os.Args[2]), os.Args[3], os.Args[4]))
	}
	fatal(fmt.Errorf("unknown verb %q", os.Args[1]))
}

func exitWith(err error) {
	if err != nil {
		fatal(err)
	}
	os.Exit(0)
}

func fatal(err error) {
	fmt.Fprintln(os.Stderr, "muster-shim:", err)
	os.Exit(1)
}

// finish records how the container exited, and removes its processes and cgroups. It reads the memory statistics first,
// while the cgroups still exist.
func (c *container) finish(ended *state.ExitRecord) error {
	kills, peak := state.ReadOOMStats(c.started.Cgroups)
	ended.OOM, ended.PeakMem, ended.At = kills > 0, peak, time.Now()
	if err := c.killRemaining(); err != nil {
		fmt.Fprintln(os.Stderr, "muster-shim: failed to clean up the container:", err) // the driver kills any remaining processes
	}
	c.streams.drain()
	if err := recordExit(c.dir, ended); err != nil {
		return fmt.Errorf("record the exit status: %w", err)
	}
	crash.At(crash.ShimExitWritten)
	return state.RemoveCgroups(c.task.Cgroup, time.Now().Add(10*time.Second))
}

// recordExit writes the exit status to exit.json. Until that succeeds, the driver can read the status from this
// process's memory. The retries stop only when the container's directory is removed or the driver kills the shim.
func recordExit(dir state.Dir, ended *state.ExitRecord) error {
	if held, err := state.HoldExit(ended); err != nil {
		fmt.Fprintln(os.Stderr, "muster-shim: failed to hold the exit status in memory:", err)
	} else {
		defer held.Close()
	}
	const first = 100 * time.Millisecond
	for wait := first; ; wait = min(2*wait, 2*time.Second) {
		err := dir.WriteExit(ended)
		if err == nil || !dir.Exists() {
			return err
		}
		if wait == first {
			fmt.Fprintln(os.Stderr, "muster-shim: failed to record the exit status, will retry:", err)
		}
		time.Sleep(wait)
	}
}

// claimContainer records this process as the holder of the container's lock, and reads the container's task.json.
func claimContainer(r request) (*state.Task, error) {
	if r.secrets != nil {
		defer r.secrets.Close()
	}
	if err := state.WriteShimPID(r.lock, os.Getpid()); err != nil {
		return nil, err
	}
	task, err := r.dir.ReadTask()
	if err == nil && r.secrets != nil {
		err = task.ReadPrivate(r.secrets)
	}
	if err != nil {
		return nil, err
	}
	if !leftDaemonCgroup {
		err = state.MoveToShimCgroup(task.Home, 0)
		leftDaemonCgroup = err == nil
	}
	return task, err
}

// leftDaemonCgroup is set once this process has moved out of the daemon's cgroups.
var leftDaemonCgroup bool

// container is a container whose first process is a child of this shim.
type container struct {
	task    *state.Task
	dir     state.Dir
	process *libcontainer.Process
	reap    func() (*os.ProcessState, error) // waits for the first process
	conn    initConn
	users   *os.File // the container's user namespace; nil if it uses the host's
	streams *streams // nil if clients cannot attach
	pipes   []outputPipe
	started *state.StartRecord
}

// start creates the container and returns once its command is running. If it returns an error, the caller must clean up
// by calling the fail method of the returned container.
func start(dir state.Dir, task *state.Task) (*container, error) {
	c := &container{task: task, dir: dir}
	var err error
	if c.users, err = openUserNamespace(task); err != nil {
		return c, err
	}
	defer c.users.Close()
	root, err := stage(task, c.users)
	if err != nil {
		return c, err
	}
	crash.At(crash.ShimStaged)
	config := config(task, root)
	if c.users != nil {
		configureUserNamespace(config, task, c.users)
	}
	if task.Parent != nil {
		release, err := joinParent(config, task)
		defer release()
		if err != nil {
			return c, err
		}
	}
	records, err := privateDir(filepath.Join(task.Stage, "runc"))
	if err != nil {
		return c, err
	}
	defer records.Close()
	box, err := libcontainer.Create(beneath.Name(records), task.ID, config) // the ID also names the container's keyring
	if err != nil {
		return c, err
	}
	closeFiles, err := c.prepare()
	defer closeFiles()
	if err != nil {
		return c, err
	}
	if err := c.conn.sendBeforeSetup(task); err != nil {
		return c, fmt.Errorf("send the seccomp filter: %w", err)
	}
	if err := box.Start(c.process); err != nil {
		return c, err
	}
	crash.At(crash.ShimCreated)
	held, err := box.State()
	if err != nil {
		return c, err
	}
	c.started = &state.StartRecord{
		PID:       held.InitProcessPid,
		StartTime: held.InitProcessStartTime,
		Cgroups:   held.CgroupPaths,
		At:        time.Now(),
	}
	if task.Shared != nil {
		if err := attachHostMounts(held.InitProcessPid, task.Shared); err != nil {
			return c, err
		}
	}
	// Set a nested container's CPU quota with state.LimitCPU, because cgroup v1 rejects a quota above the parent's.
	if quota := task.Limits.CPUQuota; quota != 0 && task.Parent != nil && !state.IsCgroupV2() {
		if err := state.LimitCPU(held.CgroupPaths, quota); err != nil {
			return c, err
		}
	}
	// Check that the parent container is still running. If the parent exits after this check, its cleanup finds and
	// kills this container.
	if task.Parent != nil && !task.Parent.Alive() {
		return c, unix.ESRCH
	}
	// Record the start. After this point the command may have run, so it must never be started again.
	if err := dir.WriteStart(c.started); err != nil {
		return c, err
	}
	crash.At(crash.ShimWritten)
	if err := raiseLimits(held.InitProcessPid, task.Rights.Limits); err != nil {
		return c, err
	}
	closeFiles()
	if needsEarlyFilter(task) {
		if err := c.conn.sendEarlyFilter(task); err != nil {
			return c, fmt.Errorf("apply the seccomp filter: %w", err)
		}
	}
	if err := box.Exec(); err != nil {
		return c, err
	}
	if err := c.awaitExec(); err != nil {
		return c, err
	}
	return c, unstage(task)
}

// privateDir creates and opens a directory for libcontainer's files. libcontainer must access the directory through the
// descriptor, because it uses threads that cannot see this thread's mounts.
func privateDir(path string) (*os.File, error) {
	if err := os.Mkdir(path, 0o700); err != nil {
		return nil, err
	}
	return openPath(unix.AT_FDCWD, path, 0)
}

// prepare opens the files that the container's first process inherits. The returned function closes this process's
// copies, and is safe to call more than once.
func (c *container) prepare() (func(), error) {
	var open []*os.File
	closeAll := func() {
		for _, f := range open {
			f.Close()
		}
		open = nil
	}
	var err error
	take := func(f *os.File, failed error) *os.File {
		if failed != nil {
			err = errors.Join(err, failed)
			return nil
		}
		open = append(open, f)
		return f
	}
	var stdin, stdout, stderr *os.File
	if c.task.Terminal != nil || c.task.Streams {
		theirs, failed := c.openStreams()
		for _, f := range theirs {
			take(f, nil)
		}
		if err = failed; err == nil {
			stdin, stdout, stderr = theirs[0], theirs[1], theirs[2]
		}
	} else {
		stdin = take(emptyStdin(c.task.OpenStdin))
		stdout = take(c.output(c.task.Stdout))
		stderr = take(c.output(c.task.Stderr))
	}
	program := take(os.Open("/proc/self/exe"))
	ours, theirs, failed := newInitConn()
	take(theirs, failed)
	if err != nil {
		return closeAll, err
	}
	c.conn = ours
	c.process = &libcontainer.Process{
		Init:             true,
		Args:             initArgs(c.task),
		Env:              c.task.Env,
		UID:              c.task.UID,
		GID:              c.task.GID,
		AdditionalGroups: c.task.Groups,
		Cwd:              c.task.Dir,
		Stdin:            stdin,
		Stdout:           stdout,
		Stderr:           stderr,
		ExtraFiles:       []*os.File{program, theirs},
		// Set the log level to "info" (4 in logrus), as in this process. Otherwise the container's setup process sends
		// two dozen log lines, which are only discarded.
		LogLevel: "4",
	}
	c.reap = c.process.Wait
	return closeAll, nil
}

// awaitExec waits until the first process has executed the command.
func (c *container) awaitExec() error {
	switch kind, value, ok := c.conn.next(); {
	case !ok && c.task.First: // no report is expected, because the first process has become the command
		return nil
	case !ok:
		return errors.New("the container exited before its command started")
	case kind == 'N':
		return fmt.Errorf("join the namespaces of its parent %s: %w", c.task.Parent.ID, unix.Errno(value))
	case kind == 'D':
		return fmt.Errorf("working directory %q: %w", c.task.Dir, unix.Errno(value))
	case kind == 'I':
		return fmt.Errorf("become user %d: %w", c.task.UID, unix.Errno(value))
	case kind == 'E':
		return fmt.Errorf("exec %q: %w", c.task.Path, unix.Errno(value))
	case kind == 'F':
		return fmt.Errorf("apply the seccomp filter: %w", unix.Errno(value))
	case kind == 'L':
		return fmt.Errorf("set the container's rlimits: %w", unix.Errno(value))
	}
	return nil
}

// wait blocks until the container's command exits and returns the result.
func (c *container) wait() *state.ExitRecord {
	// If the task is still running after a second, return the memory used during the start to the OS.
	settled := time.AfterFunc(time.Second, debug.FreeOSMemory)
	defer settled.Stop()
	ended := &state.ExitRecord{Signal: int(unix.SIGKILL)}
	seen := false
	for {
		kind, value, ok := c.conn.next()
		if !ok {
			break
		}
		if kind == 'X' {
			ended.Code, ended.Signal = exitStatus(unix.WaitStatus(value))
			seen = true
		}
	}
	// EOF on the socket means that the container's first process has exited, which terminates all its other processes.
	left, err := c.reap()
	if !seen && left != nil {
		if status, ok := left.Sys().(syscall.WaitStatus); ok {
			ended.Code, ended.Signal = exitStatus(unix.WaitStatus(status))
		}
	} else if !seen {
		ended.Failed = fmt.Sprintf("failed to observe the container's exit: %v", err)
	}
	return ended
}

// fail cleans up after a failed start and records the cause.
func (c *container) fail(cause error) error {
	if c.task == nil { // task.json could not be read
		return cause
	}
	until := time.Now().Add(10 * time.Second)
	if err := state.Kill(c.task.Cgroup); err != nil {
		return errors.Join(cause, err)
	}
	err := c.saveSetupOutput()
	err = errors.Join(err, c.dir.WriteExit(&state.ExitRecord{Code: 127, Failed: oneLine(cause), At: time.Now()}))
	err = errors.Join(err, state.RemoveCgroups(c.task.Cgroup, until))
	if p := c.task.Parent; p != nil && !p.Alive() {
		state.PruneCgroups(filepath.Dir(c.task.Cgroup), c.task.Home)
	}
	return err
}

func oneLine(err error) string {
	return strings.Join(strings.Fields(err.Error()), " ")
}

// emptyStdin returns /dev/null, or a pipe that never returns EOF because its only descriptor can also write.
func emptyStdin(keepOpen bool) (*os.File, error) {
	if !keepOpen {
		return os.Open(os.DevNull)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer w.Close()
	return os.OpenFile(beneath.Name(r), os.O_RDWR, 0)
}
