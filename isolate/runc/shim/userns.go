//go:build cgo

package shim

// #include <sys/types.h>
// pid_t muster_idle_user(void);
import "C"

import (
	"errors"
	"fmt"
	"os"

	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// openUserNamespace opens the user namespace for a container. A nested container uses its parent's namespace, and any
// other container gets a new namespace. It returns nil if the container runs in the host's user namespace.
func openUserNamespace(task *state.Task) (*os.File, error) {
	if task.Users == 0 {
		return nil, nil
	}
	if p := task.Parent; p != nil {
		f, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", p.PID))
		if err == nil && !p.Alive() { // the PID may have been reused
			f.Close()
			err = unix.ESRCH
		}
		if err != nil {
			return nil, fmt.Errorf("join its parent %s: %w", p.ID, err)
		}
		return f, nil
	}
	// Creating a namespace requires a process. The namespace then exists for as long as a descriptor for it is open.
	idle := int(C.muster_idle_user())
	if idle < 0 {
		return nil, fmt.Errorf("create a user namespace (sysctl user.max_user_namespaces): %w", unix.Errno(-idle))
	}
	defer func() {
		_ = unix.Kill(idle, unix.SIGKILL) // the process is our child, so its PID stays valid until we reap it
		_, _ = unix.Wait4(idle, nil, 0, nil)
	}()
	ids := fmt.Appendf(nil, "0 %d %d", task.Users, state.UserRange)
	for _, name := range []string{"uid_map", "gid_map"} {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/%s", idle, name), ids, 0); err != nil {
			return nil, fmt.Errorf("user namespace: %w", err)
		}
	}
	return os.Open(fmt.Sprintf("/proc/%d/ns/user", idle))
}

// configureUserNamespace makes the container run in the given user namespace.
func configureUserNamespace(config *configs.Config, task *state.Task, users *os.File) {
	config.Namespaces.Add(configs.NEWUSER, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), users.Fd()))
	ids := []configs.IDMap{{HostID: int64(task.Users), Size: state.UserRange}}
	config.UIDMappings, config.GIDMappings = ids, ids
}

// publicDir is a directory that every user can access, and that is used as a mount point for the container's root.
// Hiding its contents is harmless, because this process no longer needs them once the root is built.
const publicDir = "/run"

// reachableRoot returns a path to the container's root that the container's root user can reach. In a user namespace,
// that user is unprivileged on the host and cannot traverse the node's directory.
func (s *stager) reachableRoot() string {
	if s.users == nil {
		return s.root
	}
	if s.err == nil {
		s.recordError(unix.Mount(s.root, publicDir, "", unix.MS_BIND|unix.MS_REC, ""), "mount the container's root on %s", publicDir)
	}
	return publicDir
}

// shiftOwner changes the owner of a file that was created for the container to the corresponding IDs in the container's
// user namespace.
func (s *stager) shiftOwner(path string) {
	if s.err != nil || s.users == nil {
		return
	}
	var f unix.Stat_t
	err := unix.Lstat(path, &f)
	if err == nil && f.Uid < state.UserRange && f.Gid < state.UserRange { // higher IDs are already shifted
		err = os.Lchown(path, s.rootID+int(f.Uid), s.rootID+int(f.Gid))
	}
	s.recordError(err, "give %s to the container", path)
}

// openPorts lets the container listen on ports below 1024 in its own network namespace. The container's capabilities
// are not enough for that, because the network namespace is owned by the host's user namespace.
func (s *stager) openPorts(netns string) {
	if s.err != nil || s.users == nil || netns == "" {
		return
	}
	var err error
	enterErr := inNetns(netns, func() { err = os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0) })
	s.recordError(errors.Join(enterErr, err), "network namespace %s", netns)
}

// idMappedView mounts dir on a scratch directory with the container's ID mapping, and returns that directory.
func (s *stager) idMappedView(dir string) string {
	at := s.scratch()
	if s.err != nil {
		return at
	}
	source, err := openPath(unix.AT_FDCWD, dir, 0)
	if err == nil {
		err = bindFile(source, state.Mount{Source: dir}, s.users, at)
		source.Close()
	}
	s.recordError(err, "image")
	return at
}
