package filecopy

import (
	"archive/tar"
	"bytes"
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
	x := &extractor{archive: tar.NewReader(r), name: name, owners: owners, buffer: make([]byte, BufferSize)}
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
	x.dir, x.dirName = x.root, "."
	return x.replaceFile(first, filepath.Base(target), x.archive)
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
	buffer  []byte // for the contents of all files

	// The directory of the latest file stays open, because root opens each element of a path for each operation.
	dir     *os.Root
	dirName string // below root
}

// enterDirectory creates a directory below the root if necessary, and makes it x.dir.
func (x *extractor) enterDirectory(name string) (err error) {
	if x.dir != nil && name == x.dirName {
		return nil
	}
	x.leaveDirectory()
	if err := x.root.MkdirAll(name, 0o755); err != nil {
		return err
	}
	x.dir, err = x.root.OpenRoot(name)
	x.dirName = name
	return err
}

func (x *extractor) leaveDirectory() {
	if x.dir != nil {
		_ = x.dir.Close() // it was open only for reading
		x.dir = nil
	}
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
	defer x.leaveDirectory()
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
		} else if err = x.enterDirectory(path.Dir(h.Name)); err == nil {
			err = x.extractFile(h, path.Base(h.Name))
		}
		if err != nil {
			return err
		}
	}
	if err != io.EOF {
		return fmt.Errorf("read the archive: %w", err)
	}
	for _, dir := range slices.Backward(dirs) {
		if err := x.finishDirectory(dir); err != nil {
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

// extractFile extracts an entry of a tree into x.dir. A rename costs about as much as creating a small file, so a new
// one gets its name directly. Its content is received first, so that an interruption does not leave it truncated.
func (x *extractor) extractFile(h *tar.Header, name string) error {
	if h.Typeflag != tar.TypeReg || h.Size > int64(len(x.buffer)) {
		return x.replaceFile(h, name, x.archive)
	}
	content := x.buffer[:h.Size]
	if _, err := io.ReadFull(x.archive, content); err != nil {
		return fmt.Errorf("read the archive: %w", err)
	}

	f, err := x.openNew(name)
	if err != nil { // the name probably exists; replaceFile reports any other error
		return x.replaceFile(h, name, bytes.NewReader(content))
	}
	if err := x.fillFile(h, f, name, bytes.NewReader(content)); err != nil {
		return x.discardFile(name, name, err)
	}
	return nil
}

// replaceFile creates an entry in x.dir under a temporary name, so that an interrupted copy leaves an existing file
// intact.
func (x *extractor) replaceFile(h *tar.Header, name string, content io.Reader) error {
	temporary := ".muster-cp-" + rand.Text()
	err := x.createFile(h, temporary, content)
	if err == nil {
		err = x.dir.Rename(temporary, name)
	}
	if err != nil {
		return x.discardFile(temporary, name, err)
	}
	return nil
}

// discardFile removes the partial file for an entry that has failed, and returns the error to report.
func (x *extractor) discardFile(partial, name string, err error) error {
	_ = x.dir.Remove(partial) // it may not exist
	return fmt.Errorf("write %s: %w", filepath.Join(x.root.Name(), x.dirName, name), err)
}

func (x *extractor) createFile(h *tar.Header, name string, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeLink:
		other, err := x.relative(h.Linkname)
		if err != nil {
			return err
		}
		return x.root.Link(other, path.Join(x.dirName, name))
	case tar.TypeSymlink:
		if err := x.dir.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return x.setOwner(h, x.dir, name)
	case tar.TypeReg, tar.TypeGNUSparse:
		f, err := x.openNew(name)
		if err != nil {
			return err
		}
		return x.fillFile(h, f, name, content)
	}
	return errors.New("devices and pipes cannot be copied")
}

func (x *extractor) openNew(name string) (*os.File, error) {
	return x.dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL|noPolling, 0o600)
}

// fillFile writes the content and the attributes of a new file in x.dir, and closes it.
func (x *extractor) fillFile(h *tar.Header, f *os.File, name string, content io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{f}, content, x.buffer) // File.ReadFrom would allocate its own buffer
	if err == nil {
		err = x.setOwner(h, x.dir, name) // first, because it clears the setuid bit
	}
	if err == nil {
		err = f.Chmod(x.modeOf(h))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return x.dir.Chtimes(name, h.ModTime, h.ModTime)
}

func (x *extractor) finishDirectory(h *tar.Header) error {
	if err := x.setOwner(h, x.root, h.Name); err != nil {
		return err
	}
	return errors.Join(x.root.Chtimes(h.Name, h.ModTime, h.ModTime), x.root.Chmod(h.Name, x.modeOf(h)))
}

func (x *extractor) setOwner(h *tar.Header, dir *os.Root, name string) error {
	if !x.owners {
		return nil
	}
	return dir.Lchown(name, h.Uid, h.Gid)
}

func (x *extractor) modeOf(h *tar.Header) fs.FileMode {
	mode := h.FileInfo().Mode()
	if !x.owners {
		mode &^= fs.ModeSetuid | fs.ModeSetgid
	}
	return mode
}
