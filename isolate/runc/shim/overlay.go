//go:build cgo

package shim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// image mounts the root that task has of its own, and makes in it what every
// container needs.
func (s *stager) image(task *state.Task) {
	flags := uintptr(unix.MS_NODEV)
	if task.Rights.Privileged {
		flags = 0
	}
	s.overlay(task.Root, s.root, flags)
	if s.err != nil {
		return
	}
	s.links = true
	for _, dir := range []string{"proc", "sys", "dev"} {
		// libcontainer would follow a link there on the host.
		if info, err := os.Lstat(filepath.Join(s.root, dir)); err == nil && !info.IsDir() {
			s.err = fmt.Errorf("the image's /%s is no directory", dir)
			return
		}
		s.mkdir("/" + dir)
	}
	if _, err := os.Lstat(filepath.Join(s.root, "tmp")); errors.Is(err, os.ErrNotExist) {
		s.failed(os.Chmod(s.mkdir("/tmp"), 0o777|os.ModeSticky), "make /tmp")
	}
	s.give(s.mkdir(task.Dir))
	s.expected(task)
	if !task.Root.ReadOnly {
		return
	}
	for _, dir := range task.Root.Writable { // a mount of its own: that of the root will be read-only
		if at := s.mkdir(dir); s.err == nil && at != s.root {
			s.failed(unix.Mount(at, at, "", unix.MS_BIND, ""), "volume of the image at %s", dir)
		}
	}
}

// expected makes what images leave to who runs them: the list of mounts, without which older Javas know no disk, and the
// file by which scripts know that they are in one of Docker's containers.
func (s *stager) expected(task *state.Task) {
	mtab := filepath.Join(s.mkdir("/etc"), "mtab")
	if s.err != nil {
		return
	}
	if err := os.Symlink("/proc/mounts", mtab); !errors.Is(err, os.ErrExist) {
		s.failed(err, "make /etc/mtab")
	}
	if task.Docker {
		path := filepath.Join(s.root, ".dockerenv")
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755)
		if err == nil {
			err = f.Close()
			s.give(path)
		}
		if !errors.Is(err, os.ErrExist) {
			s.failed(err, "make /.dockerenv")
		}
	}
}

// overlay mounts an image on target. What the container writes is lost with it
// and need not be on disk when the container ends, hence volatile.
func (s *stager) overlay(r *state.Root, target string, flags uintptr) {
	if s.err != nil {
		return
	}
	parent, layers := relative(r.Layers)
	if s.users != nil {
		parent = s.owned(parent)
	}
	options := ""
	if r.Scratch == "" {
		flags |= unix.MS_RDONLY
		layers = append(layers, s.empty()) // a single layer is no overlay
	} else {
		upper, work := filepath.Join(r.Scratch, "upper"), filepath.Join(r.Scratch, "work")
		for _, dir := range []string{upper, work} {
			// Of a start that was cut short before its command ran.
			s.failed(errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)), "image: scratch")
		}
		s.give(upper)
		options = ",upperdir=" + escaped(upper) + ",workdir=" + escaped(work) + ",volatile"
	}
	if s.err != nil {
		return
	}
	options = "lowerdir=" + strings.Join(layers, ":") + options
	if len(options) >= os.Getpagesize() {
		s.err = fmt.Errorf("the image has too many layers: %d", len(r.Layers))
		return
	}
	// The layers are named below their common directory: only so much text is taken.
	s.failed(os.Chdir(parent), "image")
	if s.err == nil {
		err := unix.Mount("overlay", target, "overlay", flags, options)
		if errors.Is(err, unix.EINVAL) && r.Scratch != "" && onOverlay(r.Scratch) {
			err = errors.New("the node keeps it on overlayfs, where the kernel mounts none: its operator must have dir on another file system")
		}
		s.failed(err, "mount image on %s", target)
		s.failed(os.Chdir("/"), "image")
	}
}

func onOverlay(dir string) bool {
	var s unix.Statfs_t
	return unix.Statfs(dir, &s) == nil && s.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// empty returns a directory that holds nothing.
func (s *stager) empty() string {
	dir := filepath.Join(filepath.Dir(s.root), "empty")
	s.failed(os.MkdirAll(dir, 0o755), "image")
	return dir
}

// relative names directories below the one that they have in common.
func relative(dirs []string) (parent string, names []string) {
	if len(dirs) == 0 {
		return "/", nil
	}
	parent = filepath.Dir(dirs[0])
	for _, dir := range dirs {
		for parent != "/" && !strings.HasPrefix(dir, parent+"/") {
			parent = filepath.Dir(parent)
		}
	}
	for _, dir := range dirs {
		names = append(names, escaped(strings.TrimPrefix(strings.TrimPrefix(dir, parent), "/")))
	}
	return parent, names
}

// escaped is a path as an option of overlayfs.
func escaped(path string) string {
	return strings.NewReplacer(`\`, `\\`, `:`, `\:`, `,`, `\,`).Replace(path)
}
