//go:build cgo

package shim

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	securejoin "github.com/cyphar/filepath-securejoin"
	pathrs "github.com/cyphar/filepath-securejoin/pathrs-lite"
	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
	"muster/isolate/runc/state"
)

// mountBase is a host directory in which mount points are created. Other tasks may share the directory and create
// symlinks in it concurrently. Such a symlink cannot redirect a mount to a place outside the directory.
type mountBase struct {
	dir   string
	root  bool     // dir is the container's root, so symlinks resolve as they will in the container
	users *os.File // the container's user namespace; nil if it uses the host's
}

// mountSandboxVolumes mounts the volumes whose targets are inside the sandbox.
func (s *stager) mountSandboxVolumes(task *state.Task) {
	if s.err != nil || len(task.Inside) == 0 {
		return
	}
	sandbox, err := s.openDir(task.Sandbox)
	if err != nil {
		s.recordError(err, "sandbox")
		return
	}
	defer sandbox.Close()
	for _, m := range task.Inside {
		s.volume(task, m, mountBase{dir: beneath.Name(sandbox), users: s.users})
	}
}

// mountOtherVolumes mounts the volumes whose targets are outside the sandbox. If a volume is mounted inside another
// volume, its target path is resolved within the outer volume. Otherwise a task that shares the outer volume could
// redirect the inner mount with a symlink.
func (s *stager) mountOtherVolumes(task *state.Task) {
	root := mountBase{dir: s.root, root: true, users: s.users}
	for n, m := range task.Last {
		outer := ""
		for _, o := range task.Last[:n] {
			if isWithin(m.Target, o.Target) && len(o.Target) > len(outer) {
				outer = o.Target
			}
		}
		if outer == "" || s.err != nil {
			s.volume(task, m, root)
			continue
		}
		dir, err := root.open(outer)
		if err != nil {
			s.recordError(err, "volume at %s", outer)
			return
		}
		inner := m
		inner.Target = strings.TrimPrefix(m.Target, outer+"/")
		s.volume(task, inner, mountBase{dir: beneath.Name(dir), users: s.users})
		dir.Close()
	}
}

// volume mounts a volume below a base directory. The mount is created detached and then attached by file descriptor, so
// that no path is resolved twice.
func (s *stager) volume(task *state.Task, m state.Mount, p mountBase) {
	if s.err != nil {
		return
	}
	s.recordError(s.attach(task, m, p), "volume at %s", m.Target)
}

func (s *stager) attach(task *state.Task, m state.Mount, p mountBase) error {
	source, err := s.source(task, m)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	hidden, err := hiddenIn(source, m, task.Hidden)
	if err != nil {
		return err
	}
	if !m.CoverLink || !p.hasEntry(m.Target) {
		if err := p.makeMountPoint(m.Target, info.IsDir()); err != nil {
			return fmt.Errorf("mount point: %w", err)
		}
	}
	if p.users != nil && m.Within == task.Sandbox {
		inner, err := s.mountedIn(task.Sandbox, source)
		if err != nil {
			return err
		}
		if inner { // the source is a volume in the sandbox, which is already ID-mapped
			p.users = nil
		}
	}
	return s.mountBelow(p, source, m, m.Target, hidden)
}

// mountedIn reports whether file is on a different mount than dir.
func (s *stager) mountedIn(dir string, file *os.File) (bool, error) {
	d, err := s.openDir(dir)
	if err != nil {
		return false, err
	}
	defer d.Close()
	var of [2]unix.Statx_t
	for i, f := range []*os.File{d, file} {
		if err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &of[i]); err != nil {
			return false, &fs.PathError{Op: "statx", Path: f.Name(), Err: err}
		}
	}
	return of[0].Mnt_id != of[1].Mnt_id, nil
}

// source opens the source of a mount. If the source is an image, a tmpfs or a secret, it is created first.
func (s *stager) source(task *state.Task, m state.Mount) (*os.File, error) {
	path := m.Source
	switch {
	case m.Image != nil:
		path = s.scratch()
		s.overlay(m.Image, path, unix.MS_NOSUID|unix.MS_NODEV)
	case m.Memory != nil:
		path = s.scratch()
		options, flags := strings.ReplaceAll(*m.Memory, ",noexec", ""), uintptr(0)
		if options != *m.Memory {
			flags = unix.MS_NOEXEC
		}
		s.mount("tmpfs", path, flags, options)
		s.shiftOwner(path)
	case isPersistentConfig(task, m):
		path = s.persistentConfig(task, m)
	case m.Secret:
		path = s.memoryFiles(task.Private.Files[m.Source])
	case m.Within != "":
		return s.openWithin(m.Within, m.Source)
	}
	if s.err != nil {
		return nil, s.err
	}
	return openPath(unix.AT_FDCWD, path, 0)
}

// scratch creates a temporary directory that the container cannot see.
func (s *stager) scratch() string {
	s.volumes++
	dir := filepath.Join(filepath.Dir(s.root), "volume-"+strconv.Itoa(s.volumes))
	if s.err == nil {
		s.recordError(os.Mkdir(dir, 0o700), "scratch")
	}
	return dir
}

// openPath opens path with O_PATH, for use in mount calls.
func openPath(dir int, path string, resolve uint64) (*os.File, error) {
	return openPathWithFlags(dir, path, resolve, 0)
}

func openPathWithFlags(dir int, path string, resolve, flags uint64) (*os.File, error) {
	fd, err := unix.Openat2(dir, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC | flags, Resolve: resolve})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// openWithin opens path, which is inside dir, without following symlinks that lead out of dir.
func (s *stager) openWithin(dir, path string) (*os.File, error) {
	below, err := filepath.Rel(dir, path)
	if err != nil {
		return nil, err
	}
	root, err := s.openDir(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	resolve := uint64(unix.RESOLVE_BENEATH | unix.RESOLVE_NO_MAGICLINKS)
	if dir == "/" {
		resolve = unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS // absolute symlinks cannot escape /
	}
	file, err := openPath(int(root.Fd()), below, resolve)
	if errors.Is(err, unix.EXDEV) {
		return nil, fmt.Errorf("a symbolic link in %s points outside %s", path, dir)
	}
	return file, err
}

// openDir opens a host directory. If the directory is inside the top-level sandbox, no symlinks below the sandbox are
// followed.
func (s *stager) openDir(dir string) (*os.File, error) {
	if s.outer != "" && isWithin(dir, s.outer) {
		return beneath.Open(s.outer, dir)
	}
	return openPath(unix.AT_FDCWD, dir, 0)
}

// makeMountPoint creates a mount point unless it exists.
func (p mountBase) makeMountPoint(target string, dir bool) error {
	if !p.root {
		return p.makeBeneath(target, dir)
	}
	on, err := mountPoint(p.dir, target, dir)
	if errors.Is(err, unix.EROFS) {
		return fmt.Errorf("the path does not exist and cannot be created in a read-only directory: %w", err)
	}
	if err != nil {
		return err
	}
	return on.Close()
}

// mountPoint opens a mount point, resolving its path as a container with the given root would. If the mount point is
// missing, it creates a directory or an empty file. It never follows a symlink out of the root. This holds even if the
// image has a link into the sandbox, where other tasks can create symlinks concurrently.
func mountPoint(root, path string, dir bool) (*os.File, error) {
	full, err := securejoin.SecureJoin(root, path) // also resolves dangling symlinks
	if err != nil {
		return nil, err
	}
	below, err := filepath.Rel(root, full)
	if err != nil {
		return nil, err
	}
	top, err := openPath(unix.AT_FDCWD, root, 0)
	if err != nil {
		return nil, err
	}
	defer top.Close()
	on, err := openPath(int(top.Fd()), below, unix.RESOLVE_IN_ROOT|unix.RESOLVE_NO_MAGICLINKS)
	if !errors.Is(err, fs.ErrNotExist) {
		return on, err
	}
	if dir {
		return pathrs.MkdirAllHandle(top, below, 0o755)
	}
	parent, err := pathrs.MkdirAllHandle(top, filepath.Dir(below), 0o755)
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	fd, err := unix.Openat(int(parent.Fd()), filepath.Base(below), unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return nil, &fs.PathError{Op: "make", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

func (p mountBase) makeBeneath(target string, dir bool) error {
	root, err := os.OpenRoot(p.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if dir {
		return root.MkdirAll(target, 0o755)
	}
	if err := root.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	f, err := root.OpenFile(target, os.O_CREATE|os.O_RDONLY|unix.O_NONBLOCK, 0o644) // opening a FIFO would otherwise block
	if err != nil {
		return err
	}
	return f.Close()
}

// hasEntry reports whether target exists, if only as a dangling symlink.
func (p mountBase) hasEntry(target string) bool {
	f, err := p.openWithFlags(target, unix.O_NOFOLLOW)
	if err != nil {
		return false
	}
	f.Close()
	return true
}

func (p mountBase) open(target string) (*os.File, error) { return p.openWithFlags(target, 0) }

func (p mountBase) openWithFlags(target string, flags uint64) (*os.File, error) {
	root, err := openPath(unix.AT_FDCWD, p.dir, 0)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	resolve := uint64(unix.RESOLVE_BENEATH | unix.RESOLVE_NO_MAGICLINKS)
	if p.root {
		resolve = unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS
	}
	return openPathWithFlags(int(root.Fd()), target, resolve, flags)
}

// checkMountPoint rejects a mount point that a symlink has redirected to the container's root or to its /dev. The shim
// and libcontainer resolve paths in both on the host, so they would follow a task's symlinks to the host's files.
// target is the path that the task has declared.
func (s *stager) checkMountPoint(path, target string) error {
	at, err := os.Stat(path)
	if err != nil {
		return err
	}
	for _, name := range []string{"/", "/dev"} {
		reserved, err := os.Lstat(filepath.Join(s.root, name))
		if err == nil && os.SameFile(at, reserved) {
			return fmt.Errorf("a symbolic link leads to %s, which is reserved for the container", name)
		}
		if err := ignoreAbsent(err); err != nil { // a root without an image gets its /dev later
			return err
		}
	}
	return s.checkKernelDirs(path, target)
}

// checkKernelDirs rejects a mount point that a symlink has redirected into /proc, /sys or /dev, except for /dev/shm.
// libcontainer trusts the files there. For example, it masks parts of /proc with /dev/null.
func (s *stager) checkKernelDirs(path, target string) error {
	root, rootErr := realPath(s.root)
	at, err := realPath(path)
	if err := errors.Join(rootErr, err); err != nil {
		return err
	}
	for _, dir := range []string{"/proc", "/sys", "/dev"} {
		declared := isWithin(target, dir) // by a GPU driver; the volume step rejects such targets
		if isWithin(at, root+dir) && !isWithin(at, root+"/dev/shm") && !declared {
			return fmt.Errorf("a symbolic link leads into %s, which is reserved for the container", dir)
		}
	}
	return nil
}

// realPath returns the kernel's name for a path. If the path names a file descriptor, no directory is looked up again.
func realPath(path string) (string, error) {
	f, err := openPath(unix.AT_FDCWD, path, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return os.Readlink(beneath.Name(f))
}

// mountBelow mounts source on target, with the options of the given Mount, and masks the hidden paths in it.
func (s *stager) mountBelow(p mountBase, source *os.File, m state.Mount, target string, hidden []string) error {
	var flags uint64
	if m.CoverLink {
		flags = unix.O_NOFOLLOW
	}
	on, err := p.openWithFlags(target, flags)
	if err != nil {
		return err
	}
	defer on.Close()
	if err := s.checkMountPoint(beneath.Name(on), m.Target); err != nil {
		return err
	}
	tree, err := state.CopyMount(int(source.Fd()), m, p.users)
	if err != nil {
		return err
	}
	mounted := os.NewFile(uintptr(tree), target)
	defer mounted.Close()
	if err := unix.MoveMount(tree, "", int(on.Fd()), "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH); err != nil {
		return fmt.Errorf("mount %s: %w", m.Source, err)
	}
	// Start from the mount itself. If target contains a symlink, it may now lead somewhere else.
	inside := mountBase{dir: beneath.Name(mounted), root: true, users: p.users}
	for _, below := range hidden {
		if err := s.cover(inside, below); err != nil {
			return fmt.Errorf("mask hidden paths: %w", err)
		}
	}
	return nil
}
