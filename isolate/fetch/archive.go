package fetch

import (
	"archive/tar"
	"archive/zip"
	"bufio"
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
	"slices"
	"strings"
	"sync"
	"time"

	"muster/isolate/lib/magic"
	"muster/isolate/lib/nesting"
)

// kinds maps the file name extensions of archives to their expected format. Only files with these extensions are
// unpacked. An extension such as .tar.gz must be listed before its suffix .gz. Mesos: src/launcher/fetcher.cpp,
// extract.
var kinds = []struct{ ending, kind string }{
	{".tar", "tar"}, {".tar.gz", "tar"}, {".tgz", "tar"}, {".tar.bz2", "tar"}, {".tbz2", "tar"},
	{".tar.xz", "tar"}, {".txz", "tar"}, {".zip", "zip"}, {".gz", "gz"},
}

// archiveKind returns the archive format that the file's name indicates, or "" if the file should not be unpacked.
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

// maxLargeUnpacks limits how many archives with a memory-hungry format are unpacked concurrently.
const maxLargeUnpacks = 4

// unpack unpacks an archive into the sandbox. It runs as the task's user.
func (j *job) unpack(ctx context.Context, it item, file *os.File) error {
	x := &unpacker{ctx: ctx, root: j.sandbox, guard: j.guard}
	release := func() {}
	defer func() { release() }()
	x.reserveMemory = sync.OnceValue(func() error {
		held, err := j.fetcher.large.Acquire(ctx, j.spec.Owner)
		if err == nil {
			release = held
		}
		return err
	})
	err := x.unpack(it, file)
	if err == nil {
		err = x.finish()
	}
	if err != nil {
		return fmt.Errorf("unpack: %w", err)
	}
	if x.skipped > 0 {
		j.logf("Skipped %d of the entries in '%s': devices, FIFOs and sockets are not extracted", x.skipped, it.redacted)
	}
	j.logf("Unpacked '%s' into the sandbox directory", it.redacted)
	return nil
}

// unpacker extracts an archive into root. All names are resolved below root, and symlinks that lead out of it are not
// followed. The targets of extracted symlinks are not checked.
type unpacker struct {
	ctx          context.Context
	root         *os.Root
	guard        *diskGuard
	readOnlyDirs []readOnlyDir
	nameBytes    int // total length of the names in readOnlyDirs

	reserveMemory func() error // waits for one of the maxLargeUnpacks slots; idempotent
	skipped       int          // number of members skipped because they are not files, directories or links
}

// maxReadOnlyNames limits unpacker.nameBytes.
const maxReadOnlyNames = 32 << 20

// readOnlyDir is a directory in an archive whose mode would prevent creating files in it. Its mode is therefore set
// only after unpacking.
type readOnlyDir struct {
	name string
	mode fs.FileMode
}

// unpack extracts an archive. It detects the format from the content, as Mesos does with libarchive. The format that
// the file name indicates is used only if the content has no known signature.
func (x *unpacker) unpack(it item, file *os.File) error {
	from, kind := bufio.NewReader(contextReader{x.ctx, file}), archiveKind(it)
	if kind == "gz" { // decompress to a single file, even if that file is an archive
		z, err := gzip.NewReader(from)
		if err != nil {
			return err
		}
		return x.file(strings.TrimSuffix(path.Base(it.name), ".gz"), plainMode, time.Time{}, z)
	}
	found := detectFormat(from)
	if found == magic.Zip || (found == magic.Unknown && kind == "zip") { // a zip archive may start with arbitrary data
		return x.zip(file)
	}
	// Decompress up to twice, because a web server may have compressed an already compressed archive.
	for range 2 {
		z, err := x.decompress(found, from)
		if err != nil {
			return err
		}
		defer z.Close()
		from = bufio.NewReader(z)
		found = detectFormat(from)
	}
	if _, err := from.Peek(1); err != nil {
		return fmt.Errorf("the archive has no content: %w", err)
	}
	err := x.tar(&headerLimitReader{from, x.guard, maxEntries * 4096})
	if found != magic.Tar && (errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return fmt.Errorf("the file is neither a tar nor a zip archive (extract: false keeps the file as it is): %w",
			err)
	}
	return err
}

// maxTrailingBytes is how many bytes are read past the end of a tar archive. Reading on makes the decompressor reach
// and verify the checksum at the end of the stream. The limit is larger than any tar padding.
const maxTrailingBytes = 1 << 20

func (x *unpacker) tar(r io.Reader) error {
	archive := tar.NewReader(r)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.CopyN(io.Discard, r, maxTrailingBytes)
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return err
		}
		if err != nil {
			return err
		}
		if err := x.extractTarMember(h, archive); err != nil {
			return fmt.Errorf("%.200q: %w", h.Name, err)
		}
	}
}

// extractTarMember extracts one member of a tar archive.
func (x *unpacker) extractTarMember(h *tar.Header, r io.Reader) error {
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
	case tar.TypeFifo, tar.TypeChar, tar.TypeBlock:
		x.skipped++
		return x.guard.addEntry()
	}
	return fmt.Errorf("the archive member was not unpacked: it is not a file, directory or link")
}

func (x *unpacker) zip(file *os.File) error {
	if err := x.reserveMemory(); err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	from := &limitedReaderAt{ReaderAt: file, left: maxZipDirectory}
	archive, err := zip.NewReader(from, info.Size())
	if err != nil {
		return err
	}
	from.left = math.MaxInt64
	for method, format := range zipMethods {
		archive.RegisterDecompressor(method, func(r io.Reader) io.ReadCloser {
			z, err := x.decompress(format, r)
			if err != nil {
				return failedReader{err}
			}
			return z
		})
	}
	for _, f := range archive.File {
		if err := x.extractZipMember(f); err != nil {
			return fmt.Errorf("%.200q: %w", f.Name, err)
		}
	}
	return nil
}

// maxZipDirectory is the maximum size of a zip archive's central directory, in bytes. It is loaded into memory, where
// it takes up to six times as much.
const maxZipDirectory = 32 << 20

// limitedReaderAt is an io.ReaderAt that fails after a given total number of bytes has been read.
type limitedReaderAt struct {
	io.ReaderAt
	left int64
}

func (l *limitedReaderAt) ReadAt(b []byte, at int64) (int, error) {
	if l.left -= int64(len(b)); l.left < 0 {
		return 0, fmt.Errorf("%w: the zip archive's list of members is longer than %d MB",
			errNoSpace, maxZipDirectory>>20)
	}
	return l.ReaderAt.ReadAt(b, at)
}

// maxLinkTarget is the maximum length of a symlink target, in bytes (PATH_MAX).
const maxLinkTarget = 4096

func (x *unpacker) extractZipMember(f *zip.File) (err error) {
	if f.Mode().IsDir() {
		return x.dir(f.Name, zipPermissions(f, 0o755))
	}
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	from := contextReader{x.ctx, r}
	switch {
	case f.Mode()&fs.ModeSymlink != 0:
		target, err := io.ReadAll(io.LimitReader(from, maxLinkTarget))
		if err != nil {
			return err
		}
		return x.symlink(f.Name, string(target))
	case !f.Mode().IsRegular():
		x.skipped++
		return nil
	}
	return x.file(f.Name, zipPermissions(f, plainMode), f.Modified, from)
}

// zipPermissions returns the Unix permissions of a zip member, or fallback if the member has none. Archives made by
// Java or on Windows have no Unix permissions, and archive/zip reports 0666 for their members.
func zipPermissions(f *zip.File, fallback fs.FileMode) fs.FileMode {
	const madeOnUnix, madeOnMacOS = 3, 19 // APPNOTE.TXT, 4.4.2
	if system := f.CreatorVersion >> 8; system != madeOnUnix && system != madeOnMacOS || f.Mode().Perm() == 0 {
		return fallback
	}
	return f.Mode().Perm()
}

// localName cleans a member's name, and rejects it if it leads out of the root or is nested too deeply.
func localName(name string) (string, error) {
	clean := path.Clean(strings.TrimLeft(name, "/"))
	if name == "" || strings.ContainsRune(name, 0) || !filepath.IsLocal(clean) {
		return "", errors.New("the archive member's path escapes the sandbox")
	}
	return clean, nesting.CheckPath(clean)
}

// preparePath creates the parent directories of a new member, and removes any existing entry with its name.
func (x *unpacker) preparePath(name string) (string, error) {
	clean, err := localName(name)
	if err != nil {
		return "", err
	}
	if err := x.guard.addEntry(); err != nil {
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

// safeMode removes group and world write permission, like a umask of 022, and the setuid, setgid and sticky bits.
func safeMode(mode fs.FileMode) fs.FileMode { return mode & 0o755 }

func (x *unpacker) dir(name string, mode fs.FileMode) error {
	clean, err := localName(name)
	if err != nil || clean == "." {
		return err
	}
	if err := x.guard.addEntry(); err != nil {
		return err
	}
	if err := x.root.MkdirAll(clean, 0o755); err != nil {
		return err
	}
	if mode = safeMode(mode); mode&0o300 != 0o300 {
		if x.nameBytes += len(clean); x.nameBytes > maxReadOnlyNames {
			return fmt.Errorf("the names of the archive's read-only directories exceed %d MB", maxReadOnlyNames>>20)
		}
		// Without the clone, the name would keep its whole pax header in memory.
		x.readOnlyDirs = append(x.readOnlyDirs, readOnlyDir{strings.Clone(clean), mode})
		mode |= 0o700
	}
	return x.root.Chmod(clean, mode)
}

func (x *unpacker) file(name string, mode fs.FileMode, modified time.Time, r io.Reader) (err error) {
	clean, err := x.preparePath(name)
	if err != nil {
		return err
	}
	to, err := x.root.OpenFile(clean, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(x.guard.limitWriter(to), r)
	if err = errors.Join(err, to.Chmod(safeMode(mode)), to.Close()); err != nil || modified.IsZero() {
		return err
	}
	return x.root.Chtimes(clean, modified, modified)
}

func (x *unpacker) symlink(name, target string) error {
	clean, err := x.preparePath(name)
	if err != nil {
		return err
	}
	return x.root.Symlink(target, clean)
}

func (x *unpacker) link(name, target string) error {
	old, err := localName(target)
	if err != nil {
		return fmt.Errorf("link to %.200q: %w", target, err)
	}
	// If a file is passed to GNU tar twice, the archive contains a hard link from the file to itself.
	if same, err := localName(name); err == nil && same == old {
		_, err := x.root.Lstat(old)
		return err
	}
	clean, err := x.preparePath(name)
	if err != nil {
		return err
	}
	return x.root.Link(old, clean)
}

// finish applies the modes of the read-only directories, innermost first.
func (x *unpacker) finish() error {
	for _, dir := range slices.Backward(x.readOnlyDirs) {
		if err := x.root.Chmod(dir.name, dir.mode); err != nil {
			return err
		}
	}
	return nil
}
