package files

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"

	"golang.org/x/sys/unix"

	"muster/node/api"
)

// errOutside means that a symlink points outside its sandbox.
var errOutside = errors.New("path leads out of the sandbox")

// openWithin opens a file or directory under dir, given its relative path. The kernel confines path resolution,
// including symlinks, to dir, so a task cannot escape by changing files concurrently. Other file types are rejected
// before they are opened, because opening a device can have side effects and opening a FIFO blocks. The open flags in
// restrict apply to the last element of the path.
func openWithin(dir, inside, name string, restrict uint64) (*os.File, fs.FileInfo, error) {
	root, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fileError(name, err)
	}
	defer unix.Close(root)
	node, err := resolve(root, inside, restrict)
	if err != nil {
		return nil, nil, fileError(name, err)
	}
	defer unix.Close(node)
	var st unix.Stat_t
	if err := unix.Fstat(node, &st); err != nil {
		return nil, nil, fileError(name, err)
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return nil, nil, api.Errorf(http.StatusBadRequest, "'%s' is neither a file nor a directory.", name)
	}
	if restrict == unix.O_NOFOLLOW && st.Mode&unix.S_IFMT == unix.S_IFREG && st.Nlink > 1 {
		return nil, nil, api.Errorf(http.StatusForbidden, "Viewers may not read '%s', which is a hard link.", name)
	}
	fd, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", node), unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, nil, fileError(name, err)
	}
	file := os.NewFile(uintptr(fd), name)
	info, err := file.Stat()
	if err != nil {
		return nil, nil, errors.Join(fileError(name, err), file.Close())
	}
	return file, info, nil
}

// resolve returns an O_PATH descriptor for a path relative to root.
func resolve(root int, inside string, restrict uint64) (int, error) {
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_MAGICLINKS}
	how.Flags |= restrict
	for range 16 {
		fd, err := unix.Openat2(root, inside, &how)
		switch {
		case errors.Is(err, unix.EXDEV):
			return -1, errOutside
		case !errors.Is(err, unix.EAGAIN): // EAGAIN means that a concurrent rename interfered
			return fd, err
		}
	}
	return -1, unix.EAGAIN
}
