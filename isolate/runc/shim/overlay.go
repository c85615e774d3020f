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

// mountImageRoot mounts the task's image as its root, and creates the directories that every container needs.
func (s *stager) mountImageRoot(task *state.Task) {
	flags := uintptr(unix.MS_NODEV)
	if task.Rights.Privileged {
		flags = 0
	}
	if task.Root.Persistent {
		s.initVolumesFromImage(task)
		s.overlay(task.Root, s.root, flags)
	} else {
		s.overlay(task.Root, s.root, flags)
		s.initVolumes(task)
	}
	if s.err != nil {
		return
	}
	s.links = true
	for _, dir := range []string{"proc", "sys", "dev"} {
		// Reject a symlink at this path, because libcontainer would resolve it on the host.
		if info, err := os.Lstat(filepath.Join(s.root, dir)); err == nil && !info.IsDir() {
			s.err = fmt.Errorf("the image's /%s is not a directory", dir)
			return
		}
		s.mkdir("/" + dir)
	}
	if _, err := os.Lstat(filepath.Join(s.root, "tmp")); errors.Is(err, os.ErrNotExist) {
		s.recordError(os.Chmod(s.mkdir("/tmp"), 0o777|os.ModeSticky), "make /tmp")
	}
	s.shiftOwner(s.mkdir(task.Dir))
	s.addRuntimeFiles(task)
	if !task.Root.ReadOnly {
		return
	}
	for _, dir := range task.Root.Writable { // each needs its own mount, because the root mount will be read-only
		if at := s.mkdir(dir); s.err == nil && at != s.root {
			s.recordError(unix.Mount(at, at, "", unix.MS_BIND, ""), "volume of the image at %s", dir)
		}
	}
}

// addRuntimeFiles creates the files that images expect the container runtime to provide. Older JVMs need /etc/mtab to
// find file systems, and scripts check for /.dockerenv to detect that they run in a container.
func (s *stager) addRuntimeFiles(task *state.Task) {
	mtab := filepath.Join(s.mkdir("/etc"), "mtab")
	if s.err != nil {
		return
	}
	if err := os.Symlink("/proc/mounts", mtab); !errors.Is(err, os.ErrExist) {
		s.recordError(err, "make /etc/mtab")
	}
	if task.Docker {
		path := filepath.Join(s.root, ".dockerenv")
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755)
		if err == nil {
			err = f.Close()
			s.shiftOwner(path)
		}
		if !errors.Is(err, os.ErrExist) {
			s.recordError(err, "make /.dockerenv")
		}
	}
}

// overlay mounts an image on target. If the container's writes are discarded when it is destroyed, it uses the
// overlayfs option "volatile", which skips syncs.
func (s *stager) overlay(r *state.Root, target string, flags uintptr) {
	if s.err != nil {
		return
	}
	parent, layers := relativeToCommonParent(r.Layers)
	if s.users != nil {
		parent = s.idMappedView(parent)
	}
	options := ""
	switch {
	case r.Scratch == "":
		flags |= unix.MS_RDONLY
		layers = append(layers, s.emptyDir()) // overlayfs needs at least two layers
	case r.Persistent:
		options = s.preparePersistentLayer(r.Scratch)
	default:
		upper, work := filepath.Join(r.Scratch, "upper"), filepath.Join(r.Scratch, "work")
		for _, dir := range []string{upper, work} {
			// Remove leftovers of a start that was interrupted before the command ran.
			s.recordError(errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)), "image: scratch")
		}
		s.shiftOwner(upper)
		options = ",upperdir=" + escapeOverlayPath(upper) + ",workdir=" + escapeOverlayPath(work) + ",volatile"
	}
	if s.err != nil {
		return
	}
	options = "lowerdir=" + strings.Join(layers, ":") + options
	if len(options) >= os.Getpagesize() {
		s.err = fmt.Errorf("the image has too many layers: %d", len(r.Layers))
		return
	}
	// Layer paths are relative to their common parent, because mount options are limited to one page.
	s.recordError(os.Chdir(parent), "image")
	if s.err == nil {
		err := unix.Mount("overlay", target, "overlay", flags, options)
		if errors.Is(err, unix.EINVAL) && r.Scratch != "" && onOverlay(r.Scratch) {
			err = errors.New("the node's data directory is on overlayfs, which cannot hold another overlay mount: set dir to a path on another file system")
		}
		s.recordError(err, "mount image on %s", target)
		s.recordError(os.Chdir("/"), "image")
	}
}

func onOverlay(dir string) bool {
	var s unix.Statfs_t
	return unix.Statfs(dir, &s) == nil && s.Type == unix.OVERLAYFS_SUPER_MAGIC
}

// emptyDir returns the path of an empty directory.
func (s *stager) emptyDir() string {
	dir := filepath.Join(filepath.Dir(s.root), "empty")
	s.recordError(os.MkdirAll(dir, 0o755), "image")
	return dir
}

// relativeToCommonParent returns the common parent of dirs, and their escaped paths relative to it.
func relativeToCommonParent(dirs []string) (parent string, names []string) {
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
		names = append(names, escapeOverlayPath(strings.TrimPrefix(strings.TrimPrefix(dir, parent), "/")))
	}
	return parent, names
}

// escapeOverlayPath escapes a path for use in overlayfs mount options.
func escapeOverlayPath(path string) string {
	return strings.NewReplacer(`\`, `\\`, `:`, `\:`, `,`, `\,`).Replace(path)
}
