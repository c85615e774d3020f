package runc

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/fsuser"
	"muster/isolate/runc/state"
)

// separable tells whether a container can do what it asks for as somebody who is nobody
// on the host.
func separable(r *state.Rights) bool {
	return !r.HostPIDs && !r.HostIPC && !r.Privileged
}

// usersOf chooses a container's range of the host's users, above those that people and
// services have. Two containers in some 65,000 share one.
func usersOf(id isolate.ID) uint32 {
	const first, last = 1 << 4, 1<<16 - 2 // the last range of all ends with the kernel's "nobody at all"
	h := fnv.New32a()
	_, _ = io.WriteString(h, string(id)) // a hash takes all
	return (first + h.Sum32()%(last-first)) * state.UserRange
}

// identity is whom the command runs as.
func identity(spec isolate.Spec) (*user.ExecUser, error) {
	if spec.Root != nil && spec.Root.User != nil {
		u := spec.Root.User
		return &user.ExecUser{Uid: u.UID, Gid: u.GID, Sgids: u.Groups}, nil
	}
	return lookup(spec.User)
}

// lookup finds a user by name or number in the host's database.
func lookup(name string) (*user.ExecUser, error) {
	who, err := fsuser.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	return &user.ExecUser{Uid: who.UID, Gid: who.GID, Sgids: who.Groups}, nil
}

// giveSandbox gives the sandbox to the user.
func giveSandbox(spec isolate.Spec, who *user.ExecUser) error {
	if !filepath.IsAbs(spec.Sandbox) {
		return fmt.Errorf("%w: sandbox %q is no absolute path", isolate.ErrStart, spec.Sandbox)
	}
	return spec.GiveSandbox(who.Uid, who.Gid)
}

// give gives directories of the host to a container's user.
func give(dirs []string, uid, gid int) error {
	for _, dir := range dirs {
		d, err := os.OpenFile(dir, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_DIRECTORY, 0)
		if err == nil {
			err = errors.Join(d.Chown(uid, gid), d.Close())
		}
		if err != nil {
			return fmt.Errorf("give a volume to user %d: %w", uid, err)
		}
	}
	return nil
}
