package state

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// CopyMount returns a detached clone of the mount that the descriptor source refers to. The clone has the restrictions
// of the given Mount, such as being read-only. If a user namespace is given, the clone is ID-mapped, so that files have
// the same owner IDs in the container as on disk.
func CopyMount(source int, m Mount, users *os.File) (tree int, err error) {
	flags := uint(unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC | unix.AT_EMPTY_PATH)
	if !m.Write || m.Whole {
		flags |= unix.AT_RECURSIVE
	}
	if tree, err = unix.OpenTree(source, "", flags); err != nil {
		return -1, fmt.Errorf("show %s: %w", m.Source, err)
	}
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV}
	if !m.Write {
		attr.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &attr); err != nil {
		unix.Close(tree)
		return -1, fmt.Errorf("protect %s: %w", m.Source, err)
	}
	if users == nil || !m.needsIDMapping() {
		return tree, nil
	}
	attr = unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP, Userns_fd: uint64(users.Fd())}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		unix.Close(tree)
		if errors.Is(err, unix.EINVAL) {
			err = fmt.Errorf("the file system does not support idmapped mounts, which user namespaces require: %w", err)
		}
		return -1, fmt.Errorf("show %s: %w", m.Source, err)
	}
	return tree, nil
}
