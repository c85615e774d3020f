//go:build linux

package archive

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

const xattrPrefix = "SCHILY.xattr."

// Tree is the open directory of a volume.
type Tree struct {
	Part    Part   // the owner of the volume
	Path    string // the volume's containerPath
	Root    *os.File
	Limit   int64 // the most bytes of data that Extract may write
	Lineage string
	Admit   func(*tree.Entry) error // if set, Extract calls it before it creates an entry
	Checker Checker                 // if set, it sees all that Write reads
}

// Checker verifies a tree. If Finish fails, the archive is left incomplete.
type Checker interface {
	AddEntry(*tree.Entry)
	AddData(data []byte, offset int64)
	Finish() error
}

type noChecker struct{}

func (noChecker) AddEntry(*tree.Entry)  {}
func (noChecker) AddData([]byte, int64) {}
func (noChecker) Finish() error         { return nil }

// Progress counts bytes of file content. It may be read concurrently.
type Progress struct{ Done, Total atomic.Int64 }

// Write writes a backup of trees that do not change. It fills in the manifest's format and volumes. Sockets and device
// nodes are left out.
func Write(ctx context.Context, out io.Writer, m Manifest, trees []Tree, progress *Progress) error {
	m.Format, m.Volumes = 1, nil
	for n, t := range trees {
		size, err := tree.Usage(ctx, t.Root)
		if err != nil {
			return err
		}
		directory := strings.ReplaceAll(t.Path, "/", "_")
		taken := func(v Volume) bool { return v.Directory == directory }
		for directory == manifestName || slices.ContainsFunc(m.Volumes, taken) {
			directory += "." + strconv.Itoa(n)
		}
		v := Volume{Path: t.Path, Directory: directory, Bytes: size, Lineage: t.Lineage}
		if t.Part != (Part{Service: m.Service, Index: m.Index}) {
			v.Part = t.Part
		}
		m.Volumes = append(m.Volumes, v)
		progress.Total.Add(size)
	}
	compressed, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2))
	if err != nil {
		return err
	}
	w := &writer{out: &renamer{Writer: compressed}, progress: progress, buffer: make([]byte, 1<<20)}
	w.tar = tar.NewWriter(w.out)
	if err := w.writeAll(ctx, m, trees); err != nil {
		compressed.Reset(io.Discard) // leave the stream without its checksum, so that it cannot be restored
		return err
	}
	return compressed.Close()
}

type writer struct {
	tar      *tar.Writer
	out      *renamer
	progress *Progress
	buffer   []byte
	checker  Checker // of the current tree
}

func (w *writer) writeAll(ctx context.Context, m Manifest, trees []Tree) error {
	if err := writeManifest(w.tar, m); err != nil {
		return err
	}
	for n, t := range trees {
		omitted := map[string]bool{}
		if w.checker = t.Checker; w.checker == nil {
			w.checker = noChecker{}
		}
		err := tree.Walk(ctx, t.Root, func(f *tree.WalkEntry) error {
			w.checker.AddEntry(&f.Entry)
			h := headerOf(m.Volumes[n].Directory, &f.Entry)
			switch {
			case h == nil || omitted[f.Link]:
				omitted[f.Path] = true
				return nil
			case h.Typeflag == tar.TypeReg:
				return w.writeFile(ctx, h, f)
			}
			return w.tar.WriteHeader(h)
		})
		if err == nil {
			err = w.checker.Finish()
		}
		if err != nil {
			return err
		}
	}
	return w.tar.Close()
}

// An equals sign ends the key of a pax record. GNU tar escapes it in the names of extended attributes.
var (
	escapeXattr   = strings.NewReplacer("%", "%25", "=", "%3D")
	unescapeXattr = strings.NewReplacer("%25", "%", "%3D", "=")
)

// headerOf returns the header for an entry, or nil if the entry does not belong in a backup.
func headerOf(directory string, e *tree.Entry) *tar.Header {
	h := &tar.Header{
		Format: tar.FormatPAX, Name: path.Join(directory, e.Path), PAXRecords: map[string]string{},
		Mode: int64(e.Mode & 0o7777), Uid: int(e.UID), Gid: int(e.GID), ModTime: time.Unix(e.Modified.Sec, e.Modified.Nsec),
	}
	for name, value := range e.Xattrs {
		h.PAXRecords[xattrPrefix+escapeXattr.Replace(name)] = value
	}
	switch {
	case e.Link != "":
		h.Typeflag, h.Linkname = tar.TypeLink, path.Join(directory, e.Link)
	case e.Type() == unix.S_IFREG:
		h.Typeflag, h.Size = tar.TypeReg, e.Size
	case e.Type() == unix.S_IFDIR:
		h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
	case e.Type() == unix.S_IFLNK:
		h.Typeflag, h.Linkname = tar.TypeSymlink, e.Target
	case e.Type() == unix.S_IFIFO:
		h.Typeflag = tar.TypeFifo
	default:
		return nil
	}
	return h
}

type extent struct{ offset, length int64 }

func (w *writer) writeFile(ctx context.Context, h *tar.Header, f *tree.WalkEntry) error {
	content, err := f.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	extents := []extent{{0, f.Size}}
	if f.Size-f.Allocated < minHoleSize {
		err = w.tar.WriteHeader(h)
	} else if extents, err = dataExtents(int(content.Fd()), f.Size); err == nil {
		err = w.writeSparseHeader(h, extents)
	}
	for _, x := range extents {
		for done := int64(0); done < x.length && err == nil; done += int64(len(w.buffer)) {
			data := w.buffer[:min(int64(len(w.buffer)), x.length-done)]
			if _, err = content.ReadAt(data, x.offset+done); err == nil {
				w.checker.AddData(data, x.offset+done)
				_, err = w.tar.Write(data)
			}
			w.progress.Done.Add(int64(len(data)))
			err = errors.Join(err, context.Cause(ctx))
		}
	}
	return err
}

const (
	minHoleSize = 1 << 20 // smaller holes are stored as zeros, which Extract turns into holes again
	maxExtents  = 20_000  // package tar reads a sparse map of at most 1 MiB
)

// dataExtents returns the parts of a file that are not large holes. The last one ends at the end of the file.
func dataExtents(fd int, size int64) (list []extent, err error) {
	for offset := int64(0); offset < size; {
		start, end := tree.NextData(fd, offset, size), size
		if start < size {
			if end, err = unix.Seek(fd, start, unix.SEEK_HOLE); err != nil {
				return nil, err
			}
		}
		if n := len(list); n > 0 && (start-offset < minHoleSize || n == maxExtents) {
			list[n-1].length = end - list[n-1].offset
		} else {
			list = append(list, extent{start, end - start})
		}
		offset = end
	}
	return list, nil
}

// writeSparseHeader starts a file in GNU tar's sparse format 1.0, whose content begins with the list of extents.
// Package tar reads that format but drops its records when writing, so they are written under another name.
func (w *writer) writeSparseHeader(h *tar.Header, extents []extent) error {
	list, stored := fmt.Appendf(nil, "%d\n", len(extents)), int64(0)
	for _, x := range extents {
		list, stored = fmt.Appendf(list, "%d\n%d\n", x.offset, x.length), stored+x.length
	}
	list = append(list, make([]byte, -len(list)&511)...)
	alias := rand.Text()[:len(sparsePrefix)]
	h.PAXRecords[alias+"major"], h.PAXRecords[alias+"minor"] = "1", "0"
	h.PAXRecords[alias+"name"], h.PAXRecords[alias+"realsize"] = h.Name, strconv.FormatInt(h.Size, 10)
	h.Name, h.Size = "GNUSparseFile.0/file", int64(len(list))+stored
	w.out.alias = []byte(alias)
	err := w.tar.WriteHeader(h)
	if w.out.alias = nil; err == nil {
		_, err = w.tar.Write(list)
	}
	return err
}

const sparsePrefix = "GNU.sparse."

// renamer replaces alias with sparsePrefix while alias is set. Both have the same length, and package tar writes all
// pax records of a file in one call.
type renamer struct {
	io.Writer
	alias []byte
}

func (r *renamer) Write(p []byte) (int, error) {
	if r.alias != nil {
		p = bytes.ReplaceAll(p, r.alias, []byte(sparsePrefix))
	}
	return r.Writer.Write(p)
}
