package fetch

import (
	"archive/tar"
	"archive/zip"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/xi2/xz"
)

// kinds are the endings by which archives are known, longer ones before those that
// they end with. Mesos: src/launcher/fetcher.cpp, extract.
var kinds = []struct{ ending, kind string }{
	{".tar", "tar"}, {".tar.gz", "tar.gz"}, {".tgz", "tar.gz"}, {".tar.bz2", "tar.bz2"}, {".tbz2", "tar.bz2"},
	{".tar.xz", "tar.xz"}, {".txz", "tar.xz"}, {".zip", "zip"}, {".gz", "gz"},
}

// archiveKind is how it is unpacked, "" if it is not.
func archiveKind(it item) string {
	if it.uri.GetExecutable() || !it.uri.GetExtract() {
		return ""
	}
	for _, k := range kinds {
		if strings.HasSuffix(it.name, k.ending) {
			return k.kind
		}
	}
	return ""
}

// largeAtOnce is how many archives are unpacked at a time that take much memory for it.
const largeAtOnce = 4

// unpack unpacks an archive into the sandbox. Runs as the task's user.
func (j *job) unpack(ctx context.Context, it item, file *os.File) error {
	if kind := archiveKind(it); kind == "zip" || kind == "tar.xz" {
		release, err := j.fetcher.large.Acquire(ctx, j.spec.Owner)
		if err != nil {
			return err
		}
		defer release()
	}
	x := &unpacker{ctx: ctx, root: j.sandbox, room: j.room}
	err := x.unpack(it, file)
	if err == nil {
		err = x.finish()
	}
	if err != nil {
		return fmt.Errorf("unpack: %w", err)
	}
	j.say("Unpacked '%s' into the sandbox directory", it.shown)
	return nil
}

// unpacker makes in root what an archive describes. Names are below root, and the
// kernel follows no link out of it; what a link points to is the task's business.
type unpacker struct {
	ctx    context.Context
	root   *os.Root
	room   *room
	closed []closedDir
}

// closedDir is a directory that its owner may not write to, once all is in it.
type closedDir struct {
	name string
	mode fs.FileMode
}

func (x *unpacker) unpack(it item, file *os.File) error {
	from := reading{x.ctx, file}
	switch kind := archiveKind(it); kind {
	case "zip":
		return x.zip(file)
	case "gz":
		z, err := gzip.NewReader(from)
		if err != nil {
			return err
		}
		return x.file(strings.TrimSuffix(path.Base(it.name), ".gz"), plainMode, time.Time{}, z)
	default:
		z, err := decompressed(kind, from)
		if err != nil {
			return err
		}
		return x.tar(&headed{z, x.room, maxEntries * 4096})
	}
}

func decompressed(kind string, r io.Reader) (io.Reader, error) {
	switch kind {
	case "tar.gz":
		return gzip.NewReader(r)
	case "tar.bz2":
		return bzip2.NewReader(r), nil
	case "tar.xz":
		return xz.NewReader(r, xz.DefaultDictMax) // more memory is not given for one
	}
	return r, nil
}

// tail is how much behind the end of a tar archive is read, so that the checksum of
// its compression is checked. Padding is shorter.
const tail = 1 << 20

func (x *unpacker) tar(r io.Reader) error {
	archive := tar.NewReader(r)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.CopyN(io.Discard, r, tail)
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return err
		}
		if err != nil {
			return err
		}
		if err := x.member(h, archive); err != nil {
			return fmt.Errorf("%q: %w", h.Name, err)
		}
	}
}

// member makes one member of a tar archive.
func (x *unpacker) member(h *tar.Header, r io.Reader) error {
	mode := h.FileInfo().Mode().Perm()
	switch h.Typeflag {
	case tar.TypeXGlobalHeader:
		return nil
	case tar.TypeDir:
		return x.dir(h.Name, mode)
	case tar.TypeReg, tar.TypeGNUSparse:
		return x.file(h.Name, mode, h.ModTime, r)
	case tar.TypeSymlink:
		return x.symlink(h.Name, h.Linkname)
	case tar.TypeLink:
		return x.link(h.Name, h.Linkname)
	}
	return fmt.Errorf("it is neither a file, directory nor link, and so not unpacked")
}

func (x *unpacker) zip(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	from := &listing{ReaderAt: file, left: longestList}
	archive, err := zip.NewReader(from, info.Size())
	if err != nil {
		return err
	}
	from.left = math.MaxInt64
	for _, f := range archive.File {
		if err := x.zipped(f); err != nil {
			return fmt.Errorf("%q: %w", f.Name, err)
		}
	}
	return nil
}

// longestList is how long the list of a zip archive's members may be, in bytes. All of it is
// held in memory, where it takes up to six times as much.
const longestList = 32 << 20

// listing is an archive of which so much may be read.
type listing struct {
	io.ReaderAt
	left int64
}

func (l *listing) ReadAt(b []byte, at int64) (int, error) {
	if l.left -= int64(len(b)); l.left < 0 {
		return 0, fmt.Errorf("%w: the list of its members is longer than %d MB", errNoRoom, longestList>>20)
	}
	return l.ReaderAt.ReadAt(b, at)
}

// longestTarget is that of a symbolic link, in bytes (PATH_MAX).
const longestTarget = 4096

func (x *unpacker) zipped(f *zip.File) (err error) {
	if f.Mode().IsDir() {
		return x.dir(f.Name, f.Mode().Perm())
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	from := reading{x.ctx, r}
	switch {
	case f.Mode()&fs.ModeSymlink != 0:
		target, err := io.ReadAll(io.LimitReader(from, longestTarget))
		if err != nil {
			return err
		}
		return x.symlink(f.Name, string(target))
	case !f.Mode().IsRegular():
		return fmt.Errorf("it is neither a file, directory nor link, and so not unpacked")
	}
	mode := f.Mode().Perm()
	if mode == 0 { // made where files have none
		mode = plainMode
	}
	return x.file(f.Name, mode, f.Modified, from)
}

// local is a member's name below the root.
func local(name string) (string, error) {
	clean := path.Clean(strings.TrimLeft(name, "/"))
	if name == "" || strings.ContainsRune(name, 0) || !filepath.IsLocal(clean) {
		return "", errors.New("its name leads out of the sandbox")
	}
	return clean, nil
}

// place makes the way to a new member, and takes away what has its name.
func (x *unpacker) place(name string) (string, error) {
	clean, err := local(name)
	if err != nil {
		return "", err
	}
	if err := x.room.entry(); err != nil {
		return "", err
	}
	if dir := path.Dir(clean); dir != "." {
		if err := x.root.MkdirAll(dir, 0o755); err != nil {
			return "", err
		}
	}
	if err := x.root.Remove(clean); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return clean, nil
}

// allowed is what is left of a member's permissions: no one else may write to it, as
// an ordinary umask has it, and no bit makes anybody someone else.
func allowed(mode fs.FileMode) fs.FileMode { return mode & 0o755 }

func (x *unpacker) dir(name string, mode fs.FileMode) error {
	clean, err := local(name)
	if err != nil || clean == "." {
		return err
	}
	if err := x.room.entry(); err != nil {
		return err
	}
	if err := x.root.MkdirAll(clean, 0o755); err != nil {
		return err
	}
	if mode = allowed(mode); mode&0o300 != 0o300 {
		x.closed = append(x.closed, closedDir{clean, mode})
		mode |= 0o700
	}
	return x.root.Chmod(clean, mode)
}

func (x *unpacker) file(name string, mode fs.FileMode, modified time.Time, r io.Reader) (err error) {
	clean, err := x.place(name)
	if err != nil {
		return err
	}
	to, err := x.root.OpenFile(clean, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(x.room.limited(to), r)
	if err = errors.Join(err, to.Chmod(allowed(mode)), to.Close()); err != nil || modified.IsZero() {
		return err
	}
	return x.root.Chtimes(clean, modified, modified)
}

func (x *unpacker) symlink(name, target string) error {
	clean, err := x.place(name)
	if err != nil {
		return err
	}
	return x.root.Symlink(target, clean)
}

func (x *unpacker) link(name, target string) error {
	old, err := local(target)
	if err != nil {
		return fmt.Errorf("link to %q: %w", target, err)
	}
	clean, err := x.place(name)
	if err != nil {
		return err
	}
	return x.root.Link(old, clean)
}

// finish closes the directories that are to be, inner ones first.
func (x *unpacker) finish() error {
	for i := len(x.closed) - 1; i >= 0; i-- {
		if err := x.root.Chmod(x.closed[i].name, x.closed[i].mode); err != nil {
			return err
		}
	}
	return nil
}
