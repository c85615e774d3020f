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

// usersOf opens the user namespace that a container is to be in: its parent's, or a new
// one. It returns nil if that is the host's.
func usersOf(task *state.Task) (*os.File, error) {
	if task.Users == 0 {
		return nil, nil
	}
	if p := task.Parent; p != nil {
		f, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", p.PID))
		if err == nil && !p.Alive() { // what was opened may be another process's
			f.Close()
			err = unix.ESRCH
		}
		if err != nil {
			return nil, fmt.Errorf("join its parent %s: %w", p.ID, err)
		}
		return f, nil
	}
	// A namespace is made by a process that enters it, and is there while somebody has it open.
	idle := int(C.muster_idle_user())
	if idle < 0 {
		return nil, fmt.Errorf("make a user namespace (sysctl user.max_user_namespaces): %w", unix.Errno(-idle))
	}
	defer func() {
		_ = unix.Kill(idle, unix.SIGKILL) // our child: it is there until it is waited for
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

// enter has the container be in a user namespace.
func enter(config *configs.Config, task *state.Task, users *os.File) {
	config.Namespaces.Add(configs.NEWUSER, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), users.Fd()))
	ids := []configs.IDMap{{HostID: int64(task.Users), Size: state.UserRange}}
	config.UIDMappings, config.GIDMappings = ids, ids
}

// open is a directory that everybody may enter, and that is of no more use to this process
// once the container's root is made.
const open = "/run"

// reachable mounts the container's root where its own root may go, who is nobody on the way
// through the node's directory.
func (s *stager) reachable() string {
	if s.users == nil {
		return s.root
	}
	if s.err == nil {
		s.failed(unix.Mount(s.root, open, "", unix.MS_BIND|unix.MS_REC, ""), "mount the container's root on %s", open)
	}
	return open
}

// give gives a file that was made for the container to whom of its own users has the
// owner's number.
func (s *stager) give(path string) {
	if s.err != nil || s.users == nil {
		return
	}
	var f unix.Stat_t
	err := unix.Lstat(path, &f)
	if err == nil && f.Uid < state.UserRange && f.Gid < state.UserRange { // else it is theirs
		err = os.Lchown(path, s.first+int(f.Uid), s.first+int(f.Gid))
	}
	s.failed(err, "give %s to the container", path)
}

// openPorts lets the container listen on ports below 1024 of a network of its own, which
// is the host's to rule: its capabilities do not count there.
func (s *stager) openPorts(netns string) {
	if s.err != nil || s.users == nil || netns == "" {
		return
	}
	var err error
	within := within(netns, func() { err = os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0) })
	s.failed(errors.Join(within, err), "network namespace %s", netns)
}

// owned shows a directory of the host, elsewhere, with the container's users as owners.
func (s *stager) owned(dir string) string {
	at := s.scratch()
	if s.err != nil {
		return at
	}
	source, err := openPath(unix.AT_FDCWD, dir, 0)
	if err == nil {
		err = show(source, state.Mount{Source: dir}, s.users, at)
		source.Close()
	}
	s.failed(err, "image")
	return at
}
