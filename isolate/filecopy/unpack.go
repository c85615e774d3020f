package filecopy

import (
	"archive/tar"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/isolate/lib/nesting"
)

// Unpack extracts the archive of a source with the given Name. If destination is a directory, the source is copied
// into it; otherwise the copy gets that path. No entry can write anywhere else. If owners is set, files keep their
// owners and their setuid and setgid bits.
func Unpack(r io.Reader, destination, name string, owners bool) error {
	x := &extractor{archive: tar.NewReader(r), name: name, owners: owners}
	first, err := x.archive.Next()
	if err != nil {
		return fmt.Errorf("read the archive: %w", err)
	}
	isDir := name == Contents || first.Typeflag == tar.TypeDir
	target, err := resolveTarget(destination, name, isDir)
	if err != nil {
		return err
	}
	if isDir {
		return x.extractTree(first, target)
	}
	if first.Typeflag == tar.TypeLink { // it could name any file next to the target
		return fmt.Errorf("the archive starts with the hard link %q", first.Name)
	}
	if x.root, err = os.OpenRoot(filepath.Dir(target)); err != nil {
		return err
	}
	defer x.root.Close()
	return x.replaceFile(first, filepath.Base(target))
}

// resolveTarget returns the path of the copy.
func resolveTarget(destination, name string, isDir bool) (string, error) {
	target := filepath.Clean(destination)
	switch info, err := os.Stat(destination); {
	case err == nil:
		if target, err = filepath.EvalSymlinks(destination); err != nil {
			return "", err
		}
		if info.IsDir() {
			target = filepath.Join(target, name)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	case !isDir && (strings.HasSuffix(filepath.ToSlash(destination), "/") || Name(destination) == Contents):
		return "", fmt.Errorf("the directory %s does not exist", destination)
	}
	if info, err := os.Lstat(target); err == nil && (info.IsDir() != isDir || isSpecial(info)) {
		return "", fmt.Errorf("cannot overwrite %s, which is another type of file", target)
	}
	return target, nil
}

type extractor struct {
	archive *tar.Reader
	name    string
	owners  bool
	root    *os.Root
}

func (x *extractor) extractTree(h *tar.Header, target string) (err error) {
	err = os.Mkdir(target, 0o700)
	existed := errors.Is(err, fs.ErrExist)
	if err != nil && !existed {
		return err
	}
	if x.root, err = os.OpenRoot(target); err != nil {
		return err
	}
	defer x.root.Close()
	var dirs []*tar.Header // their attributes are set last, because they may be read-only
	for ; err == nil; h, err = x.archive.Next() {
		if h.Typeflag == tar.TypeXGlobalHeader {
			continue
		}
		if h.Name, err = x.relative(h.Name); err != nil {
			return err
		}
		if h.Name == "." && existed {
			continue
		}
		if h.Typeflag == tar.TypeDir {
			dirs, err = append(dirs, h), x.root.MkdirAll(h.Name, 0o755)
		} else if err = x.root.MkdirAll(path.Dir(h.Name), 0o755); err == nil {
			err = x.replaceFile(h, h.Name)
		}
		if err != nil {
			return err
		}
	}
	if err != io.EOF {
		return fmt.Errorf("read the archive: %w", err)
	}
	for _, dir := range slices.Backward(dirs) {
		if err := x.setAttributes(dir, dir.Name); err != nil {
			return err
		}
	}
	return nil
}

// relative returns an entry's path below the top-level entry.
func (x *extractor) relative(entry string) (string, error) {
	below, err := filepath.Rel(x.name, entry)
	if err != nil || !filepath.IsLocal(below) {
		return "", fmt.Errorf("the archive's entry %q is outside the copied directory", entry)
	}
	below = filepath.ToSlash(below)
	if err := nesting.CheckPath(below); err != nil {
		return "", fmt.Errorf("the archive's entry %.200q: %w", entry, err)
	}
	return below, nil
}

// replaceFile creates an entry under a temporary name, so that an interrupted copy leaves an existing file intact.
func (x *extractor) replaceFile(h *tar.Header, name string) error {
	temporary := path.Join(path.Dir(name), ".muster-cp-"+rand.Text())
	err := x.createFile(h, temporary)
	if err == nil {
		err = x.root.Rename(temporary, name)
	}
	if err != nil {
		_ = x.root.Remove(temporary) // it may not exist
		return fmt.Errorf("write %s: %w", filepath.Join(x.root.Name(), name), err)
	}
	return nil
}

func (x *extractor) createFile(h *tar.Header, name string) error {
	switch h.Typeflag {
	case tar.TypeLink:
		other, err := x.relative(h.Linkname)
		if err != nil {
			return err
		}
		return x.root.Link(other, name)
	case tar.TypeSymlink:
		if err := x.root.Symlink(h.Linkname, name); err != nil {
			return err
		}
	case tar.TypeReg, tar.TypeGNUSparse:
		f, err := x.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, x.archive)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	default:
		return errors.New("devices and pipes cannot be copied")
	}
	return x.setAttributes(h, name)
}

func (x *extractor) setAttributes(h *tar.Header, name string) error {
	mode := h.FileInfo().Mode()
	if !x.owners {
		mode &^= fs.ModeSetuid | fs.ModeSetgid
	} else if err := x.root.Lchown(name, h.Uid, h.Gid); err != nil {
		return err
	}
	if h.Typeflag == tar.TypeSymlink {
		return nil
	}
	return errors.Join(x.root.Chtimes(name, h.ModTime, h.ModTime), x.root.Chmod(name, mode))
}
