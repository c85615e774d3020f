package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/pkg/archive"
	"golang.org/x/sys/unix"

	"muster/isolate/lib/nesting"
)

const (
	whiteoutPrefix = ".wh."
	opaqueMarker   = ".wh..wh..opq"
	opaqueXattr    = "trusted.overlay.opaque"
	maxSymlinks    = 40 // limit for resolving one path, as in Linux
)

// overlayLayer is a layer that is being unpacked. The OCI image specification defines a layer as a set of changes to
// all layers below it. However, containerd's unpacker for overlayfs sees only the directory of the new layer.
// overlayLayer covers the two cases in which that is not enough: a whiteout that has the same name as another entry of
// the layer, and a link into a lower layer.
type overlayLayer struct {
	layers    []string        // host directories, uppermost first; the first is this layer
	whiteouts map[string]bool // host paths to hide; the whiteouts are written after all other entries
	admit     archive.Filter
	memory    *pathMemory
	size      int64 // bytes in files; the unpacker would also count a size that a directory claims
}

// applyLayer unpacks a tar stream into root, on top of the layers below (uppermost first), and returns its size.
func applyLayer(ctx context.Context, root string, below []string, r io.Reader, admit archive.Filter) (int64, error) {
	l := &overlayLayer{layers: append([]string{filepath.Clean(root)}, below...), whiteouts: map[string]bool{}, admit: admit}
	var err error
	if l.memory, err = newPathMemory(); err != nil {
		return 0, err
	}
	defer l.memory.release()
	previous := new(tar.Header)
	filter := func(h *tar.Header) (bool, error) {
		// The unpacker retains the headers of all directories to set their times. Each can refer to a megabyte.
		*previous = tar.Header{Name: strings.Clone(previous.Name), ModTime: previous.ModTime, AccessTime: previous.AccessTime}
		previous = h
		if err := nesting.CheckPath(h.Name); err != nil {
			return false, fmt.Errorf("%.100q: %w", h.Name, err)
		}
		if max(len(h.Name), len(h.Linkname)) > unix.PathMax {
			return false, fmt.Errorf("%.100q: %w", h.Name, unix.ENAMETOOLONG)
		}
		if h.Typeflag == tar.TypeReg {
			l.size += h.Size
		}
		if err := l.redirect(h); err != nil {
			return false, err
		}
		return admit(h)
	}
	_, err = archive.Apply(ctx, root, r,
		archive.WithConvertWhiteout(l.intercept), archive.WithParents(below), archive.WithFilter(filter))
	if err != nil {
		return 0, err
	}
	for _, hidden := range slices.Sorted(maps.Keys(l.whiteouts)) {
		if err := l.writeWhiteout(hidden); err != nil {
			return 0, fmt.Errorf("whiteout of %q: %w", strings.TrimPrefix(hidden, l.layers[0]), err)
		}
	}
	return l.size, nil
}

// redirect rewrites the path of an archive entry whose parent directory is a symlink in a lower layer. Without the
// rewrite, the unpacker would create a real directory in this layer, which would hide the symlink. It also checks
// the disk space for the parent directories that the unpacker will create.
func (l *overlayLayer) redirect(h *tar.Header) error {
	dir, base := path.Split(path.Join("/", h.Name))
	if l.countMissingDirs(dir) == 0 {
		return nil // usually the parent directory already exists in this layer
	}
	resolved, _, err := l.resolveDir(dir)
	if err != nil {
		return err
	}
	if resolved != path.Clean(dir) {
		h.Name = path.Join(".", resolved, base)
	}
	for range l.countMissingDirs(resolved) {
		if _, err := l.admit(&tar.Header{Typeflag: tar.TypeDir}); err != nil {
			return err
		}
	}
	return nil
}

// countMissingDirs returns how many elements of a clean path are not directories of this layer. It follows no symlinks,
// because they would lead to the host's files.
func (l *overlayLayer) countMissingDirs(dir string) int {
	at, names := l.layers[0], strings.FieldsFunc(dir, func(r rune) bool { return r == '/' })
	for n, name := range names {
		at += "/" + name
		if info, err := os.Lstat(at); err != nil || !info.IsDir() {
			return len(names) - n
		}
	}
	return 0
}

// intercept processes the archive entries that containerd's unpacker would write incorrectly. The argument at is the
// entry's path on the host.
func (l *overlayLayer) intercept(h *tar.Header, at string) (write bool, err error) {
	if err := l.memory.addEntry(h, at); err != nil {
		return false, err
	}
	dir, base := filepath.Split(at)
	if name, ok := strings.CutPrefix(base, whiteoutPrefix); ok && base != opaqueMarker {
		l.whiteouts[filepath.Join(dir, name)] = true
		return false, nil
	}
	if h.Typeflag != tar.TypeLink || base == opaqueMarker {
		return archive.OverlayConvertWhiteout(h, at)
	}
	targetDir, targetBase := path.Split(path.Join("/", h.Linkname))
	resolved, dirs, err := l.resolveDir(targetDir)
	if err != nil {
		return false, err
	}
	found := l.lookup(dirs, targetBase)
	switch {
	case len(found) == 0:
		return true, nil // the unpacker reports the missing target
	case strings.HasPrefix(found[0], l.layers[0]+"/"):
		h.Linkname = path.Join(".", resolved, targetBase)
		return true, nil
	}
	// The link's target is in a lower layer, which other images share. Copy it, because later entries could
	// change its owner, mode and times through a link.
	if err := os.RemoveAll(at); err != nil {
		return false, err
	}
	return false, l.copyUp(found[0], at)
}

// resolveDir resolves the symlinks in a directory's path as a container would, without ever leaving the image. It
// returns the resolved absolute path and the host directories that overlayfs merges at that path. The list is empty if
// the directory does not exist yet.
func (l *overlayLayer) resolveDir(dir string) (resolved string, merged []string, err error) {
	resolved, stack := "/", [][]string{l.layers}
	for rest, links := strings.Split(dir, "/"), 0; len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		switch name {
		case "", ".":
			continue
		case "..":
			resolved, stack = path.Dir(resolved), stack[:max(1, len(stack)-1)]
			continue
		}
		found := l.lookup(stack[len(stack)-1], name)
		target := ""
		if len(found) > 0 {
			target, _ = os.Readlink(found[0]) // fails for anything but a link
		}
		if target == "" {
			resolved, stack = path.Join(resolved, name), append(stack, found)
			continue
		}
		if links++; links > maxSymlinks {
			return "", nil, fmt.Errorf("%q: %w", dir, unix.ELOOP)
		}
		if path.IsAbs(target) {
			resolved, stack = "/", stack[:1]
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return resolved, stack[len(stack)-1], nil
}

// lookup finds a name in a directory that overlayfs merges from several layers. It returns the host path of the visible
// file or link or, if the name is a directory, the host paths of all directories that are merged into it.
func (l *overlayLayer) lookup(dirs []string, name string) (found []string) {
	for _, dir := range dirs {
		at := filepath.Join(dir, name)
		var st unix.Stat_t
		exists := unix.Lstat(at, &st) == nil
		switch kind := st.Mode & unix.S_IFMT; {
		case !exists:
		case kind == unix.S_IFDIR:
			found = append(found, at)
			if n, err := unix.Lgetxattr(at, opaqueXattr, nil); err == nil && n > 0 {
				return found
			}
		// Stop at a whiteout, or at an entry that a directory in a higher layer hides.
		case len(found) > 0 || kind == unix.S_IFCHR && st.Rdev == 0:
			return found
		default:
			return []string{at}
		}
		if l.whiteouts[at] {
			return found
		}
	}
	return found
}

// writeWhiteout hides whatever the lower layers contain at a path. Entries that the current layer has at the same path
// stay visible.
func (l *overlayLayer) writeWhiteout(hidden string) error {
	dir, name := filepath.Split(hidden)
	root, err := os.Open(l.layers[0])
	if err != nil {
		return err
	}
	defer root.Close()
	parent, err := unix.Openat2(int(root.Fd()), "."+strings.TrimPrefix(dir, l.layers[0]), &unix.OpenHow{
		Flags: unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS,
	})
	if errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, fs.ErrNotExist) {
		return nil // a later entry replaced the directory, which hides its contents anyway
	}
	if err != nil {
		return err
	}
	defer unix.Close(parent)
	var st unix.Stat_t
	if err := unix.Fstatat(parent, name, &st, unix.AT_SYMLINK_NOFOLLOW); err == nil {
		if st.Mode&unix.S_IFMT == unix.S_IFDIR {
			return unix.Lsetxattr(hidden, opaqueXattr, []byte{'y'}, 0)
		}
		return nil
	}
	if err := unix.Fstat(parent, &st); err != nil {
		return err
	}
	if err := unix.Mknodat(parent, name, unix.S_IFCHR, 0); err != nil {
		return err
	}
	return unix.UtimesNanoAt(parent, ".", []unix.Timespec{st.Atim, st.Mtim}, 0) // restore the timestamps from the archive
}
