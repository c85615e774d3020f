package runc

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/fsuser"
	"muster/isolate/runc/state"
)

// canUseUserNamespace reports whether a container with these rights can run in a user namespace.
func canUseUserNamespace(r *state.Privileges) bool {
	return !r.HostPIDs && !r.HostIPC && !r.Privileged
}

// firstHostID returns the start of the host ID range for a container's user namespace. It is derived from the container
// ID and lies above the IDs of regular users and services. Two containers get the same range with a chance of about 1
// in 65,000.
func firstHostID(id isolate.ID) uint32 {
	const first, last = 1 << 4, 1<<16 - 2 // the very last range includes the kernel's invalid ID, -1
	h := fnv.New32a()
	_, _ = io.WriteString(h, string(id)) // writing to a hash never fails
	return (first + h.Sum32()%(last-first)) * state.UserRange
}

// commandUser returns the user that the command runs as.
func commandUser(spec isolate.Spec) (*user.ExecUser, error) {
	if spec.Root != nil && spec.Root.User != nil {
		u := spec.Root.User
		return &user.ExecUser{Uid: u.UID, Gid: u.GID, Sgids: u.Groups}, nil
	}
	return lookupUser(spec.User)
}

// lookupUser looks up a user by name or ID in the host's user database.
func lookupUser(name string) (*user.ExecUser, error) {
	who, err := fsuser.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	return &user.ExecUser{Uid: who.UID, Gid: who.GID, Sgids: who.Groups}, nil
}

// supplementaryGroups returns a process's supplementary groups. Where setgid programs work, they include the primary
// group, as in Docker. Otherwise such a program would shed that group, and read the files that deny access to it.
func supplementaryGroups(who *user.ExecUser, r *state.Privileges) []int {
	setgidWorks := r.NewPrivileges || r.Privileged
	if !setgidWorks || slices.Contains(who.Sgids, who.Gid) {
		return who.Sgids
	}
	return append([]int{who.Gid}, who.Sgids...)
}

// chownSandbox makes the given user the owner of the sandbox.
func chownSandbox(spec isolate.Spec, who *user.ExecUser) error {
	if !filepath.IsAbs(spec.Sandbox) {
		return fmt.Errorf("%w: sandbox %q is not an absolute path", isolate.ErrStart, spec.Sandbox)
	}
	return spec.ChownSandbox(who.Uid, who.Gid)
}

// chownDirs makes a container's user the owner of the given host directories.
func chownDirs(dirs []string, uid, gid int) error {
	for _, dir := range dirs {
		d, err := os.OpenFile(dir, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_DIRECTORY, 0)
		if err == nil {
			err = errors.Join(d.Chown(uid, gid), d.Close())
		}
		if err != nil {
			return fmt.Errorf("change the owner of a volume to user %d: %w", uid, err)
		}
	}
	return nil
}
