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

// joinParent configures a nested container to share its parent's namespaces, and prepares the parent's cgroup for child
// cgroups. The network namespace is not included, because it is joined by path. The returned function closes the
// namespace files.
func joinParent(config *configs.Config, task *state.Task) (func(), error) {
	var open []*os.File
	release := func() {
		for _, f := range open {
			f.Close()
		}
	}
	if err := state.EnableChildren(filepath.Dir(task.Cgroup)); err != nil {
		return release, err
	}
	shared := map[configs.NamespaceType]string{}
	if task.Hostname == "" { // only a container with its own network has its own host name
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
		if sameNamespace(path, "/proc/self/ns/"+name) {
			config.Namespaces.Remove(kind) // the parent uses the host's namespace
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return release, fmt.Errorf("join its parent %s: %w", task.Parent.ID, err)
		}
		open = append(open, f)
		config.Namespaces.Add(kind, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()))
	}
	if !task.Parent.Alive() { // the PID may have been reused
		return release, unix.ESRCH
	}
	return release, nil
}

// sameNamespace reports whether two files in /proc/PID/ns refer to the same namespace.
func sameNamespace(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// mountParentShm mounts the parent container's /dev/shm, for a container that shares its parent's IPC. A mount can be
// cloned only from inside its own mount namespace, so a thread has to enter the parent's namespace.
func (s *stager) mountParentShm(parent *state.Parent, target string) {
	if s.err != nil {
		return
	}
	tree, err := copyMount(parent.PID, "/dev/shm")
	if err != nil {
		s.recordError(err, "shared memory of its parent %s", parent.ID)
		return
	}
	defer unix.Close(tree)
	s.recordError(unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH), "mount /dev/shm of its parent")
}

// copyMount returns a detached clone of the mount at path in the mount namespace of process pid.
func copyMount(pid int, path string) (int, error) {
	type result struct {
		fd  int
		err error
	}
	done := make(chan result)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread is discarded instead of being reused
		fd, err := copyMountThere(pid, path)
		done <- result{fd, err}
	}()
	r := <-done
	return r.fd, r.err
}

func copyMountThere(pid int, path string) (int, error) {
	if err := enterMountNamespace(pid); err != nil {
		return -1, err
	}
	return unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_SYMLINK_NOFOLLOW)
}

// enterMountNamespace moves the calling thread, which must be locked, into the mount namespace of a process.
func enterMountNamespace(pid int) error {
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(pidfd)
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	return unix.Setns(pidfd, unix.CLONE_NEWNS)
}

// killRemaining kills the processes that are still running after a container's first process has exited. These can be
// the processes of nested containers, or processes that a debug container started.
func (c *container) killRemaining() error {
	if !c.task.Debug && !c.task.Rights.ParentPIDs && !c.task.Rights.HostPIDs && !state.HasChildCgroups(c.started.Cgroups) {
		return nil
	}
	if err := state.KillAll(c.task.Cgroup, time.Now().Add(5*time.Second)); err != nil {
		return err
	}
	for c.task.Debug { // reap orphans: the parent's PID namespace cannot exit while it contains zombies
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil && err != unix.EINTR {
			break
		}
	}
	return nil
}
