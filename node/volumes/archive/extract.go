//go:build linux

package archive

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// Extract extracts a backup into empty trees, and verifies its checksum. After an error, the trees hold partial data.
//
// It extracts the part that Select chooses for the trees, and returns that manifest. The checksum covers all parts.
// Volumes are matched by path. A part with one volume also fits a single tree with another path.
func Extract(ctx context.Context, in io.Reader, trees []Tree, progress *Progress) (Manifest, error) {
	plain, err := decompress(in)
	if err != nil {
		return Manifest{}, err
	}
	defer plain.Close()
	x := &extractor{
		tar: newEntryReader(damageReader{plain}), targets: map[string]*target{}, progress: progress,
		directories: map[string]bool{}, buffer: make([]byte, 1<<20),
	}
	m, err := readManifest(x.tar.Reader)
	if err != nil {
		return m, fmt.Errorf("not a backup of a muster volume: %w", err)
	}
	for _, v := range m.Volumes {
		x.directories[v.Directory] = true
	}
	if len(trees) == 0 || len(x.directories) != len(m.Volumes) {
		return m, errors.New("there is no volume to restore, or the manifest names a directory twice")
	}
	if m, err = m.Select(trees[0].Part); err != nil {
		return m, err
	}
	if err := x.matchVolumes(m, trees); err != nil {
		return m, err
	}
	for {
		h, err := x.tar.Next()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = x.extract(ctx, h)
		}
		if err != nil {
			return m, err
		}
	}
	if err := readChecksum(plain); err != nil {
		return m, err
	}
	return m, x.finishDirectories(m)
}

type extractor struct {
	tar         *entryReader
	targets     map[string]*target // by directory in the archive
	directories map[string]bool    // of all parts
	progress    *Progress
	buffer      []byte
}

type target struct {
	Tree
	written      int64
	directories  []*tree.Entry // their metadata has not been set yet
	memory       int           // estimated size of directories, in bytes
	hasDirectory bool
}

func (t *target) writer() tree.Writer { return tree.Writer{Root: t.Root} }

func (t *target) tooSmall() error {
	return fmt.Errorf("the backup of volume %s does not fit into %d MiB: increase the volume's size, or free disk space",
		t.Path, t.Limit>>20)
}

func (x *extractor) matchVolumes(m Manifest, trees []Tree) error {
	var have, want []string
	for _, v := range m.Volumes {
		have = append(have, v.Path)
	}
	for _, t := range trees {
		want = append(want, t.Path)
		n := slices.Index(have, t.Path)
		if len(trees) == 1 && len(have) == 1 {
			n = 0
		}
		if n >= 0 {
			x.targets[m.Volumes[n].Directory] = &target{Tree: t}
			x.progress.Total.Add(m.Volumes[n].Bytes)
		}
	}
	if len(x.targets) != len(trees) || len(have) != len(trees) {
		return fmt.Errorf("the backup has the volumes %.100q, but the service has %q", have[:min(len(have), 20)], want)
	}
	return nil
}

// split returns the target of a name in the archive, and the path in that target.
func (x *extractor) split(name string) (*target, string) {
	directory, rest, _ := strings.Cut(path.Clean(name), "/")
	return x.targets[directory], path.Clean(rest)
}

func (x *extractor) extract(ctx context.Context, h *tar.Header) error {
	t, at := x.split(h.Name)
	if t == nil {
		if directory, _, _ := strings.Cut(path.Clean(h.Name), "/"); x.directories[directory] {
			return context.Cause(ctx)
		}
		return fmt.Errorf("%.200q is outside the volumes of the backup", h.Name)
	}
	if err := checkOwner(h); err != nil {
		return err
	}
	modified := tree.Time{Sec: h.ModTime.Unix(), Nsec: int64(h.ModTime.Nanosecond())}
	// The strings are cloned, because each would keep its whole pax header in memory.
	e := &tree.Entry{
		Path: strings.Clone(at), Mode: uint32(h.Mode & 0o7777), UID: uint32(h.Uid), GID: uint32(h.Gid),
		Modified: modified, Accessed: modified, Xattrs: map[string]string{},
	}
	for key, value := range h.PAXRecords {
		if name, ok := strings.CutPrefix(key, xattrPrefix); ok {
			e.Xattrs[strings.Clone(unescapeXattr.Replace(name))] = strings.Clone(value)
		}
	}
	switch h.Typeflag {
	case tar.TypeReg:
		e.Mode, e.Size = e.Mode|unix.S_IFREG, h.Size
	case tar.TypeDir:
		e.Mode |= unix.S_IFDIR
	case tar.TypeSymlink:
		e.Mode, e.Target = unix.S_IFLNK|0o777, h.Linkname
	case tar.TypeFifo:
		e.Mode |= unix.S_IFIFO
	case tar.TypeLink:
		var other *target
		if other, e.Link = x.split(h.Linkname); other != t {
			return fmt.Errorf("%.200q is a link to %.200q, which is outside its volume", h.Name, h.Linkname)
		}
	default:
		return fmt.Errorf("%.200q has the unsupported type %q", h.Name, h.Typeflag)
	}
	return x.create(ctx, t, e)
}

// entryCost is the number of bytes that each entry counts toward a volume's limit, so that an archive cannot create
// an unlimited number of empty files.
const entryCost = 128

func (x *extractor) create(ctx context.Context, t *target, e *tree.Entry) error {
	if t.written += entryCost; t.written > t.Limit {
		return t.tooSmall()
	}
	if t.Admit != nil {
		if err := t.Admit(e); err != nil {
			return err
		}
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if err := t.writer().Create(e); err != nil {
		return err
	}
	switch e.Type() {
	case unix.S_IFDIR:
		return t.deferDirectory(e)
	case unix.S_IFREG:
		f, err := t.writer().Open(e.Path)
		if err != nil {
			return err
		}
		if err := errors.Join(x.writeContent(ctx, t, f, e.Size), f.Close()); err != nil {
			return err
		}
	}
	_, err := t.writer().SetMetadata(e)
	return err
}

func (x *extractor) writeContent(ctx context.Context, t *target, f *os.File, size int64) error {
	if info, err := f.Stat(); err != nil || info.Size() > 0 {
		return errors.Join(err, fmt.Errorf("%.200q occurs twice in the archive", f.Name()))
	}
	if err := f.Truncate(size); err != nil {
		return err
	}
	return x.tar.eachExtent(func(part extent, content io.Reader) error {
		return x.writeExtent(ctx, t, io.NewOffsetWriter(f, part.offset), &io.LimitedReader{R: content, N: part.length})
	})
}

// writeExtent writes a part of a file, except for its blocks of zeros.
func (x *extractor) writeExtent(ctx context.Context, t *target, f io.WriterAt, content *io.LimitedReader) error {
	for offset := int64(0); content.N > 0; offset += int64(len(x.buffer)) {
		data := x.buffer[:min(int64(len(x.buffer)), content.N)]
		if _, err := io.ReadFull(content, data); err != nil || ctx.Err() != nil {
			return errors.Join(err, context.Cause(ctx))
		}
		isHole := func(at int) bool { return tree.IsZero(data[at:min(at+holeSize, len(data))]) }
		for start, end := 0, 0; start < len(data); start = end + holeSize {
			for end = start; end < len(data) && !isHole(end); {
				end = min(end+holeSize, len(data))
			}
			if t.written += int64(end - start); t.written > t.Limit {
				return t.tooSmall()
			}
			if _, err := f.WriteAt(data[start:end], offset+int64(start)); err != nil {
				return err
			}
			x.progress.Done.Add(int64(end - start))
		}
	}
	return nil
}

// maxDeferredMemory limits target.memory. A small archive can expand to gigabytes of directory metadata.
const maxDeferredMemory = 16 << 20

func memoryOf(e *tree.Entry) int {
	size := 256 + len(e.Path)
	for name, value := range e.Xattrs {
		size += 128 + len(name) + len(value)
	}
	return size
}

// deferDirectory queues a directory's metadata. If the queue is full, it is flushed. Only e and its parents stay
// queued, because a backup adds no more entries to the other directories.
func (t *target) deferDirectory(e *tree.Entry) error {
	t.directories, t.hasDirectory = append(t.directories, e), true
	if t.memory += memoryOf(e); t.memory <= maxDeferredMemory {
		return nil
	}
	var unfinished []*tree.Entry
	t.memory = 0
	current := e.Path + "/"
	for n, d := range t.directories {
		if (d.Path == tree.Root || strings.HasPrefix(current, d.Path+"/")) && t.memory < maxDeferredMemory/2 {
			unfinished, t.memory = append(unfinished, d), t.memory+memoryOf(d)
			t.directories[n] = nil
		}
	}
	t.directories = slices.DeleteFunc(t.directories, func(d *tree.Entry) bool { return d == nil })
	err := t.flushDirectories()
	t.directories = unfinished
	return err
}

func (t *target) flushDirectories() error {
	for _, e := range slices.Backward(t.directories) {
		if _, err := t.writer().SetMetadata(e); err != nil {
			return err
		}
	}
	return nil
}

// finishDirectories sets the metadata of directories, which creating their entries would have changed.
func (x *extractor) finishDirectories(m Manifest) error {
	for _, v := range m.Volumes {
		t := x.targets[v.Directory]
		if t == nil || !t.hasDirectory {
			return fmt.Errorf("the archive lacks the directory of volume %.100q", v.Path)
		}
		if err := t.flushDirectories(); err != nil {
			return err
		}
	}
	return nil
}
