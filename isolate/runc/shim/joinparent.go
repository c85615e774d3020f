//go:build cgo

package shim

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// nest lets a container share namespaces of its parent, but for the network's, which has a name, and makes
// room for its cgroups below the parent's. The returned function closes what was opened
// for that.
func nest(config *configs.Config, task *state.Task) (func(), error) {
	var open []*os.File
	release := func() {
		for _, f := range open {
			f.Close()
		}
	}
	if err := state.Branch(filepath.Dir(task.Cgroup)); err != nil {
		return release, err
	}
	shared := map[configs.NamespaceType]string{}
	if task.Hostname == "" { // that goes with a network of its own
		shared[configs.NEWUTS] = "uts"
	}
	if task.Rights.ParentIPC {
		shared[configs.NEWIPC] = "ipc"
	}
	if task.Rights.ParentPIDs {
		shared[configs.NEWPID] = "pid"
	}
	for kind, name := range shared {
		path := fmt.Sprintf("/proc/%d/ns/%s", task.Parent.PID, name)
		if same(path, "/proc/self/ns/"+name) {
			config.Namespaces.Remove(kind) // the host's
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return release, fmt.Errorf("join its parent %s: %w", task.Parent.ID, err)
		}
		open = append(open, f)
		config.Namespaces.Add(kind, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()))
	}
	if !task.Parent.Alive() { // what was opened may be another process's
		return release, unix.ESRCH
	}
	return release, nil
}

// same reports whether two files of /proc/PID/ns are the same namespace.
func same(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// shareMemory shows the parent's /dev/shm, which belongs to the IPC they share. A mount
// can only be copied inside its own namespace, which a thread has to enter for that.
func (s *stager) shareMemory(parent *state.Parent, target string) {
	if s.err != nil {
		return
	}
	tree, err := copyMount(parent.PID, "/dev/shm")
	if err != nil {
		s.failed(err, "shared memory of its parent %s", parent.ID)
		return
	}
	defer unix.Close(tree)
	s.failed(unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH), "mount /dev/shm of its parent")
}

// copyMount returns a copy of what is mounted at path where process pid sees it, not
// mounted anywhere.
func copyMount(pid int, path string) (int, error) {
	type result struct {
		fd  int
		err error
	}
	done := make(chan result)
	go func() {
		runtime.LockOSThread() // for good: the thread ends in the other namespace
		fd, err := copyMountThere(pid, path)
		done <- result{fd, err}
	}()
	r := <-done
	return r.fd, r.err
}

func copyMountThere(pid int, path string) (int, error) {
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return -1, err
	}
	defer unix.Close(pidfd)
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return -1, err
	}
	if err := unix.Setns(pidfd, unix.CLONE_NEWNS); err != nil {
		return -1, err
	}
	return unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_SYMLINK_NOFOLLOW)
}

// endRest kills what a container leaves when its first process has ended: those that
// are nested in it, and of a debug container all that it started.
func (c *container) endRest() error {
	if !c.task.Debug && !c.task.Rights.ParentPIDs && !c.task.Rights.HostPIDs && !state.HasBelow(c.started.Cgroups) {
		return nil
	}
	if err := state.EndAll(c.task.Cgroup, time.Now().Add(5*time.Second)); err != nil {
		return err
	}
	for c.task.Debug { // its parent's processes cannot end while one of theirs waits to be reaped
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil && err != unix.EINTR {
			break
		}
	}
	return nil
}
